package io.fairlead.clouddriver;

import com.netflix.spinnaker.credentials.Credentials;
import com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader;

/**
 * Clouddriver's loader of accounts, one load at a time. The stock one notes what it has read, and saves it later: of two loads at
 * once, the older can save last, and no later load finds a difference. An account that an agent had taken over was then served
 * by kubectl until somebody changed it. Clouddriver's poller, which stored accounts need, loads beside {@link AccountReloader}. Each load has one
 * {@link AccountSnapshot} of what agents serve.
 */
final class SerialLoader<T extends Credentials> extends AbstractCredentialsLoader<T> {
  private final AbstractCredentialsLoader<T> delegate;
  private final AccountWatcher accounts;

  SerialLoader(AbstractCredentialsLoader<T> delegate, AccountWatcher accounts) {
    super(delegate.getCredentialsRepository());
    this.delegate = delegate;
    this.accounts = accounts;
  }

  @Override
  public synchronized void load() {
    accounts.runLoad(delegate::load);
  }
}

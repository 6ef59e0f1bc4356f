package io.fairlead.clouddriver.core.accounts;

import com.netflix.spinnaker.credentials.Credentials;
import com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader;

/**
 * Serializes Clouddriver's account loads, and gives each load one {@link AccountSnapshot}.
 *
 * <p>Clouddriver's poller, which stored accounts require, runs concurrently with {@link AccountReloader}. The built-in
 * loader records the definitions that it read and saves them later. Of two concurrent loads, the older can therefore
 * save last, and no later load detects the difference. An account that an agent has taken over would then be served by
 * kubectl until its next change.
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

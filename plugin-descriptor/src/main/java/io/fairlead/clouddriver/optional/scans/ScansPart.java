package io.fairlead.clouddriver.optional.scans;

import io.fairlead.clouddriver.core.Core;
import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.PartContext;
import io.fairlead.clouddriver.core.accounts.AccountHooks;
import io.fairlead.clouddriver.core.accounts.ClouddriverAccounts;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.optional.shared.InClusterConfig;
import java.lang.reflect.InvocationTargetException;

/** Connects this package to Clouddriver's repository of stored accounts. */
public final class ScansPart implements Part {
  private final Core core;
  private AccountScanner scanner;

  public ScansPart(PartContext context) {
    this.core = context.core;
    context.addService("fairleadStorage", this::scanner);
  }

  @Override
  public Object wrap(Object bean) {
    return ClouddriverAccounts.isRepository(bean) ? scanner().wrap(bean) : bean;
  }

  /** Creates the scanner on first use, because it needs the account list's bean. */
  private synchronized AccountScanner scanner() {
    if (scanner == null) {
      AccountHooks hooks = core.accountHooks;
      CredentialResolver resolver =
          new CredentialResolver(this::localPath, InClusterConfig.SERVICE_ACCOUNT_DIR, System::getenv);
      scanner = new AccountScanner(core.bridge, core.accounts(), core.clouddriver.managedAccount, hooks::isLoaded,
          hooks.clouddriverAccounts::otherAccounts, hooks::findStored, resolver, AccountScanner.POLL_INTERVAL);
    }
    return scanner;
  }

  /** Returns the local path of a file in an account definition. Clouddriver downloads config server files. */
  private String localPath(String file) {
    try {
      ClassLoader loader = core.clouddriver.managedAccount.getClassLoader();
      Class<?> type = Class.forName(Clouddriver.CONFIG_FILE_SERVICE, false, loader);
      return (String) type.getMethod("getLocalPath", String.class).invoke(core.beans.getBean(type), file);
    } catch (InvocationTargetException e) {
      throw new IllegalStateException(e.getCause().getMessage(), e.getCause());
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("this Clouddriver has no " + Clouddriver.CONFIG_FILE_SERVICE, e);
    }
  }
}

package io.fairlead.clouddriver.optional.inspections;

import com.netflix.spinnaker.credentials.Credentials;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import io.fairlead.clouddriver.core.Core;
import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.PartContext;
import io.fairlead.clouddriver.core.accounts.AccountWatcher;
import io.fairlead.clouddriver.core.accounts.ClouddriverAccounts;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.optional.shared.InClusterConfig;
import io.fairlead.clouddriver.optional.shared.SplitService;
import java.lang.reflect.Method;
import java.util.List;
import org.springframework.beans.BeanUtils;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Connects this package to Clouddriver's built-in accounts. */
public final class InspectionsPart implements Part {
  private final Core core;
  private final ClouddriverAccounts builtIn;
  private final Class<?> managedAccount;

  public InspectionsPart(PartContext context) {
    this.core = context.core;
    this.builtIn = core.accountHooks.clouddriverAccounts;
    this.managedAccount = core.clouddriver.managedAccount;
    // The other services of a split Clouddriver can have other service accounts, and deploy nothing.
    if (SplitService.runsOperations(core.environment)) {
      context.addService("fairleadInspections", this::createInspections);
    }
  }

  private Inspections createInspections() {
    AccountWatcher accounts = core.accounts();
    return new Inspections(core.bridge, () -> accounts.problem() == null, accounts::findBuiltInDefinition,
        this::kubectlPrefix, new InClusterConfig(InClusterConfig.SERVICE_ACCOUNT_DIR, System::getenv),
        core.environment.getProperty("kubernetes.v2.apply-app-labels", Boolean.class, true));
  }

  /** Returns the executable and the flags with which Clouddriver starts each command of a built-in account. */
  @SuppressWarnings("unchecked")
  private List<String> kubectlPrefix(CredentialsDefinition definition) {
    Credentials account = builtIn.findLoaded(definition.getName());
    if (account == null || Clouddriver.usesAgent(account)) {
      account = builtIn.createParser().parse(copyForThread(definition));
    }
    Object kubernetes = Reflection.callGetter(account, "getCredentials");
    Object executor = Reflection.readField(kubernetes, "jobExecutor");
    Method prefix = ReflectionUtils.findMethod(executor.getClass(), "kubectlAuthPrefix", (Class<?>[]) null);
    if (prefix == null) {
      throw new Reflection.MissingMethodException(executor.getClass().getName() + ".kubectlAuthPrefix");
    }
    ReflectionUtils.makeAccessible(prefix);
    return (List<String>) ReflectionUtils.invokeMethod(prefix, executor, kubernetes);
  }

  /**
   * Returns a copy that is safe to parse. Parsing modifies rawResourcesEndpointConfig, and rewrites a kubeconfig file
   * that is named after the account, which another command could be reading.
   */
  private CredentialsDefinition copyForThread(CredentialsDefinition definition) {
    Object copy = BeanUtils.instantiateClass(managedAccount);
    BeanUtils.copyProperties(definition, copy, "rawResourcesEndpointConfig");
    String name = "fairlead-inspection-" + ProcessHandle.current().pid() + "-" + Thread.currentThread().getId();
    ReflectionUtils.invokeMethod(ClassUtils.getMethod(managedAccount, "setName", String.class), copy, name);
    return (CredentialsDefinition) copy;
  }
}

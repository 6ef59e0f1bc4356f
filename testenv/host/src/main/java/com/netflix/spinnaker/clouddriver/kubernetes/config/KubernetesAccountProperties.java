package com.netflix.spinnaker.clouddriver.kubernetes.config;

import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import java.util.Arrays;
import java.util.List;

/** Stands in for Clouddriver's class of this name: what the plugin touches of it. */
public class KubernetesAccountProperties {
  private List<ManagedAccount> accounts = List.of();

  public List<ManagedAccount> getAccounts() {
    return accounts;
  }

  public void setAccounts(List<ManagedAccount> accounts) {
    this.accounts = accounts;
  }

  /** An account's definition, which is compared by value. */
  public static class ManagedAccount implements CredentialsDefinition {
    private String name;
    private String environment;
    private String kubectlExecutable;
    private String kubeconfigFile;
    private String context;
    private int cacheThreads = 1;

    @Override
    public String getName() {
      return name;
    }

    public void setName(String name) {
      this.name = name;
    }

    public String getEnvironment() {
      return environment;
    }

    public void setEnvironment(String environment) {
      this.environment = environment;
    }

    public String getKubectlExecutable() {
      return kubectlExecutable;
    }

    public void setKubectlExecutable(String kubectlExecutable) {
      this.kubectlExecutable = kubectlExecutable;
    }

    public String getKubeconfigFile() {
      return kubeconfigFile;
    }

    public void setKubeconfigFile(String kubeconfigFile) {
      this.kubeconfigFile = kubeconfigFile;
    }

    public String getContext() {
      return context;
    }

    public void setContext(String context) {
      this.context = context;
    }

    public int getCacheThreads() {
      return cacheThreads;
    }

    public void setCacheThreads(int cacheThreads) {
      this.cacheThreads = cacheThreads;
    }

    private List<Object> fields() {
      return Arrays.asList(name, environment, kubectlExecutable, kubeconfigFile, context, cacheThreads);
    }

    @Override
    public boolean equals(Object other) {
      return other instanceof ManagedAccount && fields().equals(((ManagedAccount) other).fields());
    }

    @Override
    public int hashCode() {
      return fields().hashCode();
    }
  }
}

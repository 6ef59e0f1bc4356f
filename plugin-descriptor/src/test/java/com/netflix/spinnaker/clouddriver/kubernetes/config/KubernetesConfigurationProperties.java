package com.netflix.spinnaker.clouddriver.kubernetes.config;

import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import java.util.List;

/** A fake of the class that holds the accounts in Clouddriver 1.26. */
public class KubernetesConfigurationProperties {
  public static class ManagedAccount implements CredentialsDefinition {
    public String name = "stock";
    public String kubeconfigFile;
    public String context;

    @Override
    public String getName() {
      return name;
    }
  }

  public List<ManagedAccount> getAccounts() {
    return List.of(new ManagedAccount());
  }
}

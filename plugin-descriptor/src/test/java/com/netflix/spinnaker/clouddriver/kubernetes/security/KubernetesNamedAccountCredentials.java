package com.netflix.spinnaker.clouddriver.kubernetes.security;

import com.netflix.spinnaker.clouddriver.kubernetes.config.KubernetesConfigurationProperties.ManagedAccount;
import com.netflix.spinnaker.credentials.Credentials;

/** A fake with the constructor of Clouddriver 1.26. */
public class KubernetesNamedAccountCredentials implements Credentials {
  private final String name;

  public KubernetesNamedAccountCredentials(ManagedAccount account, KubernetesCredentials.Factory factory) {
    if (account.name.isEmpty()) {
      throw new IllegalArgumentException("Account name for Kubernetes provider missing.");
    }
    this.name = account.name;
  }

  @Override
  public String getName() {
    return name;
  }

  @Override
  public String getType() {
    return "kubernetes";
  }
}

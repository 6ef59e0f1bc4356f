package com.netflix.spinnaker.clouddriver.kubernetes.security;

import com.netflix.spinnaker.clouddriver.jobs.JobExecutor;
import com.netflix.spinnaker.clouddriver.kubernetes.config.KubernetesAccountProperties.ManagedAccount;
import com.netflix.spinnaker.credentials.Credentials;

/** Stands in for Clouddriver's class of this name. */
public class KubernetesNamedAccountCredentials implements Credentials {
  private final ManagedAccount account;
  private final KubernetesCredentials credentials;

  public KubernetesNamedAccountCredentials(ManagedAccount account, JobExecutor jobs) {
    this.account = account;
    this.credentials = new KubernetesCredentials(account.getKubectlExecutable(), jobs);
  }

  public KubernetesCredentials getCredentials() {
    return credentials;
  }

  @Override
  public String getName() {
    return account.getName();
  }

  @Override
  public String getType() {
    return "kubernetes";
  }

  public ManagedAccount getAccount() {
    return account;
  }
}

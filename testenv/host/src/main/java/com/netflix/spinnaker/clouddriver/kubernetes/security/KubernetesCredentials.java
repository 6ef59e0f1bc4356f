package com.netflix.spinnaker.clouddriver.kubernetes.security;

import com.netflix.spinnaker.clouddriver.jobs.JobExecutor;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.kubernetes.description.manifest.KubernetesKind;
import io.fairlead.host.KindStubs;
import java.util.List;

/** A fake of Clouddriver's class of this name. */
public class KubernetesCredentials {
  private final String kubectlExecutable;
  private final JobExecutor jobs;

  /** With a null executor, this class acts like a Clouddriver that has replaced kubectl with a client library. */
  public KubernetesCredentials(String kubectlExecutable, JobExecutor jobs) {
    this.kubectlExecutable = kubectlExecutable;
    this.jobs = jobs;
  }

  public String getKubectlExecutable() {
    return kubectlExecutable;
  }

  /** Runs Clouddriver's command that lists namespaces, and ignores its output. */
  public List<String> getDeclaredNamespaces() {
    if (jobs != null) {
      jobs.runJob(new JobRequest(List.of(kubectlExecutable, "-o", "json", "get", "namespace")));
    }
    return List.of();
  }

  // The remaining members are stubs. See KindStubs.

  private String accountName;
  private KindStubs.PropertyRegistry resourcePropertyRegistry;
  private KindStubs.KindRegistry kindRegistry;

  public KindStubs.KindProperties getKindProperties(KubernetesKind kind) {
    throw new UnsupportedOperationException();
  }

  public interface Factory {
    KubernetesCredentials build();
  }
}

package com.netflix.spinnaker.clouddriver.kubernetes.op;

import com.netflix.spinnaker.clouddriver.kubernetes.config.KubernetesConfigurationProperties.ManagedAccount;
import com.netflix.spinnaker.clouddriver.kubernetes.description.job.KubernetesRunJobOperationDescription;
import com.netflix.spinnaker.clouddriver.kubernetes.description.manifest.KubernetesDeployManifestDescription;
import com.netflix.spinnaker.clouddriver.kubernetes.security.KubernetesNamedAccountCredentials;
import com.netflix.spinnaker.clouddriver.orchestration.AtomicOperation;
import java.util.List;
import java.util.function.Supplier;

/** A fake with the package and the private field that all of Clouddriver's Kubernetes operations have. */
public class FakeOperation implements AtomicOperation<Object> {
  /** Has the getter, which the real descriptions also inherit. */
  public static class BaseDescription {
    KubernetesNamedAccountCredentials credentials;

    /** A null account leaves the description without credentials. */
    public void setAccount(String account) {
      if (account != null) {
        ManagedAccount managed = new ManagedAccount();
        managed.name = account;
        credentials = new KubernetesNamedAccountCredentials(managed, null);
      }
    }

    public KubernetesNamedAccountCredentials getCredentials() {
      return credentials;
    }
  }

  public static class Description extends BaseDescription {}

  private final Description description = new Description();
  private final Supplier<Object> body;

  public FakeOperation(String account, Supplier<Object> body) {
    description.setAccount(account);
    this.body = body;
  }

  @Override
  public Object operate(List<Object> priorOutputs) {
    return body.get();
  }

  /** Has the description of a deploy. */
  public static class Deploy extends FakeOperation {
    public final KubernetesDeployManifestDescription description = new KubernetesDeployManifestDescription();

    public Deploy(String account, Supplier<Object> body) {
      super(account, body);
      ((BaseDescription) description).setAccount(account);
    }
  }

  /** Has the description of a Run Job operation. */
  public static class RunJob extends FakeOperation {
    public final KubernetesRunJobOperationDescription description = new KubernetesRunJobOperationDescription();

    public RunJob(String account, Supplier<Object> body) {
      super(account, body);
      ((BaseDescription) description).setAccount(account);
    }
  }

  /** Inherits the field, as the Enable and Disable operations do. */
  public static class Subclass extends FakeOperation {
    public Subclass(String account) {
      super(account, () -> null);
    }
  }
}

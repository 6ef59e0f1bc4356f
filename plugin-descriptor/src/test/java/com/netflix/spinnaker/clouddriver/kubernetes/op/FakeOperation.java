package com.netflix.spinnaker.clouddriver.kubernetes.op;

import com.netflix.spinnaker.clouddriver.kubernetes.config.KubernetesConfigurationProperties.ManagedAccount;
import com.netflix.spinnaker.clouddriver.kubernetes.security.KubernetesNamedAccountCredentials;
import com.netflix.spinnaker.clouddriver.orchestration.AtomicOperation;
import java.util.List;
import java.util.function.Supplier;

/** A fake with the package and the private field that all of Clouddriver's Kubernetes operations have. */
public class FakeOperation implements AtomicOperation<Object> {
  /** Has the getter, which the real descriptions also inherit. */
  public static class BaseDescription {
    KubernetesNamedAccountCredentials credentials;

    public KubernetesNamedAccountCredentials getCredentials() {
      return credentials;
    }
  }

  public static class Description extends BaseDescription {}

  private final Description description = new Description();
  private final Supplier<Object> body;

  /** A null account leaves the description without credentials. */
  public FakeOperation(String account, Supplier<Object> body) {
    if (account != null) {
      ManagedAccount managed = new ManagedAccount();
      managed.name = account;
      description.credentials = new KubernetesNamedAccountCredentials(managed, null);
    }
    this.body = body;
  }

  @Override
  public Object operate(List<Object> priorOutputs) {
    return body.get();
  }

  /** Inherits the field, as the Enable and Disable operations do. */
  public static class Subclass extends FakeOperation {
    public Subclass(String account) {
      super(account, () -> null);
    }
  }
}

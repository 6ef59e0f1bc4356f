package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.base.Subclasses;
import java.lang.reflect.Method;
import java.util.function.Function;
import org.springframework.util.ClassUtils;

/**
 * Does for reads what {@link DefaultNamespaces} does for operations. The releases after 2026.4.3 read "default" if a
 * request has no namespace. Only the routes that read one manifest can omit the namespace.
 */
final class ReadNamespaces {
  interface CredentialsFinder {
    /** Returns the KubernetesCredentials of an account, or null. */
    Object find(String account) throws ReflectiveOperationException;
  }

  /** Returns the protocol's {@code Account} message, or null for a built-in account. */
  private final Function<String, JsonNode> findAccount;
  private final CredentialsFinder credentials;

  ReadNamespaces(Function<String, JsonNode> findAccount, CredentialsFinder credentials) {
    this.findAccount = findAccount;
    this.credentials = credentials;
  }

  /**
   * Returns the replacement for KubernetesManifestProvider. As the bean itself, it is behind the controller's hook for
   * Deck's views, which must see that a request has no namespace.
   */
  Object wrap(Object provider, Class<?> credentialsType) {
    // Clouddriver fills in the namespace in order to check it with this method.
    if (!ClassUtils.hasMethod(credentialsType, "isNamespaceAllowed", String.class)) {
      return provider;
    }
    return Subclasses.around(provider, "getManifest", HookGuard.protect((arguments, original) -> {
      if ("".equals(arguments[1])) {
        arguments[1] = findNamespace((String) arguments[0], (String) arguments[2]);
      }
      return original.proceed();
    }));
  }

  /** Returns the namespace for a resource such as "deployment web", or "" to leave the request unchanged. */
  private String findNamespace(String name, String resource) throws ReflectiveOperationException {
    JsonNode account = findAccount.apply(name);
    if (account == null || !isNamespaced(name, resource)) {
      return "";
    }
    DefaultNamespaces.requireNamespace(name, account);
    return account.path("defaultNamespace").asText();
  }

  /** A cluster-scoped resource must not get a namespace, because the account may not allow its default namespace. */
  private boolean isNamespaced(String account, String resource) throws ReflectiveOperationException {
    String[] kindAndName = resource.split(" ");
    Object kubernetes = credentials.find(account);
    if (kindAndName.length != 2 || kubernetes == null) {
      return false; // Clouddriver finds nothing.
    }
    Method getProperties = ClassUtils.getMethod(kubernetes.getClass(), "getKindProperties", (Class<?>[]) null);
    Object kind = getProperties.getParameterTypes()[0].getMethod("fromString", String.class).invoke(null, kindAndName[0]);
    return (Boolean) Reflection.call(getProperties.invoke(kubernetes, kind), "isNamespaced");
  }
}

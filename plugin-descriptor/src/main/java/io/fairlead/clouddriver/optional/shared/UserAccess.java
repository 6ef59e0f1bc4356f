package io.fairlead.clouddriver.optional.shared;

import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.base.RequestContext;
import java.lang.reflect.Field;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.MDC;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Builds the protocol's {@code UserAccess} for the user of the current request, with Clouddriver's own Fiat client.
 * The bridge makes the decision. Any failure results in {@link #UNKNOWN}, which grants nothing.
 */
public final class UserAccess {
  public static final Map<String, Object> UNKNOWN = Map.of();
  private static final String ANONYMOUS = "anonymous";
  private static final Logger log = LoggerFactory.getLogger(UserAccess.class);

  private final Predicate<String> isGroup;
  /** The user for whom a pool thread is working. */
  private final ThreadLocal<String> propagatedUser = new ThreadLocal<>();
  private final boolean isAccountsHeaderRemoved;
  volatile Object fiatStatus, fiatEvaluator;

  public UserAccess(Predicate<String> isGroup) {
    this(isGroup, AccountsHeader.isRemoved());
  }

  UserAccess(Predicate<String> isGroup, boolean isAccountsHeaderRemoved) {
    this.isGroup = isGroup;
    this.isAccountsHeaderRemoved = isAccountsHeaderRemoved;
  }

  /** Returns an instance without a Fiat client, for which every user is unknown. */
  public static UserAccess unknown() {
    return new UserAccess(account -> false);
  }

  /** Keeps the bean if it belongs to the Fiat client. A lookup in the bean factory could deadlock during startup. */
  public void observeBean(Object bean) {
    for (Class<?> type = bean.getClass(); type != null; type = type.getSuperclass()) {
      if (type.getName().equals(Clouddriver.FIAT_STATUS)) {
        fiatStatus = bean;
      } else if (type.getName().equals(Clouddriver.FIAT_EVALUATOR)) {
        fiatEvaluator = bean;
      }
    }
  }

  /** Reports whether Clouddriver is known to use Fiat. */
  public boolean isFiatEnabled() {
    return readStatus("isEnabled");
  }

  /** Reports whether Clouddriver is known to authorize users without Fiat while Fiat fails. */
  public boolean isFallbackEnabled() {
    return readStatus("isLegacyFallbackEnabled");
  }

  /** Reports whether Clouddriver has the beans that a lookup needs. It has them even if Fiat is disabled. */
  public boolean hasFiatClient() {
    return fiatStatus != null && fiatEvaluator != null;
  }

  private boolean readStatus(String getter) {
    try {
      return fiatStatus != null && (Boolean) Reflection.call(fiatStatus, getter);
    } catch (ReflectiveOperationException e) {
      return false;
    }
  }

  /** Returns the message for a request on an account. Only groups need a lookup. */
  public Map<String, Object> lookUp(String account) {
    return isGroup.test(account) ? lookUp() : UNKNOWN;
  }

  /** Returns the message for the current user. */
  public Map<String, Object> lookUp() {
    if (fiatStatus == null) {
      return UNKNOWN;
    }
    try {
      if ((Boolean) Reflection.call(fiatStatus, "isEnabled")) {
        return lookUpInFiat(currentUser());
      }
      if (isAccountsHeaderRemoved) {
        return Map.of("source", "SOURCE_ACCOUNTS_HEADER", "accountsHeaderRemoved", true);
      }
      return Map.of("source", "SOURCE_ACCOUNTS_HEADER",
          "accounts", List.of(Objects.toString(MDC.get(RequestContext.ACCOUNTS), "").split(",")));
    } catch (ReflectiveOperationException | RuntimeException e) {
      log.warn("Fairlead: cannot look up the user's roles", e);
      return UNKNOWN;
    }
  }

  /** Returns the message without the list of accounts, which can be large and does not affect reads. */
  public static Map<String, Object> forRead(Map<String, Object> access) {
    Map<String, Object> message = new HashMap<>(access);
    message.remove("accounts");
    return message;
  }

  private Map<String, Object> lookUpInFiat(String user) throws ReflectiveOperationException {
    if (user.equals(ANONYMOUS)) {
      return Map.of("source", "SOURCE_FIAT"); // Clouddriver's background threads must not wait for Fiat.
    }
    Object view = Reflection.call(fiatEvaluator, "getPermission", user);
    if (view == null || isFallback(view)) {
      return UNKNOWN;
    }
    Set<String> roles = new TreeSet<>();
    for (Object role : (Collection<?>) Reflection.call(view, "getRoles")) {
      roles.add((String) Reflection.call(role, "getName"));
    }
    return Map.of("source", "SOURCE_FIAT", "admin", Reflection.call(view, "isAdmin"), "roles", roles);
  }

  /**
   * Reports whether Fiat's client has made up a view because Fiat failed. The releases after 2026.4 have no such
   * fallback. Throws if a release has the fallback, but does not mark its views.
   */
  private boolean isFallback(Object view) throws ReflectiveOperationException {
    boolean hasFallback = ClassUtils.hasMethod(fiatStatus.getClass(), "isLegacyFallbackEnabled")
        || ClassUtils.hasMethod(view.getClass(), "isLegacyFallback");
    return hasFallback && (Boolean) Reflection.call(view, "isLegacyFallback");
  }

  private String currentUser() {
    return Objects.toString(propagatedUser.get(), Objects.toString(MDC.get(RequestContext.USER), ANONYMOUS));
  }

  /**
   * Replaces an executor in a bean's field with one whose tasks keep their user and origin. Clouddriver reads a
   * manifest's events on a thread without the request's context. Returns false if the bean has no such field.
   */
  public boolean propagateThrough(Object bean, String fieldName) {
    Field field = ReflectionUtils.findField(bean.getClass(), fieldName);
    if (field == null || !field.getType().isInterface()) {
      return false;
    }
    ReflectionUtils.makeAccessible(field);
    Object executor = ReflectionUtils.getField(field, bean);
    Proxies.Handler handler = HookGuard.protect(executor, (method, arguments) -> {
      for (int i = 0; i < method.getParameterCount(); i++) {
        if (method.getParameterTypes()[i] == Callable.class) {
          arguments[i] = keepUser(RequestContext.keepOrigin((Callable<?>) arguments[i]));
        }
      }
      return method.invoke(executor, arguments);
    });
    ReflectionUtils.setField(field, bean, Proxies.wrap(field.getType(), handler));
    return true;
  }

  /** Returns a task that runs as the current user, on any thread. */
  public <T> Callable<T> keepUser(Callable<T> task) {
    String user = currentUser();
    return () -> {
      String previous = propagatedUser.get();
      propagatedUser.set(user);
      try {
        return task.call();
      } finally {
        propagatedUser.set(previous);
      }
    };
  }
}

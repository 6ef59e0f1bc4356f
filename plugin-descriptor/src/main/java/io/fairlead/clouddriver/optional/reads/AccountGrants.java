package io.fairlead.clouddriver.optional.reads;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Subclasses;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.Collection;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import org.springframework.util.ReflectionUtils;

/**
 * Indexes the accounts that Fiat lets a user read. Fiat's client scans all of the user's accounts for each item of a
 * response, so the time of a fleet-wide view would grow with the square of the fleet.
 *
 * <p>An index belongs to one response in the client's own cache, and expires with that response. It only finds explicit
 * grants. The client decides every other check, including each denial.
 */
final class AccountGrants {
  private static final String READ = "READ";

  private final Object evaluator;
  private final Method getUsername;
  /** The client's cache, by user. It never returns an expired entry. */
  private final Map<?, ?> permissions;
  /** The denial that the next error message names. A grant clears it. */
  private final ThreadLocal<?> lastDenial;
  /** The readable accounts, by the identity of a UserPermission.View. */
  private final Map<Object, Set<String>> indexes =
      Caffeine.newBuilder().weakKeys().executor(Runnable::run).<Object, Set<String>>build().asMap();

  private AccountGrants(Object evaluator) throws ReflectiveOperationException {
    Class<?> type = evaluator.getClass();
    this.evaluator = evaluator;
    permissions = ((Cache<?, ?>) readField(evaluator, "permissionsCache")).asMap();
    lastDenial = (ThreadLocal<?>) readField(evaluator, "authorizationFailure");
    getUsername = type.getDeclaredMethod("getUsername",
        Class.forName("org.springframework.security.core.Authentication", false, type.getClassLoader()));
    getUsername.setAccessible(true);
  }

  private static Object readField(Object target, String name) throws ReflectiveOperationException {
    Field field = target.getClass().getDeclaredField(name);
    field.setAccessible(true);
    return field.get(target);
  }

  /** Returns a proxy for a FiatPermissionEvaluator. A subclass must not be wrapped, because it may deny more. */
  static Object wrap(Object evaluator) throws ReflectiveOperationException {
    AccountGrants grants = new AccountGrants(evaluator);
    return Subclasses.around(evaluator, "hasPermission", HookGuard.protect((arguments, original) -> {
      if (!grants.isGranted(arguments)) {
        return original.proceed();
      }
      grants.lastDenial.remove();
      return true;
    }));
  }

  /** The arguments are the authentication, the resource's name, its type and the authorization. */
  private boolean isGranted(Object[] arguments) throws ReflectiveOperationException {
    if (arguments.length != 4 || !"ACCOUNT".equals(arguments[2]) || !READ.equals(arguments[3])
        || !getUsername.getParameterTypes()[0].isInstance(arguments[0])) {
      return false;
    }
    Object view = permissions.get(getUsername.invoke(evaluator, arguments[0]));
    return view != null && indexes.computeIfAbsent(view, this::index).contains(arguments[1]);
  }

  private Set<String> index(Object view) {
    Set<String> readable = new HashSet<>();
    for (Object account : listOf(view, "getAccounts")) {
      if (listOf(account, "getAuthorizations").stream().map(String::valueOf).anyMatch(READ::equals)) {
        readable.add((String) callGetter(account, "getName"));
      }
    }
    readable.remove(null);
    return readable;
  }

  private static Collection<?> listOf(Object target, String getter) {
    Object value = callGetter(target, getter);
    return value instanceof Collection ? (Collection<?>) value : Set.of();
  }

  /** Returns null if the target has no such method, so that an unknown release of Fiat's client grants nothing here. */
  private static Object callGetter(Object target, String name) {
    Method getter = ReflectionUtils.findMethod(target.getClass(), name);
    return getter == null ? null : ReflectionUtils.invokeMethod(getter, target);
  }
}

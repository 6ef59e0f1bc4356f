package io.fairlead.clouddriver.optional.reads;

import com.netflix.spinnaker.cats.cache.Cache;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.queries.QueryScope;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.springframework.util.ReflectionUtils;

/** Makes the reads of Clouddriver's SQL cache throw if their query fails, instead of returning nothing. */
final class CheckedCache implements Proxies.Handler {
  /** Clouddriver reads this many rows on the calling thread, unless its sql.cache.read-batch-size is below 50. */
  private static final int MAX_IDS_PER_THREAD = 100;
  /** Clouddriver passes such a search to the database as a regular expression, which a user can get wrong. */
  private static final Pattern REGEX_GLOB = Pattern.compile(".*[?\\[].*");

  private final Object unchecked;
  private final Predicate<String> isKubernetesAccount;

  private CheckedCache(Object unchecked, Predicate<String> isKubernetesAccount) {
    this.unchecked = unchecked;
    this.isKubernetesAccount = isKubernetesAccount;
  }

  static Cache wrap(Object cache, Predicate<String> isKubernetesAccount) {
    return Proxies.wrap(Cache.class, new CheckedCache(cache, isKubernetesAccount));
  }

  @Override
  public Object handle(Method method, Object[] arguments) {
    // Clouddriver asks every provider about an account. For another provider's account, nothing is the right answer.
    String account = RequestContext.pathVariable("account");
    if (account != null && !isKubernetesAccount.test(account)) {
      return ReflectionUtils.invokeMethod(method, unchecked, arguments);
    }

    try {
      Object result = read(method, arguments);
      return mayHideFailure(method, arguments, result) ? readInBatches(method, arguments) : result;
    } catch (QueryScope.FailedReadException e) {
      if (!isRegexSearch(method, arguments)) {
        EmptyResponseGuard.recordFailure(e);
      }
      throw e;
    }
  }

  private Object read(Method method, Object[] arguments) {
    return QueryScope.checked(() -> ReflectionUtils.invokeMethod(method, unchecked, arguments));
  }

  /** Reports whether Clouddriver may have read the rows on other threads, whose failures no scope sees. */
  private static boolean mayHideFailure(Method method, Object[] arguments, Object result) {
    if (!method.getName().equals("getAll") || arguments.length < 2 || !(arguments[1] instanceof Collection)) {
      return false;
    }
    return ((Collection<?>) arguments[1]).size() > MAX_IDS_PER_THREAD && ((Collection<?>) result).isEmpty();
  }

  private List<Object> readInBatches(Method method, Object[] arguments) {
    List<Object> ids = new ArrayList<>((Collection<?>) arguments[1]);
    List<Object> rows = new ArrayList<>();
    for (int start = 0; start < ids.size(); start += MAX_IDS_PER_THREAD) {
      Object[] batch = arguments.clone();
      batch[1] = ids.subList(start, Math.min(start + MAX_IDS_PER_THREAD, ids.size()));
      rows.addAll((Collection<?>) read(method, batch));
    }
    return rows;
  }

  private static boolean isRegexSearch(Method method, Object[] arguments) {
    return method.getName().equals("filterIdentifiers") && REGEX_GLOB.matcher(String.valueOf(arguments[1])).matches();
  }
}

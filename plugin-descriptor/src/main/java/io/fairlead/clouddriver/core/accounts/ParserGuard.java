package io.fairlead.clouddriver.core.accounts;

import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import com.netflix.spinnaker.credentials.definition.CredentialsParser;
import io.fairlead.clouddriver.core.base.Proxies;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.util.function.Predicate;
import org.springframework.util.ReflectionUtils;

/**
 * Makes Clouddriver's loader skip an invalid agent account, as later releases do themselves. In Spinnaker 1.26, the
 * parser's exception would stop Clouddriver's startup. {@link AccountReloader} then reports the cause.
 */
final class ParserGuard {
  private ParserGuard() {}

  /** Must be called before the loader's initialization, which runs the first load. */
  static void install(Object loader, Predicate<String> isAgentAccount) {
    Field field = ReflectionUtils.findField(loader.getClass(), null, CredentialsParser.class);
    if (field == null) {
      return;
    }
    ReflectionUtils.makeAccessible(field);
    Object parser = ReflectionUtils.getField(field, loader);
    ReflectionUtils.setField(field, loader, Proxies.wrap(CredentialsParser.class, (method, arguments) -> {
      try {
        return method.invoke(parser, arguments);
      } catch (InvocationTargetException e) {
        if (method.getName().equals("parse") && isAgentAccount.test(((CredentialsDefinition) arguments[0]).getName())) {
          return null;
        }
        throw e;
      }
    }));
  }
}

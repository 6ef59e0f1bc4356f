package io.fairlead.clouddriver.optional.deck;

import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.base.Subclasses;
import java.lang.reflect.Field;
import java.util.Map;
import org.springframework.util.ReflectionUtils;

/** Intercepts ManifestController's reads of one resource, and creates results that come from no cluster. */
final class ManifestViews {
  private ManifestViews() {}

  /**
   * Intercepts the reads, whose first arguments are the account, the namespace and the name. The controller still
   * checks the permissions. Returns false if the controller cannot be extended.
   */
  static boolean intercept(Object controller, Subclasses.Interceptor interceptor) {
    Field field = ReflectionUtils.findField(controller.getClass(), "manifestProvider");
    if (field == null) {
      return false;
    }
    ReflectionUtils.makeAccessible(field);
    try {
      Object views = ReflectionUtils.getField(field, controller);
      ReflectionUtils.setField(field, controller,
          Subclasses.around(views, "getManifest", HookGuard.protect(interceptor)));
      return true;
    } catch (RuntimeException e) {
      return false;
    }
  }

  /** Returns a result for which the controller requires the READ permission on the application. It has no status. */
  static Object create(Object controller, String account, String application, Map<String, ?> content)
      throws ReflectiveOperationException {
    Object builder = controller.getClass().getClassLoader().loadClass(Clouddriver.MANIFEST_CONTAINER)
        .getMethod("builder").invoke(null);
    Object moniker = Reflection.newArgument(builder, "moniker");
    Object manifest = Reflection.newArgument(builder, "manifest");
    Reflection.call(moniker, "setApp", application);
    Reflection.call(manifest, "putAll", content);
    Reflection.call(builder, "account", account);
    Reflection.call(builder, "moniker", moniker);
    Reflection.call(builder, "manifest", manifest);
    return Reflection.call(builder, "build");
  }
}

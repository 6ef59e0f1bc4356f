package io.fairlead.clouddriver.optional.shared;

import com.netflix.spinnaker.kork.plugins.api.spring.PrivilegedSpringPlugin;
import io.fairlead.clouddriver.core.base.Clouddriver;
import org.springframework.util.ReflectionUtils;

/** Detects the releases after 2026.4, which neither send nor check the header X-SPINNAKER-ACCOUNTS. */
public final class AccountsHeader {
  private AccountsHeader() {}

  /** Reports whether this Clouddriver is known not to use the header. */
  public static boolean isRemoved() {
    try {
      return isMissingFrom(Class.forName(Clouddriver.HEADERS, false, PrivilegedSpringPlugin.class.getClassLoader()));
    } catch (ClassNotFoundException e) {
      return false;
    }
  }

  /** Reports whether a type is recognizable as the list of Spinnaker's headers, and lacks this header. */
  static boolean isMissingFrom(Class<?> headers) {
    return ReflectionUtils.findField(headers, "USER") != null && ReflectionUtils.findField(headers, "ACCOUNTS") == null;
  }
}

package io.fairlead.clouddriver.optional.shared;

import java.util.Arrays;
import java.util.Set;
import java.util.regex.Pattern;
import org.springframework.core.env.Environment;

/** Recognizes the read-only and caching services of a split Clouddriver. */
public final class SplitService {
  /** Halyard and the Operator activate these profiles. Other installations differ only in the names of their pods. */
  private static final Set<String> PROFILES = Set.of("ro", "ro-deck", "caching");
  private static final Pattern POD_NAME = Pattern.compile("clouddriver-(ro|caching)-");
  private static final String READ_WRITE_PROFILE = "rw", READ_WRITE_POD_NAME = "clouddriver-rw-";

  private SplitService() {}

  /** Reports whether Orca is expected to send operations to this Clouddriver. */
  public static boolean runsOperations(Environment env) {
    return Arrays.stream(env.getActiveProfiles()).noneMatch(PROFILES::contains)
        && !POD_NAME.matcher(env.getProperty("HOSTNAME", "")).find();
  }

  /**
   * Reports whether this Clouddriver must be able to create tasks. A service with an unknown name that writes no cache
   * may be a read-only one, until it receives an operation.
   */
  public static boolean needsTasks(Environment env, boolean hasReceivedOperation) {
    if (!runsOperations(env)) {
      return false;
    }
    if (hasReceivedOperation || isReadWriteService(env)) {
      return true;
    }
    return env.getProperty("caching.write-enabled", Boolean.class, true)
        && !env.getProperty("sql.read-only", Boolean.class, false);
  }

  private static boolean isReadWriteService(Environment env) {
    return Arrays.asList(env.getActiveProfiles()).contains(READ_WRITE_PROFILE)
        || env.getProperty("HOSTNAME", "").contains(READ_WRITE_POD_NAME);
  }
}

package io.fairlead.clouddriver;

import java.util.Arrays;
import java.util.Set;
import java.util.regex.Pattern;
import org.springframework.core.env.Environment;

/** Recognizes the read-only and caching services of a split Clouddriver. */
final class SplitService {
  /** Halyard and the Operator activate these profiles. Other installations differ only in the names of their pods. */
  private static final Set<String> PROFILES = Set.of("ro", "ro-deck", "caching");
  private static final Pattern POD_NAME = Pattern.compile("clouddriver-(ro|caching)-");

  private SplitService() {}

  /** Reports whether Orca is expected to send operations to this Clouddriver. */
  static boolean runsOperations(Environment env) {
    return Arrays.stream(env.getActiveProfiles()).noneMatch(PROFILES::contains)
        && !POD_NAME.matcher(env.getProperty("HOSTNAME", "")).find();
  }
}

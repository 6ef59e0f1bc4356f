package io.fairlead.clouddriver.core.accounts;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.util.Arrays;
import java.util.HashSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.StreamSupport;

/** The protocol's {@code Capture}: which of Clouddriver's own accounts the bridge takes over. */
public final class Capture {
  static final Capture EMPTY = new Capture(BridgeClient.JSON.createObjectNode());

  final JsonNode json;
  private final Pattern stored, configured, except;
  private final Set<String> reserved = new HashSet<>();
  /** Stored accounts whose credentials must be reported. */
  public final Set<String> referring = new TreeSet<>();
  /** The ID of a requested report, which must be sent immediately and echo this value; 0 if there is none. */
  public final long survey;

  Capture(JsonNode json) {
    this.json = json;
    this.stored = compileGlobs(json.path("stored"));
    this.configured = compileGlobs(json.path("configured"));
    this.except = compileGlobs(json.path("except"));
    json.path("names").forEach(n -> reserved.add(n.asText()));
    json.path("referring").forEach(n -> referring.add(n.asText()));
    this.survey = json.path("survey").asLong();
  }

  /** Compiles globs, in which * matches any characters, into one pattern. An empty list matches no name. */
  private static Pattern compileGlobs(JsonNode globs) {
    return Pattern.compile(StreamSupport.stream(globs.spliterator(), false)
        .map(p -> Arrays.stream(p.asText().split("\\*+", -1)).map(Pattern::quote).collect(Collectors.joining(".*")))
        .collect(Collectors.joining("|", "(?!$)(?:", ")")));
  }

  /** Reports whether the bridge must be notified of changes to this stored account. */
  public boolean matchesStored(String name) {
    return stored.matcher(name).matches() && !except.matcher(name).matches();
  }

  public boolean matchesConfigured(String name) {
    return configured.matcher(name).matches() && !except.matcher(name).matches();
  }

  /** Reports whether the bridge wants account reports. */
  public boolean wantsReport() {
    return json.path("configured").size() > 0 || !referring.isEmpty();
  }

  /** Reports whether Clouddriver loads the same accounts with both captures. */
  boolean selectsSameAccounts(Capture other) {
    return reserved.equals(other.reserved) && json.path("stored").equals(other.json.path("stored"))
        && json.path("except").equals(other.json.path("except"));
  }

  /** Reports whether this built-in account is reserved for agents, even if the bridge does not list it yet. */
  public boolean isReserved(String name) {
    return reserved.contains(name);
  }
}

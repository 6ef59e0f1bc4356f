package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.Arrays;
import java.util.HashSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.StreamSupport;

/** What the bridge said last of accounts that Clouddriver has by itself ({@code Capture} of the protocol). */
final class Capture {
  static final Capture EMPTY = new Capture(BridgeClient.JSON.createObjectNode());

  final JsonNode json;
  private final Pattern stored, configured, except;
  private final Set<String> claimed = new HashSet<>();
  /** Stored accounts whose credentials are to be told. */
  final Set<String> referring = new TreeSet<>();
  /** A report that repeats this number is wanted at once; 0: none is. */
  final long survey;

  Capture(JsonNode json) {
    this.json = json;
    this.stored = compileGlobs(json.path("stored"));
    this.configured = compileGlobs(json.path("configured"));
    this.except = compileGlobs(json.path("except"));
    json.path("names").forEach(n -> claimed.add(n.asText()));
    json.path("referring").forEach(n -> referring.add(n.asText()));
    this.survey = json.path("survey").asLong();
  }

  /** One expression for all patterns, in which * stands for any characters; without patterns it matches no name. */
  private static Pattern compileGlobs(JsonNode globs) {
    return Pattern.compile(StreamSupport.stream(globs.spliterator(), false)
        .map(p -> Arrays.stream(p.asText().split("\\*+", -1)).map(Pattern::quote).collect(Collectors.joining(".*")))
        .collect(Collectors.joining("|", "(?!$)(?:", ")")));
  }

  /** Whether changes of this stored account are to be told. */
  boolean matchesStored(String name) {
    return stored.matcher(name).matches() && !except.matcher(name).matches();
  }

  boolean matchesConfigured(String name) {
    return configured.matcher(name).matches() && !except.matcher(name).matches();
  }

  /** Whether anything is to be reported at all. */
  boolean wantsReport() {
    return json.path("configured").size() > 0 || !referring.isEmpty();
  }

  /** Whether Clouddriver loads the same accounts as with another one. */
  boolean selectsSameAccounts(Capture other) {
    return claimed.equals(other.claimed) && json.path("stored").equals(other.json.path("stored")) && json.path("except").equals(other.json.path("except"));
  }

  /** Whether agents shall serve this stored account though the bridge may not list it yet. */
  boolean isClaimed(String name) {
    return claimed.contains(name);
  }
}

package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.StringJoiner;
import java.util.regex.Pattern;

/** Formats the error of a failed rollout as Markdown for Deck. */
final class StageError {
  /** Matches a URL that can neither end a Markdown link nor contain a pipeline expression. */
  private static final Pattern PLAIN_URL = Pattern.compile("https?://[\\w.:/%~-]+");
  private static final Pattern PLAIN_ID = Pattern.compile("[\\p{Alnum}-]+");

  private StageError() {}

  /** Formats the protocol's {@code RolloutResponse.Result}. Older bridges send no sections and no link. */
  static String format(JsonNode result) {
    StringJoiner blocks = new StringJoiner("\n\n").setEmptyValue(DisplayText.format(result.path("error").asText()));
    for (JsonNode section : result.path("errorSections")) {
      if (section.has("title")) {
        blocks.add("**" + DisplayText.format(section.get("title").asText()) + "**");
      }
      blocks.add(DisplayText.formatWithLists(section.path("text").asText()));
    }
    return blocks + formatLink(result.path("rollout"));
  }

  /** Returns a final paragraph for the protocol's {@code RolloutLink}, or an empty string if the link is missing. */
  static String formatLink(JsonNode link) {
    String id = link.path("id").asText(), url = link.path("url").asText();
    if (!PLAIN_ID.matcher(id).matches()) {
      return "";
    }
    return PLAIN_URL.matcher(url).matches() ? "\n\n[Open rollout " + id + " in the Fairlead console](" + url + ")"
        : "\n\nFor details, run " + DisplayText.formatCode(link.path("command").asText());
  }
}

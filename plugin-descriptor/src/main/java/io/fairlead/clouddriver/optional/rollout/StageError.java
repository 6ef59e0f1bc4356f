package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.DisplayText;
import io.fairlead.clouddriver.optional.shared.RolloutLink;
import java.util.StringJoiner;

/** Formats the error of a failed rollout as Markdown for Deck. */
final class StageError {
  private StageError() {}

  /** Formats the protocol's {@code RolloutResponse.Result}. The sections and the link are optional. */
  static String format(JsonNode result) {
    StringJoiner blocks = new StringJoiner("\n\n").setEmptyValue(DisplayText.format(result.path("error").asText()));
    for (JsonNode section : result.path("errorSections")) {
      if (section.has("title")) {
        blocks.add("**" + DisplayText.format(section.get("title").asText()) + "**");
      }
      blocks.add(DisplayText.formatWithLists(section.path("text").asText()));
    }
    return blocks + RolloutLink.format(result.path("rollout"));
  }
}

package io.fairlead.clouddriver.optional.shared;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.DisplayText;
import java.util.regex.Pattern;

/** Formats the protocol's {@code RolloutLink} as Markdown for Deck. */
public final class RolloutLink {
  /** Matches a URL that can neither end a Markdown link nor contain a pipeline expression. */
  private static final Pattern PLAIN_URL = Pattern.compile("https?://[\\w.:/%~-]+");
  private static final Pattern PLAIN_ID = Pattern.compile("[\\p{Alnum}-]+");

  private RolloutLink() {}

  /** Returns a final paragraph for the link, or an empty string if the link is missing. */
  public static String format(JsonNode link) {
    String id = link.path("id").asText(), url = link.path("url").asText();
    if (!PLAIN_ID.matcher(id).matches()) {
      return "";
    }
    return PLAIN_URL.matcher(url).matches() ? "\n\n[Open rollout " + id + " in the Fairlead console](" + url + ")"
        : "\n\nFor details, run " + DisplayText.formatCode(link.path("command").asText());
  }

  /** Like {@link #format}, but returns the last item of a status message, which may be shown as plain text. */
  public static String formatAsItem(JsonNode link) {
    String id = link.path("id").asText(), url = link.path("url").asText();
    if (!PLAIN_ID.matcher(id).matches()) {
      return "";
    }
    if (PLAIN_URL.matcher(url).matches()) {
      return DisplayText.NEXT_ITEM + "Open rollout " + id + " in the Fairlead console: <" + url + ">";
    }
    return DisplayText.NEXT_ITEM + "For details, run: " + DisplayText.formatInline(link.path("command").asText());
  }
}

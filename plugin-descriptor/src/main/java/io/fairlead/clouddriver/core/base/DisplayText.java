package io.fairlead.clouddriver.core.base;

import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Formats untrusted text for a status message or a stage error. Deck renders these as Markdown with HTML, and Orca
 * evaluates pipeline expressions in them once they are in a stage's context. A line with special characters becomes a
 * code span instead of being escaped, so that it also stays readable in tooltips, notifications and API responses.
 */
public final class DisplayText {
  /** Markdown's line break, which is invisible in plain text. */
  static final String LINE_BREAK = "  \n";
  static final int MAX_LENGTH = 16_000;

  private static final Pattern CONTROL_CHARACTER = Pattern.compile("[\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}]");
  /**
   * Matches a line start that can open a block, and characters that can form inline markup. An underscore inside a word
   * is not markup.
   */
  private static final Pattern MARKUP =
      Pattern.compile("^[^\\p{Alnum}\"'(]|^[0-9]+[.)]|[\\\\*\\[\\]<>&]|(?<!\\p{Alnum})_|_(?!\\p{Alnum})");

  private DisplayText() {}

  /** Returns the text in a form that Deck and Orca display literally. Long text is truncated. */
  public static String format(String text) {
    return truncate(text).lines().map(DisplayText::formatLine).filter(line -> !line.isEmpty())
        .collect(Collectors.joining(LINE_BREAK));
  }

  /** Like {@link #format}, but makes each indented line a list item, and each other line a paragraph. */
  public static String formatWithLists(String text) {
    return truncate(text).lines().filter(line -> !formatLine(line).isEmpty())
        .map(line -> (line.startsWith(" ") ? "- " : "\n") + formatLine(line)).collect(Collectors.joining("\n")).strip();
  }

  /** Returns the text as one code span. */
  public static String formatCode(String text) {
    return "`" + sanitize(text) + "`";
  }

  /** Returns the text without pipeline expressions. This is enough for a task's log, which is not Markdown. */
  public static String disableExpressions(String text) {
    return text.replace("${", "$ {");
  }

  private static String truncate(String text) {
    return text.codePointCount(0, text.length()) > MAX_LENGTH
        ? text.substring(0, text.offsetByCodePoints(0, MAX_LENGTH)) + "…" : text;
  }

  private static String sanitize(String line) {
    return disableExpressions(CONTROL_CHARACTER.matcher(line).replaceAll(" ").replace('`', '\'').strip());
  }

  private static String formatLine(String line) {
    String text = sanitize(line);
    return MARKUP.matcher(text).find() ? "`" + text + "`" : text;
  }
}

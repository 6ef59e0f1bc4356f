package io.fairlead.clouddriver.core.base;

import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Formats untrusted text for a status message or a stage error. Deck renders these as Markdown with HTML, and Orca
 * evaluates pipeline expressions in them once they are in a stage's context. A line that could be markup becomes a
 * code span instead of being escaped, so that it also stays readable in tooltips, notifications and API responses.
 */
public final class DisplayText {
  /** Markdown's line break, which is invisible in plain text. */
  static final String LINE_BREAK = "  \n";
  /** Starts another item of a status message. */
  public static final String NEXT_ITEM = LINE_BREAK + "• ";
  private static final String NEXT_QUOTED_LINE = LINE_BREAK + "| ";
  static final int MAX_LENGTH = 16_000;

  private static final Pattern CONTROL_CHARACTER = Pattern.compile("[\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}]");
  /** Matches a line start that can open a block. */
  private static final Pattern BLOCK_MARKUP = Pattern.compile("^[^\\p{Alnum}\"'(]|^[0-9]+[.)]");
  /**
   * Matches what can form an escape, emphasis, a link, a tag or an entity. An underscore inside a word is not markup.
   * Neither are brackets without a destination, because no line can open the block that defines a reference.
   */
  private static final Pattern INLINE_MARKUP =
      Pattern.compile("[\\\\*]|(?<!\\p{Alnum})_|_(?!\\p{Alnum})|]\\(|<\\S|&#?\\p{Alnum}+;");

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

  /**
   * Formats the message of a resource's status, which must read the same as Markdown and as one line of plain text.
   * Orca and Deck show it as Markdown before Spinnaker 2026.4, and as such a line since. Their release can differ from
   * Clouddriver's. Each line but the first therefore starts with a separator: a bar if it is indented, or else a bullet.
   */
  public static String formatWithSeparators(String text) {
    StringBuilder result = new StringBuilder();
    truncate(text).lines().filter(line -> !sanitize(line).isEmpty()).forEach(line -> {
      if (result.length() == 0) {
        result.append(formatLine(line));
      } else {
        result.append(line.startsWith(" ") ? NEXT_QUOTED_LINE : NEXT_ITEM).append(formatInline(line));
      }
    });
    return result.toString();
  }

  /** Formats text that does not start a line. */
  public static String formatInline(String line) {
    String text = sanitize(line);
    return INLINE_MARKUP.matcher(text).find() ? formatCode(text) : text;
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
    return BLOCK_MARKUP.matcher(sanitize(line)).find() ? formatCode(line) : formatInline(line);
  }
}

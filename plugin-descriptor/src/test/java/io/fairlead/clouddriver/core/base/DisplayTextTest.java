package io.fairlead.clouddriver.core.base;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;

class DisplayTextTest {
  @Test
  void leavesOrdinaryTextUnchanged() {
    for (String line : List.of("pod web-1, container app: cannot pull image \"example.com/app:v1\"",
        "3 pods: key DB_HOST not found (retrying)", "0/3 nodes are available", "",
        "containers [web db] -> 1 < 2 && 3 > 2")) {
      assertEquals(line, DisplayText.format(line));
    }
  }

  @Test
  void turnsLinesWithMarkupIntoCodeSpans() {
    for (String line : List.of("see <img src=x>", "see ![a](b)", "a *b* c", "a _b_ c", "# title", "- item", "1. item",
        "===", "~~~", "a &lt; b", "a &#60; b", "path\\", "[a]: b", "a <1@example.com>", "a <!-- b", "a](b)")) {
      assertEquals("`" + line + "`", DisplayText.format(line));
    }
  }

  @Test
  void keepsTextInsideItsCodeSpan() {
    assertEquals("`' <b> '''`", DisplayText.format("` <b> ```"));
    assertEquals("a  \n`<b>`  \nc d", DisplayText.format("a\r\n\n    <b>\rc\u001bd"));
  }

  @Test
  void separatesLinesOfAStatus() {
    assertEquals("`# a`  \n• # b  \n| # c  \n| `<d>`", DisplayText.formatWithSeparators("\n# a\n# b\n \n # c\n <d>"));
  }

  @Test
  void disablesPipelineExpressions() {
    assertEquals("value $ {1 + 1}", DisplayText.format("value ${1 + 1}"));
  }

  @Test
  void truncatesLongTextBetweenCharacters() {
    String kept = "a" + "😀".repeat(DisplayText.MAX_LENGTH - 1);
    assertEquals(kept + "…", DisplayText.format(kept + "😀"));
  }
}

package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.fairlead.clouddriver.core.client.BridgeClient;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class StageErrorTest {
  static String format(Map<String, Object> result) {
    return StageError.format(BridgeClient.JSON.valueToTree(result));
  }

  @Test
  void formatsSectionsAndKeepsTheirTextLiteral() {
    assertEquals("stopped\n\n**Cause**\n\n- `a: [x](y) ' $ {1}`\n- `# b`\n\n`<hr>`\n\n"
        + "[Open rollout 1f in the Fairlead console](https://example.com/console/rollouts/1f)",
        format(Map.of("error", "unused", "errorSections", List.of(Map.of("text", "stopped"),
            Map.of("title", "Cause", "text", "  a: [x](y) ` ${1}\n  \n     # b\n<hr>")),
            "rollout", Map.of("id", "1f", "url", "https://example.com/console/rollouts/1f"))));
  }

  @Test
  void namesTheCommandWithoutAUsableUrl() {
    for (String url : List.of("", "ftp://example.com", "https://example.com/) <b>", "https://example.com/${1}")) {
      assertEquals("stopped\n\nFor details, run `fairlead group status`", format(Map.of("error", "stopped",
          "rollout", Map.of("id", "1f", "url", url, "command", "fairlead group status"))));
    }
  }

  @Test
  void formatsAnErrorWithoutSections() {
    assertEquals("stopped:  \n`a: <b>`", format(Map.of("error", "stopped:\n  a: <b>")));
  }
}

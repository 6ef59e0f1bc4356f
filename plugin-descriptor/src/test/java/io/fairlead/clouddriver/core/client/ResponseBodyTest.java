package io.fairlead.clouddriver.core.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class ResponseBodyTest {
  @Test
  void reportsABrokenResponseAsALostConnection() {
    IOException cause = new IOException("chunked transfer encoding, state: READING_LENGTH");
    try (ResponseBody body = new ResponseBody(Duration.ofSeconds(5), () -> {})) {
      body.onError(cause);
      IOException e = assertThrows(IOException.class, body::read);
      assertEquals("the connection to the bridge was lost", e.getMessage());
      assertSame(cause, e.getCause());
    }
  }
}

package io.fairlead.clouddriver.optional.probes;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.springframework.context.ApplicationEvent;

/** Uses fakes of Spring Boot's and Tomcat's types. The integration tests use the real ones. */
class HeaderReportTest {
  /** Also acts as its own application context, web server and connector. */
  public static class FakeWebServerInitializedEvent extends ApplicationEvent {
    private final String namespace;

    FakeWebServerInitializedEvent(String namespace, Object protocol) {
      super(protocol);
      this.namespace = namespace;
    }

    public Object getApplicationContext() {
      return this;
    }

    public String getServerNamespace() {
      return namespace;
    }

    public Object getWebServer() {
      return this;
    }

    public Object getTomcat() {
      return this;
    }

    public Object getConnector() {
      return this;
    }

    public Object getProtocolHandler() {
      return getSource();
    }
  }

  public static class OldProtocol {
    public int getMaxHttpHeaderSize() {
      return 8192;
    }
  }

  public static class NewProtocol extends OldProtocol {
    public int getMaxHttpRequestHeaderSize() {
      return 262_144;
    }
  }

  final HeaderReport report = new HeaderReport(() -> List.of("prod", "dev"), false);

  @Test
  void reportsRequestLimitAndAccountNames() {
    report.onApplicationEvent(new FakeWebServerInitializedEvent(null, new NewProtocol()));
    assertEquals(Map.of("Fairlead-Max-Header-Bytes", "262144", "Fairlead-Account-Count", "2", "Fairlead-Accounts-Bytes",
        "8"), report.headers());
  }

  @Test
  void reportsOnlyTheRemovalOfTheHeader() {
    HeaderReport newer = new HeaderReport(() -> List.of("prod"), true);
    newer.onApplicationEvent(new FakeWebServerInitializedEvent(null, new NewProtocol()));
    assertEquals(Map.of("Fairlead-Accounts-Header", "removed"), newer.headers());
  }

  @Test
  void readsOlderTomcatAndIgnoresManagementServer() {
    report.onApplicationEvent(new FakeWebServerInitializedEvent(null, new OldProtocol()));
    report.onApplicationEvent(new FakeWebServerInitializedEvent("management", new NewProtocol()));
    assertEquals("8192", report.headers().get("Fairlead-Max-Header-Bytes"));
  }

  @Test
  void reportsNothingWhileLimitIsUnknown() {
    assertEquals(Map.of(), report.headers());
    report.onApplicationEvent(new FakeWebServerInitializedEvent(null, "another web server"));
    assertEquals(Map.of(), report.headers());
  }

  @Test
  void reportsNothingIfAccountsCannotBeListed() {
    HeaderReport failing = new HeaderReport(() -> {
      throw new IllegalStateException("no such bean");
    }, false);
    failing.onApplicationEvent(new FakeWebServerInitializedEvent(null, new NewProtocol()));
    assertEquals(Map.of(), failing.headers());
  }
}

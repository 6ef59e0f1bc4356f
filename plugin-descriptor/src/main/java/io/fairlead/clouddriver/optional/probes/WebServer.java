package io.fairlead.clouddriver.optional.probes;

import static io.fairlead.clouddriver.core.base.Reflection.callGetter;

import java.net.InetAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.util.EventObject;
import java.util.OptionalInt;
import org.springframework.core.env.Environment;
import org.springframework.util.ClassUtils;

/** Finds Clouddriver's main web server through Spring's events, and reads the settings of its connector. */
final class WebServer {
  /** This route needs no permission, account or database. /health can be down for one account, or on another port. */
  private static final String PROBE_ROUTE = "/features/stages";

  private WebServer() {}

  /** Returns Tomcat's connector if the event announces the start of Clouddriver's main web server, or else null. */
  static Object startedConnector(Object event) {
    if (!event.getClass().getName().endsWith("WebServerInitializedEvent")
        || callGetter(callGetter(event, "getApplicationContext"), "getServerNamespace") != null) {
      return null;
    }
    return callGetter(callGetter(callGetter(event, "getWebServer"), "getTomcat"), "getConnector");
  }

  /** Reports whether the event announces that an application context is closing. */
  static boolean isShutdown(EventObject event, Object context) {
    return event.getClass().getSimpleName().equals("ContextClosedEvent") && event.getSource() == context;
  }

  /** Returns the URL of {@link #PROBE_ROUTE} on the address on which the connector listens. */
  static String ownUrl(Object connector, Environment env) throws URISyntaxException {
    InetAddress address = (InetAddress) callGetter(callGetter(connector, "getProtocolHandler"), "getAddress");
    if (address == null || address.isAnyLocalAddress()) {
      address = InetAddress.getLoopbackAddress();
    }
    // The connector's scheme can be that of a proxy in front of it.
    boolean usesTls = (Boolean) callGetter(callGetter(connector, "getProtocolHandler"), "isSSLEnabled");
    String path = env.getProperty("server.servlet.context-path", "") + env.getProperty("spring.mvc.servlet.path", "")
        + PROBE_ROUTE;
    return new URI(usesTls ? "https" : "http", null, address.getHostAddress(),
        (Integer) callGetter(connector, "getLocalPort"), path, null, null).normalize().toString();
  }

  /** Returns the request header limit in bytes if the event announces the start of Clouddriver's main web server. */
  static OptionalInt headerLimit(Object event) {
    Object connector = startedConnector(event);
    if (connector == null) {
      return OptionalInt.empty();
    }
    Object protocol = callGetter(connector, "getProtocolHandler");
    // Older versions of Tomcat have one limit for requests and responses.
    String getter = "getMaxHttpRequestHeaderSize";
    return OptionalInt.of((Integer) callGetter(protocol,
        ClassUtils.hasMethod(protocol.getClass(), getter) ? getter : "getMaxHttpHeaderSize"));
  }
}

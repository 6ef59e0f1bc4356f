package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import java.net.URISyntaxException;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.context.ApplicationEvent;
import org.springframework.context.ApplicationListener;
import org.springframework.core.env.Environment;

/** Runs the probes of Clouddriver's cache, task repository and web server with each status call. */
final class Probes implements ApplicationListener<ApplicationEvent> {
  private static final Logger log = LoggerFactory.getLogger(Probes.class);

  final CacheProbe cache = new CacheProbe(Probe::startThread, System::nanoTime);
  final ServiceProbe tasks = new ServiceProbe(Probe::startThread, System::nanoTime);
  private final ServiceProbe webServer = new ServiceProbe(Probe::startThread, System::nanoTime);
  private final Environment environment;
  private final Function<String, Object> httpClients;
  /** The application context of the main web server. Its children also publish their events here. */
  private volatile Object context;

  /** httpClients returns the OkHttpClient that has Clouddriver's TLS settings for an address. */
  Probes(Environment environment, Function<String, Object> httpClients) {
    this.environment = environment;
    this.httpClients = httpClients;
  }

  @Override
  public void onApplicationEvent(ApplicationEvent event) {
    // A stopping Clouddriver closes its port, and then waits up to ten minutes for its tasks.
    if (Clouddriver.isShutdown(event, context)) {
      tasks.disable();
      webServer.disable();
      return;
    }
    try {
      Object connector = Clouddriver.startedConnector(event);
      if (connector != null) {
        context = Clouddriver.call(event, "getApplicationContext");
        webServer.enable(new WebServerCheck(Clouddriver.ownUrl(connector, environment), httpClients));
      }
    } catch (ReflectiveOperationException | URISyntaxException | RuntimeException | LinkageError e) {
      log.warn("Fairlead: cannot find the web server's address, so the bridge cannot check it: {}", e.toString());
    }
  }

  /** Starts the attempts that are due, after a {@code GetStatusResponse}. */
  void onStatus(JsonNode status) {
    cache.onStatus(status);
    tasks.startIfDue();
    webServer.startIfDue();
  }

  /** Returns a {@code GetStatusRequest} with the results added. */
  Map<String, ?> addResults(Map<String, ?> request) {
    Map<String, Object> message = new HashMap<>(cache.addResult(request));
    message.put("taskRepository", tasks.toMessage());
    message.put("webServer", webServer.toMessage());
    return message;
  }
}

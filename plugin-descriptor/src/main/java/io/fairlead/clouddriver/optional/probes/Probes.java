package io.fairlead.clouddriver.optional.probes;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.optional.shared.SplitService;
import java.net.URISyntaxException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.context.ApplicationEvent;
import org.springframework.context.ApplicationListener;
import org.springframework.core.env.Environment;

/** Runs the probes of Clouddriver's cache, task repository and web server with each status call. */
public final class Probes implements ApplicationListener<ApplicationEvent> {
  private static final Logger log = LoggerFactory.getLogger(Probes.class);

  private final CacheProbe cache = new CacheProbe(Probe::startThread, System::nanoTime);
  private final ServiceProbe tasks = new ServiceProbe(Probe::startThread, System::nanoTime);
  private final ServiceProbe webServer = new ServiceProbe(Probe::startThread, System::nanoTime);
  private final Environment environment;
  private final Function<String, Object> httpClients;
  /** The application context of the main web server. Its children also publish their events here. */
  private volatile Object context;

  /** httpClients returns the OkHttpClient that has Clouddriver's TLS settings for an address. */
  public Probes(Environment environment, Function<String, Object> httpClients) {
    this.environment = environment;
    this.httpClients = httpClients;
  }

  @Override
  public void onApplicationEvent(ApplicationEvent event) {
    // A stopping Clouddriver closes its port, and then waits up to ten minutes for its tasks.
    if (WebServer.isShutdown(event, context)) {
      tasks.disable();
      webServer.disable();
      return;
    }
    try {
      Object connector = WebServer.startedConnector(event);
      if (connector != null) {
        context = Reflection.call(event, "getApplicationContext");
        webServer.enable(new WebServerCheck(WebServer.ownUrl(connector, environment), httpClients));
      }
    } catch (ReflectiveOperationException | URISyntaxException | RuntimeException | LinkageError e) {
      log.warn("Fairlead: cannot find the web server's address, so the bridge cannot check it: {}", e.toString());
    }
  }

  /** Enables the cache probe. {@code checkTables} throws if a table of one of the given types is unreadable. */
  public void enableCacheProbe(BeanFactory beans, Clouddriver clouddriver, Consumer<List<String>> checkTables) {
    CacheSource source = clouddriver.hasCache() ? new CacheSource(beans, clouddriver, checkTables) : null;
    cache.enable(source, environment.getProperty("sql.table-namespace", ""));
  }

  /** Enables the probe of the task repository. {@code warn} is called if the probe can only read. */
  public void enableTaskProbe(TaskRepository repository, BooleanSupplier hasReceivedOperation, Consumer<String> warn) {
    BooleanSupplier isUsed = () -> SplitService.needsTasks(environment, hasReceivedOperation.getAsBoolean());
    tasks.enable(new TaskRepositoryCheck(repository, isUsed, warn));
  }

  /** Starts the attempts that are due, after a {@code GetStatusResponse}. */
  public void onStatus(JsonNode status) {
    cache.onStatus(status);
    tasks.startIfDue();
    webServer.startIfDue();
  }

  /** Returns a {@code GetStatusRequest} with the results added. */
  public Map<String, ?> addResults(Map<String, ?> request) {
    Map<String, Object> message = new HashMap<>(cache.addResult(request));
    message.put("taskRepository", tasks.toMessage());
    message.put("webServer", webServer.toMessage());
    return message;
  }
}

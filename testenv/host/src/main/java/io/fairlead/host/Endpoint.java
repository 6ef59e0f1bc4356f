package io.fairlead.host;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.netflix.spinnaker.clouddriver.jobs.JobExecutor;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import com.netflix.spinnaker.clouddriver.kubernetes.controllers.ManifestController;
import com.netflix.spinnaker.clouddriver.kubernetes.security.KubernetesNamedAccountCredentials;
import com.netflix.spinnaker.credentials.CredentialsRepository;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.boot.actuate.health.HealthIndicator;

/**
 * Serves the host's API on loopback. GET /health, /credentials and /manifests resemble Clouddriver's routes. POST /jobs
 * runs a command line as Clouddriver's Kubernetes provider does. GET /orca/pipelines answers the plugin's probe of Orca.
 */
final class Endpoint implements SmartInitializingSingleton, DisposableBean {
  private static final ObjectMapper JSON = new ObjectMapper();

  private interface Answer {
    Object to(HttpExchange request) throws IOException;
  }

  private final HttpServer server;
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final JobExecutor jobs;
  private final ManifestController manifests;
  private final CredentialsRepository<KubernetesNamedAccountCredentials> accounts;
  private final ObjectProvider<HealthIndicator> health;

  Endpoint(int port, JobExecutor jobs, ManifestController manifests,
      CredentialsRepository<KubernetesNamedAccountCredentials> accounts,
      ObjectProvider<HealthIndicator> health) throws IOException {
    this.server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), 0);
    this.jobs = jobs;
    this.manifests = manifests;
    this.accounts = accounts;
    this.health = health;
  }

  /** All beans are there: before that, nobody is answered. */
  @Override
  public void afterSingletonsInstantiated() {
    server.setExecutor(threads);
    on("/health", request -> details());
    on("/credentials", request -> credentials());
    on("/jobs", request -> run(JSON.readTree(request.getRequestBody())));
    on("/manifests/", request -> readManifest(request.getRequestURI().getPath()));
    on("/orca/pipelines", request -> List.of());
    server.start();
  }

  private void on(String path, Answer answer) {
    server.createContext(path, exchange -> answer(exchange, answer));
  }

  private static void answer(HttpExchange exchange, Answer answer) throws IOException {
    int status = 200;
    byte[] body;
    try {
      body = JSON.writeValueAsBytes(answer.to(exchange));
    } catch (Exception e) { // what Clouddriver would see is what the test has to see
      status = 500;
      body = e.toString().getBytes(StandardCharsets.UTF_8);
    }
    exchange.sendResponseHeaders(status, body.length);
    exchange.getResponseBody().write(body);
    exchange.close();
  }

  private Map<String, Object> details() {
    Map<String, Object> all = new LinkedHashMap<>();
    health.forEach(indicator -> all.putAll(indicator.health().getDetails()));
    return all;
  }

  private List<Object> credentials() {
    List<Object> all = new ArrayList<>();
    accounts.getAll().forEach(credentials -> all.add(credentials.getAccount()));
    return all;
  }

  private Manifest readManifest(String path) {
    String[] segments = path.split("/");
    if (segments.length != 5) {
      throw new IllegalArgumentException("expected /manifests/ACCOUNT/NAMESPACE/NAME");
    }
    return manifests.getManifest(segments[2], segments[3], segments[4]);
  }

  /** The request has "command" and may have "stdin". */
  private Map<String, Object> run(JsonNode request) {
    List<String> command = new ArrayList<>();
    request.path("command").forEach(word -> command.add(word.asText()));
    byte[] stdin = request.path("stdin").asText().getBytes(StandardCharsets.UTF_8);
    JobRequest job = request.has("stdin")
        ? new JobRequest(command, new ByteArrayInputStream(stdin))
        : new JobRequest(command);
    JobResult<?> result = jobs.runJob(job);
    Map<String, Object> answer = new LinkedHashMap<>();
    answer.put("result", result.getResult());
    answer.put("output", result.getOutput());
    answer.put("error", result.getError());
    answer.put("killed", result.isKilled());
    return answer;
  }

  @Override
  public void destroy() {
    server.stop(0);
    threads.shutdownNow();
  }
}

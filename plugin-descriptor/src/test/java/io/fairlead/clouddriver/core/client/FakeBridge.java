package io.fairlead.clouddriver.core.client;

import com.fasterxml.jackson.databind.JsonNode;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.fairlead.clouddriver.core.base.Settings;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;

/** A fake that implements only the bridge's wire protocol. */
public final class FakeBridge implements AutoCloseable {
  public interface Responder {
    void write(JsonNode request, OutputStream out) throws Exception;
  }

  final Path dir;
  public final List<JsonNode> requests = new CopyOnWriteArrayList<>();
  public final List<String> secrets = new CopyOnWriteArrayList<>();
  /** The account lists to send. An empty string ends the stream. */
  public final BlockingQueue<String> accountLists = new LinkedBlockingQueue<>();
  public volatile Responder execute = (request, out) -> {};
  /** The responses to Rollout calls, each used once. Any further call is rejected. */
  public final Queue<Responder> rollouts = new ConcurrentLinkedQueue<>();
  /** The ValidateManifests requests, the HTTP status codes for them, each used once, and the response. */
  public final List<JsonNode> validations = new CopyOnWriteArrayList<>();
  public final Queue<Integer> validationErrors = new ConcurrentLinkedQueue<>();
  public volatile String validationResponse = "{}";
  public final List<JsonNode> savedTasks = new CopyOnWriteArrayList<>();
  /** The task IDs that ReportTaskPolls received. */
  public final BlockingQueue<String> polls = new LinkedBlockingQueue<>();
  /** The response to ListOverdueStages, and the ReportStage requests. */
  public volatile String overdueStages = "{}";
  public final BlockingQueue<JsonNode> stageReports = new LinkedBlockingQueue<>();
  /** The CheckStage requests, and the response to them. */
  public final BlockingQueue<JsonNode> stageChecks = new LinkedBlockingQueue<>();
  public volatile String stageCheckResponse = "{}";
  /** The list that HoldNewAccounts sends before it waits for the plugin to disconnect. */
  public volatile String heldList = list(false);
  public volatile CountDownLatch holdReleased = new CountDownLatch(1);
  public volatile int status = 200;
  /** The body of a streaming call's response if the status is not 200. */
  public volatile String errorBody = "";
  /** The number of GetStatus calls. The plugin makes one for each WatchAccounts message that it has processed. */
  public final AtomicInteger statusCalls = new AtomicInteger();
  public volatile JsonNode lastStatusRequest;
  /** The remote address of each streaming call. */
  public final List<InetSocketAddress> callers = new CopyOnWriteArrayList<>();
  /** The NoticeAccount requests, the response to them, and the ReportAccounts requests. */
  public final BlockingQueue<String> notices = new LinkedBlockingQueue<>();
  public volatile String noticeResponse = "{\"taken\":true}";
  public final BlockingQueue<JsonNode> reports = new LinkedBlockingQueue<>();
  public final BlockingQueue<JsonNode> builtInReports = new LinkedBlockingQueue<>();
  /** The responses to ReportAccounts calls, each used once. */
  public final Queue<String> reportResponses = new ConcurrentLinkedQueue<>();

  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final int port;
  private HttpServer server;

  public FakeBridge(Path dir) throws IOException {
    this.dir = dir;
    Files.writeString(dir.resolve("secret"), "the secret\n");
    server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    port = server.getAddress().getPort();
    serve();
  }

  public Settings settings() {
    return settings(Duration.ofMillis(300));
  }

  public Settings settings(Duration startTimeout) {
    return new Settings("http://127.0.0.1:" + port + "/", dir.resolve("secret"), new Path[3], dir.resolve("state"),
        startTimeout, Duration.ofSeconds(20));
  }

  public void stop() {
    server.stop(0);
  }

  public void start() throws IOException {
    server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
    serve();
  }

  private void serve() {
    String service = "/fairlead.clouddriver.v1.ClouddriverService/";
    server.createContext(service + "Execute", e -> stream(e, execute));
    server.createContext(service + "Rollout", e ->
        stream(e, rollouts.isEmpty() ? error("invalid_argument") : rollouts.remove()));
    server.createContext(service + "ValidateManifests", e -> {
      if (validationErrors.isEmpty()) {
        unary(e, request -> {
          validations.add(request);
          return validationResponse;
        });
        return;
      }
      e.getRequestBody().readAllBytes();
      e.sendResponseHeaders(validationErrors.remove(), -1);
      e.close();
    });
    server.createContext(service + "SaveTask", e -> unary(e, request -> {
      savedTasks.add(request);
      return "{\"held\":true,\"resumable\":true}";
    }));
    server.createContext(service + "ReportTaskPolls", e -> unary(e, request -> {
      request.path("tasks").forEach(task -> polls.add(task.asText()));
      return "{}";
    }));
    server.createContext(service + "ListOverdueStages", e -> unary(e, request -> overdueStages));
    server.createContext(service + "ReportStage", e -> unary(e, request -> {
      stageReports.add(request);
      return "{}";
    }));
    server.createContext(service + "CheckStage", e -> unary(e, request -> {
      stageChecks.add(request);
      return stageCheckResponse;
    }));
    server.createContext(service + "ReportBuiltInAccounts", e -> unary(e, request -> {
      builtInReports.add(request);
      return "{\"digest\":\"stored\"}";
    }));
    server.createContext(service + "WatchAccounts", e -> stream(e, (request, out) -> {
      for (String list = accountLists.take(); !list.isEmpty(); list = accountLists.take()) {
        envelope(out, 0, list);
      }
      envelope(out, 2, "{}");
    }));
    server.createContext(service + "HoldNewAccounts", e -> stream(e, (request, out) -> {
      envelope(out, 0, heldList);
      try {
        while (true) {
          Thread.sleep(20); // Only a failed write shows that the client has disconnected.
          envelope(out, 0, "{}");
        }
      } catch (UncheckedIOException disconnected) {
        holdReleased.countDown();
      }
    }));
    server.createContext(service + "GetStatus", e -> {
      lastStatusRequest = BridgeClient.JSON.readTree(e.getRequestBody().readAllBytes());
      statusCalls.incrementAndGet();
      byte[] body = "{\"version\":\"v1\",\"agents\":3,\"accountsConnected\":2}".getBytes(StandardCharsets.UTF_8);
      e.sendResponseHeaders(200, body.length);
      e.getResponseBody().write(body);
      e.close();
    });
    server.createContext(service + "NoticeAccount", e -> unary(e, request -> {
      notices.add(request.path("name").asText() + (request.path("fresh").asBoolean() ? " fresh" : ""));
      return noticeResponse;
    }));
    server.createContext(service + "ReportAccounts", e -> unary(e, request -> {
      reports.add(request);
      return reportResponses.isEmpty() ? "{}" : reportResponses.remove();
    }));
    server.setExecutor(threads);
    server.start();
  }

  /** Adds a unary method. */
  public void handle(String method, Function<JsonNode, String> responder) {
    server.createContext("/fairlead.clouddriver.v1.ClouddriverService/" + method, e -> unary(e, responder));
  }

  private void unary(HttpExchange e, Function<JsonNode, String> responder) throws IOException {
    byte[] body = responder.apply(BridgeClient.JSON.readTree(e.getRequestBody().readAllBytes()))
        .getBytes(StandardCharsets.UTF_8);
    e.sendResponseHeaders(200, body.length);
    e.getResponseBody().write(body);
    e.close();
  }

  private void stream(HttpExchange e, Responder responder) throws IOException {
    byte[] body = e.getRequestBody().readAllBytes();
    secrets.add(e.getRequestHeaders().getFirst("Authorization"));
    JsonNode request = BridgeClient.JSON.readTree(body, 5, body.length - 5);
    requests.add(request);
    callers.add(e.getRemoteAddress());
    e.sendResponseHeaders(status, 0);
    e.getResponseBody().flush(); // The server of JDK 25 buffers the headers.
    if (status != 200) {
      e.getResponseBody().write(errorBody.getBytes(StandardCharsets.UTF_8));
    } else {
      try {
        responder.write(request, e.getResponseBody());
      } catch (IOException disconnected) {
        // The plugin disconnected.
      } catch (Exception other) {
        throw new IOException(other);
      }
    }
    e.close();
  }

  public static void envelope(OutputStream out, int flags, String message) {
    byte[] content = message.getBytes(StandardCharsets.UTF_8);
    try {
      out.write(ByteBuffer.allocate(5 + content.length).put((byte) flags).putInt(content.length).put(content).array());
      out.flush();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public static void frame(OutputStream out, String name, String text) {
    envelope(out, 0, "{\"" + name + "\":\"" + Base64.getEncoder()
        .encodeToString(text.getBytes(StandardCharsets.UTF_8)) + "\"}");
  }

  public static void exit(OutputStream out, String exit) {
    envelope(out, 0, "{\"exit\":" + exit + "}");
    envelope(out, 2, "{}");
  }

  /** Returns a response that consists of a Connect error. */
  public static Responder error(String code) {
    return (request, out) -> envelope(out, 2, "{\"error\":{\"code\":\"" + code + "\",\"message\":\"no\"}}");
  }

  /** Returns a complete account list with the given capture. */
  public static String listWithCapture(String capture, String... names) {
    return list(true, names).replaceFirst("\\{", "{\"capture\":" + capture + ",");
  }

  public static String list(boolean complete, String... names) {
    StringBuilder accounts = new StringBuilder();
    for (String name : names) {
      accounts.append(accounts.length() == 0 ? "" : ",")
          .append("{\"name\":\"" + name + "\",\"definition\":{\"name\":\"" + name
          + "\",\"kubectlExecutable\":\"agent://" + name + "\",\"future\":1},\"cachingAgents\":[\"" + name
          + "/Core\"],\"types\":[\"pod\"]}");
    }
    return "{\"revision\":\"r\"," + (complete ? "\"complete\":true," : "") + "\"accounts\":[" + accounts + "]}";
  }

  /** Returns a complete list of groups that do not own their names yet. */
  public static String tentativeList(String... names) {
    return list(true, names).replace("\"definition\"", "\"tentative\":true,\"group\":true,\"definition\"");
  }

  @Override
  public void close() {
    stop();
    threads.shutdownNow();
  }
}

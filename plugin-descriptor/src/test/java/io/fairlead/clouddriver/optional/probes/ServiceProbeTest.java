package io.fairlead.clouddriver.optional.probes;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import com.sun.net.httpserver.HttpServer;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.optional.probes.ServiceProbe.Answer;
import io.fairlead.clouddriver.optional.shared.SplitService;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;

class ServiceProbeTest {
  long nowNanos;
  final AtomicInteger status = new AtomicInteger();
  final ServiceProbe probe = new ServiceProbe(Runnable::run, () -> nowNanos);

  Map<String, ?> attempt() {
    nowNanos += Probe.MIN_INTERVAL.toNanos();
    probe.startIfDue();
    return probe.toMessage();
  }

  @Test
  void reportsOnlyBetweenStartupAndShutdown() {
    assertEquals(Map.of(), attempt());
    probe.enable(() -> {
      throw new IllegalStateException(new IOException("the cause"));
    });
    attempt();
    assertEquals(Map.of("answer", "PROBE_ANSWER_UNSPECIFIED", "unansweredAttempts", 2L, "error", "the cause"),
        attempt());

    probe.enable(() -> Answer.SUCCEEDED);
    assertEquals(Map.of("answer", "PROBE_ANSWER_SUCCEEDED", "unansweredAttempts", 0L, "error", ""), attempt());
    probe.disable();
    assertEquals(Map.of(), attempt());
  }

  @Test
  void webServerFailsOnlyWithAServerErrorOrWithoutAResponse() throws IOException {
    HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getByName("127.0.0.1"), 0), 0);
    server.createContext("/", exchange -> {
      exchange.sendResponseHeaders(status.get(), -1);
      exchange.close();
    });
    server.start();
    WebServerCheck check = new WebServerCheck("http://127.0.0.1:" + server.getAddress().getPort() + "/route", null);
    try {
      status.set(200);
      assertEquals(Answer.SUCCEEDED, check.call());
      status.set(401);
      assertEquals(Answer.REJECTED, check.call());
      status.set(500);
      assertEquals("HTTP 500 for /route", assertThrows(IOException.class, check::call).getMessage());
    } finally {
      server.stop(0);
    }
    assertThrows(ConnectException.class, check::call);
  }

  @Test
  void checksOnlyATaskRepositoryThatIsUsed() {
    TaskRepository broken = Proxies.wrap(TaskRepository.class, (method, arguments) -> {
      throw new IllegalStateException(method.getName());
    });
    assertEquals(Answer.UNUSED, new TaskRepositoryCheck(broken, () -> false, null).call());
    TaskRepositoryCheck check = new TaskRepositoryCheck(broken, () -> true, null);
    assertEquals("get", assertThrows(IllegalStateException.class, check::call).getMessage());
  }

  @Test
  void aServiceThatMayBeReadOnlyNeedsTasksAfterItsFirstOperation() {
    assertTrue(needsTasks(Map.of(), false));
    assertFalse(needsTasks(Map.of("spring.profiles.active", "ro"), true));
    assertFalse(needsTasks(Map.of("HOSTNAME", "spin-clouddriver-caching-1"), false));
    assertFalse(needsTasks(Map.of("sql.read-only", "true"), false));
    assertFalse(needsTasks(Map.of("caching.write-enabled", "false"), false));
    assertTrue(needsTasks(Map.of("caching.write-enabled", "false"), true));
    assertTrue(needsTasks(Map.of("caching.write-enabled", "false", "spring.profiles.active", "rw"), false));
    assertTrue(needsTasks(Map.of("caching.write-enabled", "false", "HOSTNAME", "spin-clouddriver-rw-1"), false));
  }

  static boolean needsTasks(Map<String, String> properties, boolean hasReceivedOperation) {
    StandardEnvironment environment = new StandardEnvironment();
    environment.getPropertySources().addFirst(new MapPropertySource("test", new HashMap<>(properties)));
    return SplitService.needsTasks(environment, hasReceivedOperation);
  }
}

package io.fairlead.clouddriver.core.base;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import com.netflix.spinnaker.credentials.Credentials;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.commands.AgentJobExecutor;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

class SelfCheckTest {
  final SelfCheck check = new SelfCheck();

  boolean run(Consumer<Credentials> listNamespaces) {
    Credentials account = Proxies.wrap(Credentials.class, (method, arguments) -> "temporary");
    return check.checkCommands(() -> account, listNamespaces);
  }

  JsonNode message() {
    return BridgeClient.JSON.valueToTree(check.toMessage());
  }

  @Test
  void passesWithoutABridgeIfTheCommandReachesTheExecutor() {
    AgentJobExecutor executor = new AgentJobExecutor(null, null, Duration.ZERO, Duration.ZERO);
    List<String> command = List.of((String) SelfCheck.ACCOUNT_DEFINITION.get("kubectlExecutable"), "get", "namespace");
    assertFalse(message().path("commandsVerified").asBoolean());
    assertTrue(run(account -> assertEquals(JobResult.Result.SUCCESS, executor.runJob(new JobRequest(command)).getResult())));
    assertTrue(message().path("commandsVerified").asBoolean());
    assertNull(check.error());
  }

  @Test
  void failsIfClouddriverListsNamespacesInAnotherWay() {
    assertFalse(run(account -> {}));
    assertFalse(run(account -> {
      throw new IllegalStateException("Cannot run program");
    }));
    assertTrue(message().path("error").asText().contains("does not pass Kubernetes commands to the plugin"));
    assertFalse(message().path("commandsVerified").asBoolean());
  }

  @Test
  void warnsIfTheCheckCannotRun() {
    assertTrue(run(Clouddriver::loadNamespaces));
    assertTrue(check.checkCommands(() -> null, account -> {}));
    assertEquals(2, message().path("warnings").size());
    assertTrue(check.warnings().get(0).contains("getCredentials"), check.warnings().get(0));
    assertFalse(message().path("commandsVerified").asBoolean());
    assertNull(check.error());
  }
}

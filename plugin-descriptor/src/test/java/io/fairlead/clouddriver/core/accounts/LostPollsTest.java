package io.fairlead.clouddriver.core.accounts;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class LostPollsTest {
  private static final long TIMEOUT = LostPolls.IDLE_TIMEOUT.toNanos();

  private final FakeScheduler scheduler = new FakeScheduler();
  private final LostPolls lostPolls = new LostPolls("prod/Running"::equals, "prod"::equals);

  /** Has the members that the SQL scheduler and the Redis scheduler share. */
  static final class FakeScheduler {
    final Map<String, Object> agents = new HashMap<>();
    final Map<String, Object> activeAgents = new HashMap<>();

    void agentCompleted(String name, long nextExecutionTime) {
      assertEquals(0, nextExecutionTime);
      activeAgents.remove(name);
    }
  }

  @Test
  void clearsOnlyRemovedKubernetesAgentsThatDoNotRun() {
    scheduler.activeAgents.putAll(Map.of("prod/Lost", 1, "prod/Running", 1, "prod/Starting", 1, "aws/Lost", 1));
    scheduler.agents.put("prod/Starting", "action");

    lostPolls.clear(scheduler, 0);
    assertEquals(Set.of("prod/Running", "prod/Starting", "aws/Lost"), scheduler.activeAgents.keySet());
  }

  @Test
  void clearsReplacedAgentThatStaysIdle() {
    scheduler.activeAgents.putAll(Map.of("prod/Lost", 1, "prod/Running", 1, "prod/Repeated", 1));
    scheduler.agents.putAll(scheduler.activeAgents);

    lostPolls.clear(scheduler, 0);
    lostPolls.clear(scheduler, TIMEOUT - 1);
    assertEquals(3, scheduler.activeAgents.size());

    scheduler.activeAgents.put("prod/Repeated", 2);
    lostPolls.clear(scheduler, TIMEOUT);
    assertEquals(Set.of("prod/Running", "prod/Repeated"), scheduler.activeAgents.keySet());
  }
}

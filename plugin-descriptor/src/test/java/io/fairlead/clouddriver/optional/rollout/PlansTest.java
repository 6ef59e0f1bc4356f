package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;

import com.netflix.spinnaker.clouddriver.data.task.InMemoryTaskRepository;
import io.fairlead.clouddriver.core.commands.CommandResult;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Phaser;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(value = 30, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class PlansTest {
  /** Plans a deploy that writes what it reads from each of three workloads. Returns the number of distinct commands. */
  private static int plan(PlanningPool pool, UnaryOperator<String> readMember, String... members) {
    Plans plans = new Plans("fleet", planned -> {
      OperationRun run = OperationRun.currentFor("fleet");
      for (String name : List.of("a", "b", "c")) {
        String live = run.handleCommand(List.of("get", name), new byte[0]).output;
        run.handleCommand(List.of("apply"), (name + live).getBytes(StandardCharsets.UTF_8));
      }
      return null;
    }, (member, arguments) -> new CommandResult(readMember.apply(member), "", true),
        new InMemoryTaskRepository().create("phase", "status"), List.of(), pool);
    plans.plan(List.of(members));
    Map<String, Object> request = new HashMap<>();
    plans.addTo(request);
    assertEquals(members.length, ((List<?>) request.get("plans")).size());
    return ((List<?>) request.get("commands")).size();
  }

  @Test
  void sendsAllReadsOfLaterMembersTogether() {
    Phaser allReads = new Phaser(6);
    assertEquals(9, plan(new PlanningPool(8, 1 << 20), member -> {
      if (!member.equals("first")) {
        allReads.arriveAndAwaitAdvance();
      }
      return member;
    }, "first", "second", "third"));
  }

  @Test
  void plansOnItsOwnThreadWhileAnotherOperationHasAllThreadsOrMemory() {
    for (PlanningPool pool : List.of(new PlanningPool(1, 1 << 30), new PlanningPool(64, 16 << 10))) {
      CompletableFuture<Void> disconnectedMember = new CompletableFuture<>();
      assertNotNull(pool.tryStart(1024, disconnectedMember::join));
      Set<Thread> threads = ConcurrentHashMap.newKeySet();
      assertEquals(3, plan(pool, member -> {
        threads.add(Thread.currentThread());
        return "x".repeat(100);
      }, "first", "second", "third"));
      assertEquals(Set.of(Thread.currentThread()), threads);
      disconnectedMember.complete(null);
    }
  }

  @Test
  void releasesTheMemoryOfFailedWork() {
    PlanningPool pool = new PlanningPool(64, 16 << 10);
    assertNull(pool.tryStart(2048, () -> "too large"));
    pool.tryStart(1024, () -> Integer.parseInt("x")).exceptionally(e -> 0).join();
    assertEquals("done", pool.tryStart(1024, () -> "done").join());
  }
}

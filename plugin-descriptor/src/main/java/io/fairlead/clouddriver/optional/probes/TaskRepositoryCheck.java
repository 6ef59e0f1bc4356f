package io.fairlead.clouddriver.optional.probes;

import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.queries.QueryScope;
import io.fairlead.clouddriver.optional.probes.ServiceProbe.Answer;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jooq.DSLContext;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Reads a task that does not exist, and sends writes that change nothing over the repository's own connections. A real
 * task would remain for days, because the repository cannot delete one.
 */
final class TaskRepositoryCheck implements Callable<Answer> {
  private static final String MISSING_ID = "fairlead-probe";
  private static final List<String> TABLES = List.of("tasks", "task_states", "task_results");

  private final TaskRepository repository;
  private final BooleanSupplier isUsed;
  private final Runnable write;

  /** warn is called if the check can only read. */
  TaskRepositoryCheck(TaskRepository repository, BooleanSupplier isUsed, Consumer<String> warn) {
    this.repository = repository;
    this.isUsed = isUsed;
    this.write = findWriteOrWarn(repository, warn);
  }

  @Override
  public Answer call() {
    if (!isUsed.getAsBoolean()) {
      return Answer.UNUSED;
    }
    return QueryScope.withDeadline(() -> {
      try {
        repository.get(MISSING_ID);
        write.run();
        return Answer.SUCCEEDED;
      } catch (RuntimeException e) {
        // Clouddriver's listeners drop the cause of some errors, such as that of a read-only database.
        throw Objects.requireNonNullElse(QueryScope.current().failure, e);
      }
    });
  }

  private static Runnable findWriteOrWarn(Object repository, Consumer<String> warn) {
    try {
      return findWrite(repository);
    } catch (ReflectiveOperationException | RuntimeException | LinkageError e) {
      warn.accept("the plugin cannot verify that Clouddriver's task repository is writable (" + e + ")");
      return () -> {};
    }
  }

  private static Runnable findWrite(Object repository) throws ReflectiveOperationException {
    switch (repository.getClass().getSimpleName()) {
      case "DualTaskRepository":
        return findWrite(Reflection.readField(repository, "primary"));
      case "SqlTaskRepository":
        return findSqlWrite(repository);
      case "RedisTaskRepository":
        return findRedisWrite(Reflection.readField(repository, "redisClientDelegate"));
      default:
        return () -> {}; // The tasks are in memory, or in the store of another plugin.
    }
  }

  private static Runnable findSqlWrite(Object repository) throws ReflectiveOperationException {
    DSLContext jooq = (DSLContext) Reflection.readField(repository, "jooq");
    Object pool = Reflection.readField(repository, "poolName");
    Class<?> selectorType = Class.forName(Clouddriver.POOL_SELECTOR, true, repository.getClass().getClassLoader());
    Object selector = selectorType.getField("INSTANCE").get(null);
    Method selectPool = selectorType.getMethod("set", String.class);
    return () -> {
      ReflectionUtils.invokeMethod(selectPool, selector, pool); // The selection ends with the attempt's thread.
      TABLES.forEach(table -> jooq.execute("INSERT INTO " + table + " SELECT * FROM " + table + " WHERE 1 = 0"));
    };
  }

  /** RPUSHX ignores a missing key. A Redis server that is read-only or out of memory rejects it nevertheless. */
  private static Runnable findRedisWrite(Object redis) throws ReflectiveOperationException {
    Method withClient = redis.getClass().getMethod("withCommandsClient", Function.class);
    Function<Object, Object> push = client -> ReflectionUtils.invokeMethod(
        ClassUtils.getMethod(client.getClass(), "rpushx", String.class, String[].class), client,
        "taskHistory:" + MISSING_ID, new String[] {""});
    return () -> ReflectionUtils.invokeMethod(withClient, redis, push);
  }
}

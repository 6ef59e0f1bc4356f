package io.fairlead.clouddriver.optional.sql;

import java.util.ArrayList;
import java.util.List;
import org.jooq.Configuration;
import org.jooq.DSLContext;
import org.jooq.ExecuteContext;
import org.jooq.ExecuteListenerProvider;
import org.jooq.SQLDialect;
import org.jooq.impl.DefaultExecuteListener;
import org.jooq.impl.DefaultExecuteListenerProvider;

/**
 * Sorts the history of Clouddriver's tasks on PostgreSQL.
 *
 * <p>Clouddriver reads a history without an order, and takes the last row as the task's status. MySQL returns the rows
 * in the order of an index, but PostgreSQL can return them in the order of its pages. A finished task then appears to
 * run forever, or Clouddriver marks a failed task as completed.
 */
public final class TaskOrder extends DefaultExecuteListener {
  private static final long serialVersionUID = 1L;
  private static final String UNSORTED = " from task_states where task_id ";
  /** Within one millisecond, a final state comes last. */
  private static final String SORTED =
      " from (select * from task_states order by created_at, state <> 'STARTED') task_states where task_id ";

  /** Adds the listener to a jOOQ DSLContext, if the context uses PostgreSQL. */
  public static void install(Object context) {
    Configuration configuration = ((DSLContext) context).configuration();
    if (configuration.dialect().family() != SQLDialect.POSTGRES) {
      return;
    }
    // This listener comes first, because Clouddriver's listeners append a comment that has text from users.
    List<ExecuteListenerProvider> providers = new ArrayList<>();
    providers.add(new DefaultExecuteListenerProvider(new TaskOrder()));
    providers.addAll(List.of(configuration.executeListenerProviders()));
    configuration.set(providers.toArray(new ExecuteListenerProvider[0]));
  }

  @Override
  public void renderEnd(ExecuteContext context) {
    String sql = context.sql();
    // Only the query that reads whole tasks is a union.
    if (sql != null && sql.contains(UNSORTED) && sql.contains(" union all ")) {
      context.sql(sql.replace(UNSORTED, SORTED));
    }
  }
}

package io.fairlead.clouddriver.core.queries;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.jooq.Configuration;
import org.jooq.DSLContext;
import org.jooq.ExecuteContext;
import org.jooq.ExecuteListenerProvider;
import org.jooq.SQLDialect;
import org.jooq.impl.DefaultExecuteListener;
import org.jooq.impl.DefaultExecuteListenerProvider;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Applies the current {@link QueryScope} to Clouddriver's queries. It leaves the queries outside a scope unchanged. */
public final class QueryListener extends DefaultExecuteListener {
  private static final long serialVersionUID = 1L;
  private static final Logger log = LoggerFactory.getLogger(QueryListener.class);
  /** Tables are created for their first row, so a missing table is an empty one. */
  private static final Set<String> MISSING_TABLE_STATES = Set.of("42S02", "42P01");
  private static final String CONNECTION_KEY = "fairlead.connectionWithTimeout";

  /** Adds the listener to a jOOQ DSLContext. */
  public static void install(Object context) {
    Configuration configuration = ((DSLContext) context).configuration();
    // This listener comes first, because Clouddriver's listeners replace the exception.
    List<ExecuteListenerProvider> providers = new ArrayList<>();
    providers.add(new DefaultExecuteListenerProvider(new QueryListener()));
    providers.addAll(List.of(configuration.executeListenerProviders()));
    configuration.set(providers.toArray(new ExecuteListenerProvider[0]));
  }

  @Override
  public void executeStart(ExecuteContext context) {
    QueryScope scope = QueryScope.current();
    if (scope == null || !scope.hasDeadline) {
      return;
    }
    try {
      Connection connection = context.connection().unwrap(Connection.class);
      if (!NetworkTimeout.setIfAbsent(connection)) {
        return;
      }
      context.data(CONNECTION_KEY, connection);
      if (context.configuration().dialect().family() == SQLDialect.POSTGRES) {
        context.statement().setQueryTimeout(NetworkTimeout.POSTGRES_TIMEOUT_SECONDS);
      }
    } catch (SQLException e) {
      log.debug("Fairlead: cannot set a network timeout", e); // The query reports a broken connection.
    }
  }

  /** Runs after the driver has received all rows, and before jOOQ releases the connection. */
  @Override
  public void executeEnd(ExecuteContext context) {
    finish(context, null);
  }

  @Override
  public void exception(ExecuteContext context) {
    SQLException cause = context.sqlException();
    boolean isTableMissing = cause != null && MISSING_TABLE_STATES.contains(String.valueOf(cause.getSQLState()));
    finish(context, isTableMissing ? null : context.exception());
  }

  private static void finish(ExecuteContext context, RuntimeException failure) {
    QueryScope scope = QueryScope.current();
    if (scope == null) {
      return;
    }
    scope.failure = failure;

    Connection connection = (Connection) context.data().remove(CONNECTION_KEY);
    if (connection == null) {
      return;
    }
    try {
      NetworkTimeout.clear(connection);
    } catch (SQLException e) {
      log.debug("Fairlead: cannot clear a network timeout", e); // The pool discards a broken connection.
    }
  }
}

package io.fairlead.clouddriver.core.queries;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLTimeoutException;
import java.util.HashSet;
import java.util.Set;
import org.jooq.ConnectionProvider;
import org.jooq.DSLContext;

/** The rules for the plugin's queries of the bridges' tables, on which Clouddriver must never depend. */
public final class BridgeTables {
  /** These queries are small, so a slow one is waiting for a lock, such as that of a migration. */
  public static final int QUERY_TIMEOUT_SECONDS = 3;
  private static final String SCHEMA_OR_ACCESS_STATE_CLASS = "42";
  /** The states of a canceled statement in PostgreSQL and in MariaDB. */
  private static final Set<String> CANCELED_STATES = Set.of("57014", "70100");
  /** An approval and a release also leave a row in fairlead_claim, but no account. */
  private static final String OWNED_NAMES_SQL = "SELECT c.name FROM fairlead_claim c WHERE c.is_group"
      + " OR EXISTS (SELECT 1 FROM fairlead_account a WHERE a.name = c.name AND NOT a.removing)";

  private BridgeTables() {}

  /** Reports whether a query reads a table of the bridges, and so needs {@link #QUERY_TIMEOUT_SECONDS}. */
  public static boolean areReadBy(String sql) {
    return sql.contains(" FROM fairlead_");
  }

  /** Reports whether a query failed because its tables do not exist, or Clouddriver's user may not read them. */
  public static boolean isInaccessible(SQLException e) {
    return String.valueOf(e.getSQLState()).startsWith(SCHEMA_OR_ACCESS_STATE_CLASS);
  }

  /** Reports whether a query failed because its timeout expired. */
  public static boolean isTimeout(SQLException e) {
    return e instanceof SQLTimeoutException || CANCELED_STATES.contains(String.valueOf(e.getSQLState()));
  }

  /**
   * Returns the names that agent accounts and groups own, using a jOOQ DSLContext. The result is empty if the tables
   * are inaccessible, as they are before the first bridge starts. Any other failure throws.
   */
  public static Set<String> readOwnedNames(Object context) {
    ConnectionProvider connections = ((DSLContext) context).configuration().connectionProvider();
    Connection connection = connections.acquire();
    try (PreparedStatement statement = connection.prepareStatement(OWNED_NAMES_SQL)) {
      statement.setQueryTimeout(QUERY_TIMEOUT_SECONDS);
      return readNames(statement);
    } catch (SQLException e) {
      if (isInaccessible(e)) {
        return Set.of();
      }
      throw new QueryScope.FailedReadException(e);
    } finally {
      connections.release(connection);
    }
  }

  private static Set<String> readNames(PreparedStatement statement) throws SQLException {
    Set<String> names = new HashSet<>();
    try (ResultSet rows = statement.executeQuery()) {
      while (rows.next()) {
        names.add(rows.getString(1));
      }
    }
    return names;
  }
}

package io.fairlead.clouddriver.core.queries;

import java.sql.Connection;
import java.sql.SQLException;

/** Limits how long the database may be silent. Unlike a query timeout, that also ends the wait on a dead connection. */
public final class NetworkTimeout {
  public static final int TIMEOUT_MILLIS = 30_000;
  /**
   * PostgreSQL keeps waiting for a lock after its client has disconnected. Unless the server gives up first, each
   * timeout leaves a connection behind, until the server has none left.
   */
  public static final int POSTGRES_TIMEOUT_SECONDS = 25;

  private NetworkTimeout() {}

  /** Sets the timeout, unless the user has configured one. Reports whether the caller must clear the timeout. */
  public static boolean setIfAbsent(Connection connection) throws SQLException {
    if (connection.getNetworkTimeout() != 0) {
      return false;
    }
    connection.setNetworkTimeout(Runnable::run, TIMEOUT_MILLIS);
    return true;
  }

  public static void clear(Connection connection) throws SQLException {
    connection.setNetworkTimeout(Runnable::run, 0);
  }
}

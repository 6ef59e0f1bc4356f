package io.fairlead.clouddriver.optional.reads;

import io.fairlead.clouddriver.core.queries.BridgeTables;
import io.fairlead.clouddriver.core.queries.NetworkTimeout;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;

/**
 * The queries of one request. It takes a connection for its first query, and keeps it until it is closed. The queries
 * share a transaction, so that a proxy cannot send them to different replicas.
 */
final class SqlSession implements AutoCloseable {
  /** MariaDB converts lists of 1,000 values to subqueries, which are slower. */
  static final int MAX_LIST_SIZE = 500;

  final CacheDatabase database;
  private Connection connection;
  private boolean ownsTransaction;
  private boolean ownsTimeout;

  SqlSession(CacheDatabase database) {
    this.database = database;
  }

  interface RowHandler {
    void handle(ResultSet row) throws SQLException;
  }

  static final class QueryException extends RuntimeException {
    final SQLException failure;

    QueryException(SQLException failure) {
      super(failure.getMessage(), failure);
      this.failure = failure;
    }
  }

  private Connection connect() throws SQLException {
    if (connection != null) {
      return connection;
    }
    connection = database.connections.acquire();
    ownsTimeout = NetworkTimeout.setIfAbsent(connection);
    ownsTransaction = connection.getAutoCommit();
    connection.setAutoCommit(false);
    if (database.isPostgres && ownsTimeout) {
      try (Statement statement = connection.createStatement()) {
        statement.execute("SET LOCAL lock_timeout = '" + NetworkTimeout.POSTGRES_TIMEOUT_SECONDS + "s'");
      }
    }
    return connection;
  }

  void query(String sql, List<String> arguments, RowHandler handler) {
    try (PreparedStatement statement = connect().prepareStatement(sql)) {
      if (BridgeTables.areReadBy(sql)) {
        statement.setQueryTimeout(BridgeTables.QUERY_TIMEOUT_SECONDS);
      }
      for (int i = 0; i < arguments.size(); i++) {
        statement.setString(i + 1, arguments.get(i));
      }
      try (ResultSet rows = statement.executeQuery()) {
        while (rows.next()) {
          handler.handle(rows);
        }
      }
    } catch (SQLException e) {
      throw new QueryException(e);
    }
  }

  List<String> queryStrings(String sql, String... arguments) {
    List<String> values = new ArrayList<>();
    query(sql, List.of(arguments), row -> values.add(row.getString(1)));
    return values;
  }

  /** Runs a query that ends with "IN" for batches of values. The arguments precede the values. */
  void queryIn(String sql, List<String> arguments, Collection<String> values, RowHandler handler) {
    List<String> sorted = new ArrayList<>(values);
    Collections.sort(sorted); // Each batch then reads adjacent pages.
    for (int start = 0; start < sorted.size(); start += MAX_LIST_SIZE) {
      List<String> batch = sorted.subList(start, Math.min(start + MAX_LIST_SIZE, sorted.size()));
      List<String> all = new ArrayList<>(arguments);
      all.addAll(batch);
      query(sql + " (?" + ",?".repeat(batch.size() - 1) + ")", all, handler);
    }
  }

  boolean hasTable(String type) {
    return database.hasTable(this, type);
  }

  @Override
  public void close() {
    release();
  }

  /** Returns the connection to the pool with its original settings. A later query takes another one. */
  void release() {
    Connection used = connection;
    connection = null;
    if (used == null) {
      return;
    }
    try {
      if (ownsTransaction) {
        used.rollback();
        used.setAutoCommit(true);
      }
      if (ownsTimeout) {
        NetworkTimeout.clear(used);
      }
    } catch (SQLException e) {
      throw new QueryException(e);
    } finally {
      database.connections.release(used);
    }
  }
}

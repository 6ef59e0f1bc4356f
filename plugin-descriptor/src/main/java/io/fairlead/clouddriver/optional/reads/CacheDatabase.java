package io.fairlead.clouddriver.optional.reads;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import org.jooq.ConnectionProvider;

/** The database of Clouddriver's SQL cache, reached through Clouddriver's own connection pool. */
final class CacheDatabase {
  private static final String MYSQL_MISSING_TABLE_STATE = "42S02";

  final ConnectionProvider connections;
  final boolean isPostgres;
  final TableCopy<Fence> fences;
  private final UnaryOperator<String> rowTables, linkTables;
  private final Set<String> typesWithTable = ConcurrentHashMap.newKeySet();

  /** rowTables and linkTables return Clouddriver's table name for a type. */
  CacheDatabase(ConnectionProvider connections, boolean isPostgres, UnaryOperator<String> rowTables,
      UnaryOperator<String> linkTables) {
    this.connections = connections;
    this.isPostgres = isPostgres;
    this.fences = Fence.copyTable(isPostgres);
    this.rowTables = rowTables;
    this.linkTables = linkTables;
  }

  String rowTable(String type) {
    return rowTables.apply(type);
  }

  String linkTable(String type) {
    return linkTables.apply(type);
  }

  /** Reports whether a type has a table. Tables are created for their first row, so only a yes is remembered. */
  boolean hasTable(SqlSession session, String type) {
    if (!typesWithTable.contains(type) && exists(session, rowTable(type))) {
      typesWithTable.add(type);
    }
    return typesWithTable.contains(type);
  }

  /** Forgets which tables exist, because a restore can drop them. */
  void forgetTables() {
    typesWithTable.clear();
  }

  private boolean exists(SqlSession session, String table) {
    if (isPostgres) { // PostgreSQL would log each failed query.
      return !session.queryStrings("SELECT 1 WHERE to_regclass(?) IS NOT NULL", table).isEmpty();
    }
    try {
      session.queryStrings("SELECT 1 FROM " + table + " LIMIT 0");
      return true;
    } catch (SqlSession.QueryException e) {
      if (MYSQL_MISSING_TABLE_STATE.equals(e.failure.getSQLState())) {
        return false;
      }
      throw e;
    }
  }
}

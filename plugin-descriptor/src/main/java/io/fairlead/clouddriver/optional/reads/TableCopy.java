package io.fairlead.clouddriver.optional.reads;

import java.math.BigDecimal;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Keeps a table that has one row for each account. Each read lets the database compute a checksum, and transfers the
 * rows only if that checksum differs from the copy's.
 */
final class TableCopy<T> {
  private final String checksumSql;
  private final String rowsSql;
  private final RowParser<T> parser;
  /** Requests may overwrite each other's value. An older value only causes another transfer. */
  private volatile Snapshot<T> latest = new Snapshot<>();

  /** rowChecksum is an integer expression whose sum changes with the rows. The first column must be the account. */
  TableCopy(String columns, String source, String rowChecksum, RowParser<T> parser) {
    this.checksumSql = "SELECT COALESCE(SUM(" + rowChecksum + "), 0) FROM " + source;
    this.rowsSql = "SELECT " + columns + ", " + rowChecksum + " AS row_checksum FROM " + source;
    this.parser = parser;
  }

  interface RowParser<T> {
    T parse(ResultSet row) throws SQLException;
  }

  private static final class Snapshot<T> {
    final Map<String, T> rows = new HashMap<>();
    long checksum;
  }

  /** Returns the current rows by account. The caller must not modify them. */
  Map<String, T> read(SqlSession session) {
    // The conversion keeps the low 64 bits, like the overflow of the sum below.
    long checksum = new BigDecimal(session.queryStrings(checksumSql).get(0)).longValue();
    Snapshot<T> kept = latest;
    if (kept.checksum == checksum) {
      return kept.rows;
    }

    // The table can change between the queries, so the copy gets the checksum of its own rows.
    Snapshot<T> current = new Snapshot<>();
    session.query(rowsSql, List.of(), row -> {
      current.rows.put(row.getString(1), parser.parse(row));
      current.checksum += row.getLong("row_checksum");
    });
    latest = current;
    return current.rows;
  }
}

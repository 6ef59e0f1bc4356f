package io.fairlead.clouddriver.core.queries;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.fairlead.clouddriver.optional.reads.FakeSqlCache;
import java.sql.SQLException;
import java.util.List;
import org.jooq.DSLContext;
import org.jooq.SQLDialect;
import org.jooq.exception.DataAccessException;
import org.jooq.impl.DSL;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class QueryScopeTest {
  static final String VALID = "SELECT 1", INVALID = "SELECT 1 / COUNT(*) FROM pod";

  FakeSqlCache sql;
  DSLContext jooq;

  @BeforeEach
  void start() throws SQLException {
    sql = new FakeSqlCache();
    sql.expectsFastReads = false;
    jooq = DSL.using(sql, SQLDialect.H2);
    QueryListener.install(jooq);
  }

  @AfterEach
  void stop() throws SQLException {
    sql.close();
  }

  /** Hides a failure, like Clouddriver's SqlCache. */
  int countRows(String query) {
    try {
      return jooq.fetch(query).size();
    } catch (DataAccessException e) {
      return 0;
    }
  }

  @Test
  void throwsInsteadOfReturningNothing() {
    assertThrows(QueryScope.FailedReadException.class, () -> QueryScope.checked(() -> countRows(INVALID)));
    assertEquals(0, countRows(INVALID));
  }

  @Test
  void acceptsASuccessfulRetryAndAMissingTable() {
    assertEquals(1, (int) QueryScope.checked(() -> countRows(INVALID) + countRows(VALID)));
    assertEquals(0, (int) QueryScope.checked(() -> countRows("SELECT 1 FROM job")));
  }

  @Test
  void setsATimeoutOnlyDuringItsQueries() {
    QueryScope.withDeadline(() -> countRows(INVALID) + countRows(VALID));
    countRows(VALID);
    assertEquals(List.of(0, 30_000, 0, 30_000, 0), sql.timeouts);
  }

  @Test
  void keepsAConfiguredTimeout() {
    sql.timeouts.set(0, 90_000);
    QueryScope.withDeadline(() -> countRows(VALID));
    assertEquals(List.of(90_000), sql.timeouts);
  }
}

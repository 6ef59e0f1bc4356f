package io.fairlead.clouddriver.optional.sql;

import static org.jooq.impl.DSL.field;
import static org.jooq.impl.DSL.table;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.jooq.DSLContext;
import org.jooq.Query;
import org.jooq.SQLDialect;
import org.jooq.impl.DSL;
import org.jooq.tools.jdbc.MockConnection;
import org.jooq.tools.jdbc.MockResult;
import org.junit.jupiter.api.Test;

class TaskOrderTest {
  private static Query readTask(DSLContext context) {
    return context.select(field("id")).from(table("tasks")).unionAll(
        context.select(field("task_id")).from(table("task_states")).where(field("task_id").eq("1")));
  }

  /** Returns the statement that a fake database receives for a query. */
  private static String execute(SQLDialect dialect, Function<DSLContext, Query> query) {
    List<String> statements = new ArrayList<>();
    DSLContext context = DSL.using(new MockConnection(call -> {
      statements.add(call.sql());
      return new MockResult[] {new MockResult(0, DSL.using(dialect).newResult(field("id")))};
    }), dialect);
    TaskOrder.install(context);
    query.apply(context).execute();
    assertEquals(1, statements.size());
    return statements.get(0);
  }

  @Test
  void sortsTheHistoryOnPostgres() {
    assertTrue(execute(SQLDialect.POSTGRES, TaskOrderTest::readTask).contains("task_states order by created_at"));
  }

  @Test
  void leavesMysqlUnchanged() {
    assertFalse(execute(SQLDialect.MYSQL, TaskOrderTest::readTask).contains("order by"));
  }

  @Test
  void leavesOtherStatementsUnchanged() {
    assertEquals("delete from task_states where task_id = ?", execute(SQLDialect.POSTGRES,
        context -> context.deleteFrom(table("task_states")).where(field("task_id").eq("1"))));
  }
}

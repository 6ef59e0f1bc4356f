package io.fairlead.clouddriver.optional.sql;

import org.jooq.DSLContext;
import org.jooq.Field;
import org.jooq.SQLDialect;
import org.jooq.impl.DSL;

/** Inspects the SQL that Clouddriver generates, which depends on both its dialect setting and its version of jOOQ. */
public final class SqlSyntax {
  private SqlSyntax() {}

  /** Reports whether a jOOQ DSLContext writes upserts with a row alias, which MariaDB rejects. It runs no statement. */
  public static boolean isMysqlOnly(Object context) {
    SQLDialect dialect = ((DSLContext) context).configuration().dialect();
    if (dialect.family() != SQLDialect.MYSQL) {
      return false;
    }
    Field<Integer> id = DSL.field("id", Integer.class);
    return DSL.using(dialect).insertInto(DSL.table("cache")).set(id, 1).onDuplicateKeyUpdate().set(id, 1).getSQL()
        .contains(") as ");
  }
}

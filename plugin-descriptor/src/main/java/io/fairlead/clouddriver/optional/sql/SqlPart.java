package io.fairlead.clouddriver.optional.sql;

import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.PartContext;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.client.StatusRequest;

/** Connects this package to Clouddriver's jOOQ contexts. */
public final class SqlPart implements Part {
  /** This is null until Clouddriver has created an SQL context. */
  private volatile Boolean mysqlOnlySyntax;

  public SqlPart(PartContext context) {
    // This part needs nothing from the core.
  }

  @Override
  public void extend(Object bean) {
    if (bean.getClass().getName().equals(Clouddriver.SQL_CONTEXT)) {
      TaskOrder.install(bean);
      recordSyntax(SqlSyntax.isMysqlOnly(bean));
    }
  }

  /** Records the syntax of an SQL context. Clouddriver has two contexts if the dialects of its pools differ. */
  void recordSyntax(boolean isMysqlOnly) {
    if (isMysqlOnly || mysqlOnlySyntax == null) {
      mysqlOnlySyntax = isMysqlOnly;
    }
  }

  @Override
  public void addToStatus(StatusRequest request) {
    if (mysqlOnlySyntax != null) {
      request.selfCheck.put("mysqlOnlySyntax", mysqlOnlySyntax);
    }
  }
}

package io.fairlead.clouddriver.optional.sql;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import io.fairlead.clouddriver.core.client.StatusRequest;
import org.junit.jupiter.api.Test;

class SqlPartTest {
  private final SqlPart part = new SqlPart(null);

  private Object reportedSyntax() {
    StatusRequest request = new StatusRequest();
    part.addToStatus(request);
    return request.selfCheck.get("mysqlOnlySyntax");
  }

  @Test
  void reportsMysqlOnlySyntaxIfAnySqlContextHasIt() {
    assertNull(reportedSyntax());
    part.recordSyntax(false);
    assertEquals(false, reportedSyntax());
    part.recordSyntax(true);
    part.recordSyntax(false);
    assertEquals(true, reportedSyntax());
  }
}

package io.fairlead.clouddriver.optional.reads;

import static org.junit.jupiter.api.Assertions.assertThrows;

import java.sql.SQLException;
import java.util.List;
import org.junit.jupiter.api.Test;

class TableCheckTest {
  @Test
  void failsForOneUnreadableTable() throws SQLException {
    try (FakeSqlCache sql = new FakeSqlCache()) {
      List<String> types = List.of("clusters", "pod");
      TableCheck.run(sql.database(), types);
      sql.execute("DROP TABLE pod_rel");
      assertThrows(RuntimeException.class, () -> TableCheck.run(sql.database(), types));
    }
  }
}

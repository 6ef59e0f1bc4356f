package io.fairlead.clouddriver.optional.reads;

import java.sql.ResultSet;
import java.sql.SQLException;

/** The fence of an account that a bridge has attached. */
final class Fence {
  final long epoch;
  /** Whether all writes of this epoch update revisions. */
  final boolean isTracked;

  /** Parses a row that starts with the columns account, epoch and tracked_epoch. */
  Fence(ResultSet row) throws SQLException {
    String epochText = row.getString(2);
    epoch = Long.parseUnsignedLong(epochText);
    isTracked = epochText.equals(row.getString(3));
  }

  /** Returns a copy of all fences. */
  static TableCopy<Fence> copyTable(boolean isPostgres) {
    // Each account has its own weight, so that an epoch that a restore has lowered cannot offset another one's attach.
    String weight = isPostgres ? "ABS(CAST(hashtext(account) AS bigint))" : "CRC32(account)";
    // The modulus keeps the product within 63 bits.
    String state = "2 * MOD(epoch, 100000000) + CASE WHEN tracked_epoch = epoch THEN 1 ELSE 2 END";
    String rowChecksum = "(" + weight + " + 1) * (" + state + ")";
    return new TableCopy<>("account, epoch, tracked_epoch", "fairlead_fence", rowChecksum, Fence::new);
  }
}

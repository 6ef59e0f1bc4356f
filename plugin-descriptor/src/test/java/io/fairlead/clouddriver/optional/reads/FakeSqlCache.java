package io.fairlead.clouddriver.optional.reads;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.lang.reflect.InvocationTargetException;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.SQLTimeoutException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.zip.CRC32;
import org.jooq.ConnectionProvider;

/** Clouddriver's tables in an in-memory database, behind a pool of one connection. */
public final class FakeSqlCache implements ConnectionProvider, AutoCloseable {
  final List<String> queries = new ArrayList<>();
  /** Runs before each query. */
  Consumer<String> onQuery = sql -> {};
  /** Each network timeout that the connection has had. H2 ignores that setting. */
  public final List<Integer> timeouts = new ArrayList<>(List.of(0));
  boolean areBridgeTablesLocked;
  public boolean expectsFastReads = true;
  private final Connection connection;
  private final Semaphore pool = new Semaphore(1);
  private long revision;

  public FakeSqlCache() throws SQLException {
    connection = DriverManager.getConnection("jdbc:h2:mem:");
    execute("CREATE ALIAS CRC32 FOR '" + Functions.class.getName() + ".crc32'");
    execute("CREATE TABLE fairlead_fence (account varchar, epoch bigint, tracked_epoch bigint)");
    execute("CREATE TABLE fairlead_cache_revision (slot int, account varchar, revision bigint)");
    for (String type : List.of("clusters", "pod")) {
      createTables(type);
    }
  }

  /** The functions of MySQL that H2 lacks. */
  public static final class Functions {
    private Functions() {}

    public static long crc32(String text) {
      CRC32 checksum = new CRC32();
      checksum.update(text.getBytes(StandardCharsets.UTF_8));
      return checksum.getValue();
    }
  }

  void createTables(String type) {
    execute("CREATE TABLE " + type + " (id varchar, application varchar, body varchar, body_hash varchar)");
    execute("CREATE TABLE " + type + "_rel (id varchar, rel_type varchar, rel_id varchar)");
  }

  CacheDatabase database() {
    return new CacheDatabase(this, false, type -> type, type -> type + "_rel");
  }

  void execute(String sql, Object... arguments) {
    try (PreparedStatement statement = connection.prepareStatement(sql)) {
      for (int i = 0; i < arguments.length; i++) {
        statement.setObject(i + 1, arguments[i]);
      }
      statement.executeUpdate();
      connection.commit();
    } catch (SQLException e) {
      throw new IllegalStateException(e);
    }
  }

  void putRow(String id, String indexValue, String state) {
    String body = BridgeClient.JSON
        .valueToTree(Map.of("id", id, "attributes", Map.of("state", state), "relationships", Map.of())).toString();
    execute("MERGE INTO " + id.split(":")[2] + " KEY (id) VALUES (?, ?, ?, ?)", id, indexValue, body, sha256(body));
  }

  private static String sha256(String body) {
    try {
      byte[] digest = MessageDigest.getInstance("SHA-256").digest(body.getBytes(StandardCharsets.UTF_8));
      return String.format("%064x", new BigInteger(1, digest));
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
  }

  /** Returns the number of IDs in the recorded queries that start with a prefix. */
  long countIds(String prefix) {
    return queries.stream().filter(query -> query.startsWith(prefix)).flatMapToInt(String::chars)
        .filter(character -> character == '?').count();
  }

  void updateRevision(String account, int slot) {
    execute("MERGE INTO fairlead_cache_revision KEY (slot, account) VALUES (?, ?, ?)", slot, account, ++revision);
  }

  @Override
  public Connection acquire() {
    assertTrue(pool.tryAcquire(), "a request holds two connections, or has leaked one");
    return wrapConnection();
  }

  /** Replaces the connection that a stalled request holds, as a larger pool would. */
  void abandonConnection() {
    timeouts.add(timeouts.get(0));
    pool.release();
  }

  private int currentTimeout() {
    return timeouts.get(timeouts.size() - 1);
  }

  private Connection wrapConnection() {
    return Proxies.wrap(Connection.class, (method, arguments) -> {
      switch (method.getName()) {
        case "unwrap":
          return wrapConnection();
        case "getNetworkTimeout":
          return currentTimeout();
        case "setNetworkTimeout":
          timeouts.add((Integer) arguments[1]);
          return null;
        default:
      }
      if (expectsFastReads && method.getName().equals("prepareStatement")) {
        assertTrue(currentTimeout() > 0, "a query has no timeout");
        assertFalse((Boolean) Reflection.call(connection, "getAutoCommit"), "a query runs outside a transaction");
        queries.add((String) arguments[0]);
        onQuery.accept((String) arguments[0]);
        if (areBridgeTablesLocked && ((String) arguments[0]).contains("fairlead_")) {
          return waitForLock((PreparedStatement) method.invoke(connection, arguments));
        }
      }
      return method.invoke(connection, arguments);
    });
  }

  private static PreparedStatement waitForLock(PreparedStatement statement) {
    return Proxies.wrap(PreparedStatement.class, (method, arguments) -> {
      if (method.getName().equals("executeQuery")) {
        int timeout = (Integer) PreparedStatement.class.getMethod("getQueryTimeout").invoke(statement);
        assertTrue(timeout > 0, "a query waits for the bridge's tables without a timeout");
        throw new InvocationTargetException(new SQLTimeoutException("the statement was canceled"));
      }
      return method.invoke(statement, arguments);
    });
  }

  @Override
  public void release(Connection released) {
    assertTrue(currentTimeout() == timeouts.get(0), "a connection returns to the pool with another timeout");
    pool.release();
  }

  @Override
  public void close() throws SQLException {
    connection.close();
  }
}

package io.fairlead.clouddriver.core.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsExchange;
import com.sun.net.httpserver.HttpsParameters;
import com.sun.net.httpserver.HttpsServer;
import io.fairlead.clouddriver.core.base.Settings;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.net.http.HttpTimeoutException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.Key;
import java.security.KeyStore;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CertificatesTest {
  @TempDir Path dir;

  /** A key and its self-signed certificate. */
  static final class TestCertificate {
    final X509Certificate certificate;
    final Key key;

    TestCertificate(Path dir, String name, String algorithm, String size, String address) throws Exception {
      Path store = dir.resolve(name + ".p12");
      Process keytool = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "keytool").toString(),
          "-J-XX:+UseSerialGC", "-J-Dkeystore.pkcs12.keyPbeIterationCount=1",
          "-J-Dkeystore.pkcs12.certPbeIterationCount=1", "-J-Dkeystore.pkcs12.macIterationCount=1",
          "-genkeypair", "-alias", "x", "-keyalg", algorithm, "-keysize", size,
          "-dname", "CN=" + name, "-ext", "san=ip:" + address, "-validity", "1", "-keystore", store.toString(),
          "-storetype", "PKCS12", "-storepass", "changeit")
          .redirectErrorStream(true).start();
      String output = new String(keytool.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
      assertEquals(0, keytool.waitFor(), output);
      KeyStore keys = KeyStore.getInstance("PKCS12");
      try (InputStream in = Files.newInputStream(store)) {
        keys.load(in, "changeit".toCharArray());
      }
      certificate = (X509Certificate) keys.getCertificate("x");
      key = keys.getKey("x", "changeit".toCharArray());
    }

    byte[] certificatePem() throws Exception {
      return pem("CERTIFICATE", certificate.getEncoded());
    }

    byte[] pkcs8KeyPem() {
      return pem("PRIVATE KEY", key.getEncoded());
    }

    /** Returns the PKCS #1 or SEC 1 key that the PKCS #8 encoding contains. */
    byte[] traditionalKeyPem() {
      ByteBuffer in = ByteBuffer.wrap(key.getEncoded());
      readDerLength(in);
      skipDerValue(in);
      skipDerValue(in);
      byte[] inner = new byte[readDerLength(in)];
      in.get(inner);
      return pem(key.getAlgorithm() + " PRIVATE KEY", inner);
    }

    private static int readDerLength(ByteBuffer in) {
      in.get();
      int n = in.get() & 0xff;
      if (n == 0x81) {
        return in.get() & 0xff;
      }
      return n == 0x82 ? in.getShort() & 0xffff : n;
    }

    private static void skipDerValue(ByteBuffer in) {
      int n = readDerLength(in);
      in.position(in.position() + n);
    }
  }

  static byte[] pem(String kind, byte[] der) {
    return ("-----BEGIN " + kind + "-----\n" + Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(der)
        + "\n-----END " + kind + "-----\n").getBytes(StandardCharsets.US_ASCII);
  }

  @Test
  void parsesAllSupportedKeyFormats() throws Exception {
    for (TestCertificate p : List.of(new TestCertificate(dir, "rsa", "RSA", "2048", "127.0.0.1"),
        new TestCertificate(dir, "ec", "EC", "256", "127.0.0.1"),
        new TestCertificate(dir, "ec384", "EC", "384", "127.0.0.1"),
        new TestCertificate(dir, "rsa4096", "RSA", "4096", "127.0.0.1"))) {
      Certificates.createSslContext(p.certificatePem(), p.pkcs8KeyPem(), p.certificatePem());
      Certificates.createSslContext(p.certificatePem(), p.traditionalKeyPem(), p.certificatePem());
    }
  }

  @Test
  void rejectsInvalidFilesWithoutLeakingContent() throws Exception {
    TestCertificate one = new TestCertificate(dir, "one", "EC", "256", "127.0.0.1");
    TestCertificate two = new TestCertificate(dir, "two", "EC", "256", "127.0.0.1");
    byte[] garbage = "nonsense".getBytes(StandardCharsets.US_ASCII);
    assertRejected("certificateFile: invalid PEM certificates", garbage, one.pkcs8KeyPem(), one.certificatePem());
    assertRejected("certificateFile: no PEM certificate", new byte[0], one.pkcs8KeyPem(), one.certificatePem());
    assertRejected("caFile: no", one.certificatePem(), one.pkcs8KeyPem(), new byte[0]);
    assertRejected("keyFile: no PEM private key", one.certificatePem(), garbage, one.certificatePem());
    assertRejected("keyFile: the private key does not match certificateFile", one.certificatePem(), two.pkcs8KeyPem(),
        one.certificatePem());
    assertRejected("keyFile: the private key is corrupt", one.certificatePem(),
        pem("PRIVATE KEY", "hunter2".getBytes(StandardCharsets.US_ASCII)), one.certificatePem());
    assertRejected("keyFile: the private key is corrupt", one.certificatePem(),
        pem("EC PRIVATE KEY", "hunter2".getBytes(StandardCharsets.US_ASCII)), one.certificatePem());
    assertRejected("keyFile: the key is encrypted", one.certificatePem(),
        pem("ENCRYPTED PRIVATE KEY", "hunter2".getBytes(StandardCharsets.US_ASCII)), one.certificatePem());
  }

  private static void assertRejected(String want, byte[] certificate, byte[] key, byte[] cas) {
    GeneralSecurityException e = assertThrows(GeneralSecurityException.class,
        () -> Certificates.createSslContext(certificate, key, cas));
    assertTrue(e.getMessage().contains(want), e.getMessage());
    assertFalse(e.getMessage().contains("hunter2"), e.getMessage());
  }

  @Test
  void usesCurrentCertificateFiles() throws Exception {
    TestCertificate server = new TestCertificate(dir, "server", "EC", "256", "127.0.0.1");
    TestCertificate first = new TestCertificate(dir, "first", "EC", "256", "127.0.0.1");
    TestCertificate second = new TestCertificate(dir, "second", "RSA", "2048", "127.0.0.1");
    TestCertificate otherHost = new TestCertificate(dir, "elsewhere", "EC", "256", "127.0.0.2");
    byte[] clients = (new String(first.certificatePem(), StandardCharsets.US_ASCII)
        + new String(second.certificatePem(), StandardCharsets.US_ASCII)).getBytes(StandardCharsets.US_ASCII);
    try (TlsBridge bridge =
        new TlsBridge(Certificates.createSslContext(server.certificatePem(), server.pkcs8KeyPem(),
        clients)); TlsBridge other = new TlsBridge(Certificates.createSslContext(otherHost.certificatePem(),
        otherHost.pkcs8KeyPem(), clients))) {
      // The Secret's volume has not been populated yet.
      BridgeClient plugin = new BridgeClient(settings(bridge));
      assertNotStarted("cannot read the certificates for the bridge at " + bridge.address(), plugin);
      writeFiles(first.certificatePem(), first.pkcs8KeyPem(), server.certificatePem());
      assertEquals("first", callerName(plugin));
      // Rotate the certificate. A partial or invalid update leaves the previous certificate in use.
      Files.write(dir.resolve("tls.crt"), second.certificatePem());
      awaitCaller("first", plugin, 3);
      Files.write(dir.resolve("tls.key"), second.traditionalKeyPem());
      awaitCaller("second", plugin, 1);
      Files.delete(dir.resolve("tls.key"));
      awaitCaller("second", plugin, 3);
      Files.write(dir.resolve("tls.key"), second.traditionalKeyPem());

      // Reject an untrusted bridge, and a bridge whose address does not match its certificate.
      writeFiles(first.certificatePem(), first.pkcs8KeyPem(), first.certificatePem());
      assertNotStarted("TLS handshake with the bridge", new BridgeClient(settings(bridge)));
      writeFiles(first.certificatePem(), first.pkcs8KeyPem(), otherHost.certificatePem());
      assertNotStarted("the host name is listed in plugin.tls.names", new BridgeClient(settings(other)));
    }
  }

  @Test
  void discardsConnectionsAfterReadTimeout() throws Exception {
    TestCertificate shared = new TestCertificate(dir, "both", "EC", "256", "127.0.0.1");
    writeFiles(shared.certificatePem(), shared.pkcs8KeyPem(), shared.certificatePem());
    try (TlsBridge bridge = new TlsBridge(Certificates.createSslContext(shared.certificatePem(), shared.pkcs8KeyPem(),
        shared.certificatePem()))) {
      BridgeClient plugin = new BridgeClient(settings(bridge));
      try (BridgeClient.Stream idle = plugin.stream("WatchAccounts", Map.of(), Duration.ofSeconds(20))) {
        callerName(plugin);
        InetSocketAddress reused = bridge.caller;
        callerName(plugin);
        assertEquals(reused, bridge.caller);
        idle.setReadTimeout(Duration.ofMillis(1));
        assertThrows(HttpTimeoutException.class, idle::next);
        callerName(plugin);
        assertNotEquals(reused, bridge.caller);
      }
    }
  }

  private Settings settings(TlsBridge bridge) {
    return new Settings(bridge.address() + "/", dir.resolve("no-secret"), new Path[] {dir.resolve("tls.crt"),
        dir.resolve("tls.key"), dir.resolve("ca.crt")}, dir, Duration.ofSeconds(1), Duration.ofSeconds(1));
  }

  private void writeFiles(byte[] certificate, byte[] key, byte[] cas) throws Exception {
    Files.write(dir.resolve("tls.crt"), certificate);
    Files.write(dir.resolve("tls.key"), key);
    Files.write(dir.resolve("ca.crt"), cas);
  }

  private static String callerName(BridgeClient plugin) throws Exception {
    return plugin.call("GetStatus", Map.of(), Duration.ofSeconds(20)).path("version").asText();
  }

  /** Calls until the bridge has seen the name the given number of times in a row. Files are checked once a second. */
  private static void awaitCaller(String want, BridgeClient plugin, int times) throws Exception {
    int seen = 0;
    for (int i = 0; i < 200 && seen < times; i++) {
      seen = callerName(plugin).equals(want) ? seen + 1 : 0;
      if (seen < times) {
        Thread.sleep(times == 1 ? 50 : 600);
      }
    }
    assertEquals(times, seen, "calls in a row by " + want);
  }

  private static void assertNotStarted(String want, BridgeClient plugin) {
    BridgeClient.NotStartedException e = assertThrows(BridgeClient.NotStartedException.class, () -> callerName(plugin));
    assertTrue(e.getMessage().contains(want), e.getMessage());
  }

  /**
   * A TLS server that returns the client certificate's name and sends no messages on WatchAccounts. It uses
   * FakeBridge's protocol and the JDK's certificate handling.
   */
  private static final class TlsBridge implements AutoCloseable {
    private final HttpsServer server = HttpsServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    private final ExecutorService threads = Executors.newCachedThreadPool();
    volatile InetSocketAddress caller;

    TlsBridge(SSLContext context) throws Exception {
      server.setHttpsConfigurator(new HttpsConfigurator(context) {
        @Override
        public void configure(HttpsParameters p) {
          SSLParameters parameters = context.getDefaultSSLParameters();
          parameters.setNeedClientAuth(true);
          p.setSSLParameters(parameters);
        }
      });
      server.createContext("/", e -> {
        e.getRequestBody().readAllBytes();
        if (e.getRequestURI().getPath().endsWith("/WatchAccounts")) {
          e.sendResponseHeaders(200, 0);
          e.getResponseBody().flush(); // The server of JDK 25 buffers the headers.
          return;
        }
        caller = e.getRemoteAddress();
        String name = ((HttpsExchange) e).getSSLSession().getPeerPrincipal().getName().replaceAll("CN=", "");
        boolean secret = e.getRequestHeaders().containsKey("Authorization");
        byte[] body = ("{\"version\":\"" + name + (secret ? " with a secret" : "") + "\"}")
            .getBytes(StandardCharsets.UTF_8);
        e.sendResponseHeaders(200, body.length);
        e.getResponseBody().write(body);
        e.close();
      });
      server.setExecutor(threads);
      server.start();
    }

    String address() {
      return "https://127.0.0.1:" + server.getAddress().getPort();
    }

    @Override
    public void close() {
      server.stop(0);
      threads.shutdownNow();
    }
  }
}

package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.ConnectException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpTimeoutException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import javax.net.ssl.SSLHandshakeException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Calls the bridge: {@code fairlead.clouddriver.v1.ClouddriverService} by the Connect protocol, in JSON. */
final class Bridge {
  /** The bridge could not take a call: nothing was begun. */
  static class NotTaken extends IOException {
    NotTaken(String message, Throwable cause) {
      super(message, cause);
    }
  }

  /** The bridge rejected the request itself, so a retry does not help. */
  static final class Rejected extends NotTaken {
    /** The bridge is at one of its limits, which a small request may pass later. */
    final boolean exhausted;

    Rejected(String message, boolean exhausted) {
      super(message, null);
      this.exhausted = exhausted;
    }
  }

  private static final String SERVICE = "/fairlead.clouddriver.v1.ClouddriverService/";
  private static final int COMPRESSED = 1, END = 2; // flags of an envelope
  private static final int MAXIMUM_ENVELOPE = 256 << 20; // a list of 100,000 accounts

  /** How long a stream may be silent: the bridge sends something at least every 10 s. */
  static final Duration SILENCE = Duration.ofSeconds(30);
  /** How long the end of an answer may take once all of it is there. */
  private static final Duration END_PATIENCE = Duration.ofSeconds(1);

  /** How often the certificates' files are looked at, at most. */
  private static final Duration LOOK_EVERY = Duration.ofSeconds(1);
  private static final Logger log = LoggerFactory.getLogger(Bridge.class);
  // Tells the bridge which version calls, "null" outside the jar.
  private static final String AGENT = "fairlead-plugin/" + Bridge.class.getPackage().getImplementationVersion();

  static final ObjectMapper JSON = new ObjectMapper();

  private final Settings settings;
  private final boolean https;
  private HttpClient http;
  // with https: what http was made of, and when the files were looked at last
  private byte[][] files;
  private long looked;
  private String said = "";

  Bridge(Settings settings) {
    this.settings = settings;
    this.https = settings.bridge.startsWith("https:");
    // A proxy that the JVM has for the internet does not know this pod.
    this.http = https ? null : client().proxy(HttpClient.Builder.NO_PROXY).build();
  }

  // HTTP/1.1: with the default, each connection would begin with an attempt to upgrade.
  private static HttpClient.Builder client() {
    return HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).connectTimeout(Duration.ofSeconds(5));
  }

  /** The client, with the certificates that the files hold now. Content that makes no sense leaves the former in use. */
  private synchronized HttpClient http() throws NotTaken {
    long now = System.nanoTime();
    if (!https || http != null && now - looked < LOOK_EVERY.toNanos()) {
      return http;
    }
    looked = now;
    try {
      byte[][] present = Certificates.read(settings.certificateFile, settings.keyFile, settings.caFile);
      if (http == null || !Arrays.deepEquals(present, files)) {
        HttpClient next = client().sslContext(Certificates.context(present[0], present[1], present[2])).build();
        if (files != null) {
          log.info("Fairlead: loaded new certificates for the bridge at {}", settings.bridge);
        }
        http = next;
        files = present;
      }
      said = "";
      return http;
    } catch (IOException | GeneralSecurityException e) {
      String problem = "cannot read the certificates for the bridge at " + settings.bridge + ": " + (e instanceof GeneralSecurityException ? e.getMessage() : e)
          + "; run \"fairlead plugin certificate\" to create certificateFile (" + settings.certificateFile + "), keyFile (" + settings.keyFile + ") and caFile (" + settings.caFile + ")";
      if (http == null) {
        throw new NotTaken(problem, e);
      }
      if (!problem.equals(said)) {
        log.warn("Fairlead: {}; continuing to use the previous certificates", problem);
        said = problem;
      }
      return http;
    }
  }

  /**
   * After a silence, gives up the connections that wait for their next call: they may be as dead, and each would cost a call as much time. A bridge in this
   * pod cannot go without closing them.
   */
  private synchronized void renew(HttpClient silent) {
    if (https && silent == http) {
      files = null;
      looked -= LOOK_EVERY.toNanos();
    }
  }

  String address() {
    return settings.bridge;
  }

  /** A unary call. */
  JsonNode call(String method, Map<String, ?> message, Duration timeout) throws IOException {
    return call(method, Map.of(), message, timeout);
  }

  /** A unary call with additional request headers. */
  JsonNode call(String method, Map<String, String> headers, Map<String, ?> message, Duration timeout) throws IOException {
    try (Body body = send(method, "application/json", headers, JSON.writeValueAsBytes(message), timeout, timeout)) {
      return JSON.readTree(body.readAllBytes());
    }
  }

  /** A call that is answered by a stream. patience is how long to wait for the answer's begin, and for each of its parts. */
  Stream stream(String method, Map<String, ?> message, Duration patience) throws IOException {
    byte[] content = JSON.writeValueAsBytes(message);
    byte[] envelope = ByteBuffer.allocate(5 + content.length).put((byte) 0).putInt(content.length).put(content).array();
    return new Stream(send(method, "application/connect+json", Map.of(), envelope, patience, patience));
  }

  private Body send(String method, String type, Map<String, String> headers, byte[] content, Duration timeout, Duration patience)
      throws IOException {
    HttpClient client = http();
    HttpResponse<Body> response;
    try {
      HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(settings.bridge + SERVICE + method))
          .timeout(timeout)
          .header("Content-Type", type)
          .header("User-Agent", AGENT)
          .header("Connect-Protocol-Version", "1")
          .POST(HttpRequest.BodyPublishers.ofByteArray(content));
      headers.forEach(request::header);
      if (!https) {
        request.header("Authorization", "Bearer " + secret());
      }
      response = client.send(request.build(), info -> new Body(patience, () -> renew(client)));
    } catch (SSLHandshakeException e) {
      throw new NotTaken("TLS handshake with the bridge at " + settings.bridge + " failed: " + reason(e)
          + " (check that the bridge certificate is signed by a CA in " + settings.caFile + " and that the host name is listed in plugin.tls.names)", e);
    } catch (ConnectException | HttpConnectTimeoutException e) {
      throw new NotTaken("the bridge at " + settings.bridge + " is unreachable (check that its container is running)", e);
    } catch (HttpTimeoutException e) {
      renew(client);
      throw new IOException("the bridge at " + settings.bridge + " did not respond within " + timeout.toSeconds() + "s", e);
    } catch (IllegalArgumentException e) {
      throw new NotTaken("setting " + Settings.PREFIX + "bridge \"" + settings.bridge + "\" is not a valid URL: " + e.getMessage(), e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    }
    if (response.statusCode() != 200) {
      try (Body body = response.body()) {
        String said = new String(body.readNBytes(4096), StandardCharsets.UTF_8).trim();
        String message = "the bridge at " + settings.bridge + " rejected the request: " + said + " (HTTP " + response.statusCode() + ")";
        throw response.statusCode() < 500 ? new Rejected(message, response.statusCode() == 429) : new NotTaken(message, null);
      }
    }
    return response.body();
  }

  /** What lies at the bottom says most. */
  private static String reason(Throwable e) {
    Throwable deepest = e;
    while (deepest.getCause() != null) {
      deepest = deepest.getCause();
    }
    return deepest.getMessage() == null ? deepest.toString() : deepest.getMessage();
  }

  /** Read for each call, since the bridge may make a new one. */
  private String secret() throws NotTaken {
    try {
      return Files.readString(settings.secretFile).trim();
    } catch (IOException e) {
      throw new NotTaken("cannot read the shared secret from " + settings.secretFile + " "
          + "(the bridge creates it at startup; both containers must mount it, and run as the same user or share the pod's fsGroup): " + e, e);
    }
  }

  /** The messages of an answer. */
  static final class Stream implements AutoCloseable {
    private final Body body;
    private final DataInputStream in;

    Stream(Body body) {
      this.body = body;
      this.in = new DataInputStream(body);
    }

    void patience(Duration d) {
      body.patience(d);
    }

    /** The next message; null at the end. An answer that ends in an error throws {@link NotTaken}. */
    JsonNode next() throws IOException {
      int flags;
      byte[] content;
      try {
        flags = in.readUnsignedByte();
        int length = in.readInt();
        if (length < 0 || length > MAXIMUM_ENVELOPE || (flags & COMPRESSED) != 0) {
          throw new IOException("the response is not from a Fairlead bridge: envelope of " + length + " bytes with flags " + flags);
        }
        content = in.readNBytes(length);
        if (content.length < length) {
          throw new EOFException();
        }
      } catch (EOFException e) {
        throw new IOException("the response from the bridge was truncated", e);
      }
      JsonNode message = JSON.readTree(content);
      if ((flags & END) == 0) {
        return message;
      }
      JsonNode error = message.path("error");
      if (error.isMissingNode() || error.isNull()) {
        return null;
      }
      String code = error.path("code").asText();
      String text = "the bridge rejected the request: " + error.path("message").asText() + " (" + code + ")";
      throw "unavailable".equals(code) ? new NotTaken(text, null) : new Rejected(text, "resource_exhausted".equals(code));
    }

    /** Reads the rest of an answer whose last message was read: only then can the connection serve another call. */
    void finish() {
      body.patience(END_PATIENCE);
      try {
        body.readAllBytes();
      } catch (IOException e) {
        // the connection is lost, the answer is not
      }
    }

    @Override
    public void close() {
      body.close();
    }
  }
}

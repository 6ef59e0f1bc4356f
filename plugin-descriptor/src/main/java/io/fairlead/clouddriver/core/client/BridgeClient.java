package io.fairlead.clouddriver.core.client;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.fairlead.clouddriver.core.base.Json;
import io.fairlead.clouddriver.core.base.Settings;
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

/** A client for {@code fairlead.clouddriver.v1.ClouddriverService}. It uses the Connect protocol with JSON. */
public final class BridgeClient {
  /** The bridge did not accept the call, so nothing was started. */
  public static class NotStartedException extends IOException {
    /** The status code of the response if it was an HTTP error, or 0. */
    int httpStatus;

    public NotStartedException(String message, Throwable cause) {
      super(message, cause);
    }
  }

  /** The bridge rejected the request itself, so a retry does not help. */
  public static final class RejectedException extends NotStartedException {
    /** The bridge is at one of its limits, so a small request may succeed later. */
    public final boolean exhausted;

    RejectedException(String message, boolean exhausted) {
      super(message, null);
      this.exhausted = exhausted;
    }
  }

  private static final String SERVICE = "/fairlead.clouddriver.v1.ClouddriverService/";
  /** The stream that shows whether the bridge responds. */
  public static final String WATCH_ACCOUNTS = "WatchAccounts";
  private static final int FLAG_COMPRESSED = 1, FLAG_END_STREAM = 2; // Connect envelope flags.
  private static final int MAX_ENVELOPE_BYTES = 256 << 20; // Fits a list of 100,000 accounts.

  /** How long a stream may be idle. The bridge sends a frame at least every 10 s. */
  public static final Duration IDLE_TIMEOUT = Duration.ofSeconds(30);
  /** How long to wait for the end of a response after its last message. */
  private static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(1);

  /** The minimum interval between checks of the certificate files. */
  private static final Duration CERTIFICATE_CHECK_INTERVAL = Duration.ofSeconds(1);
  private static final Logger log = LoggerFactory.getLogger(BridgeClient.class);
  // Reports the plugin version to the bridge. The version is "null" outside the jar.
  private static final String USER_AGENT = "fairlead-plugin/"
      + BridgeClient.class.getPackage().getImplementationVersion();

  public static final ObjectMapper JSON = Json.newMapper();

  private final Settings settings;
  private final boolean https;
  private volatile HttpClient http;
  private volatile boolean isHung;
  // For HTTPS: the file contents that the client was built from, and when the files were last checked.
  private byte[][] loadedPem;
  private long lastCheckedAt;
  private String lastProblem = "";

  public BridgeClient(Settings settings) {
    this.settings = settings;
    this.https = settings.bridge.startsWith("https:");
    // Bypass the JVM's proxy, which cannot reach this pod's loopback address.
    this.http = https ? null : newClientBuilder().proxy(HttpClient.Builder.NO_PROXY).build();
  }

  // Forces HTTP/1.1. By default, each connection would start with an upgrade attempt.
  private static HttpClient.Builder newClientBuilder() {
    return HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).connectTimeout(Duration.ofSeconds(5));
  }

  /** Returns a client with the current certificates. If the files are invalid, the previous client stays in use. */
  private HttpClient currentClient() throws NotStartedException {
    if (!https || !reserveCertificateCheck()) {
      return http;
    }
    try {
      // The files are read without the lock, so that other calls do not wait for a slow volume.
      useCertificates(Certificates.readFiles(settings.certificateFile, settings.keyFile, settings.caFile));
    } catch (IOException | GeneralSecurityException e) {
      reportCertificateFailure(e);
    }
    return http;
  }

  /** Reports whether the caller must check the certificate files. */
  private synchronized boolean reserveCertificateCheck() {
    long now = System.nanoTime();
    if (http != null && now - lastCheckedAt < CERTIFICATE_CHECK_INTERVAL.toNanos()) {
      return false;
    }
    lastCheckedAt = now;
    return true;
  }

  private synchronized void useCertificates(byte[][] pem) throws IOException, GeneralSecurityException {
    if (!Arrays.deepEquals(pem, loadedPem)) {
      http = newClientBuilder().sslContext(Certificates.createSslContext(pem[0], pem[1], pem[2])).build();
      if (loadedPem != null) {
        log.info("Fairlead: loaded new certificates for the bridge at {}", settings.bridge);
      }
      loadedPem = pem;
    }
    lastProblem = "";
  }

  /** Logs a failure once. Throws instead if there is no previous client. */
  private synchronized void reportCertificateFailure(Exception e) throws NotStartedException {
    String problem = "cannot read the certificates for the bridge at " + settings.bridge + ": "
        + (e instanceof GeneralSecurityException ? e.getMessage() : e)
        + "; run \"fairlead plugin certificate\" to create certificateFile (" + settings.certificateFile
        + "), keyFile (" + settings.keyFile + ") and caFile (" + settings.caFile + ")";
    if (http == null) {
      throw new NotStartedException(problem, e);
    }
    if (!problem.equals(lastProblem)) {
      log.warn("Fairlead: {}; continuing to use the previous certificates", problem);
      lastProblem = problem;
    }
  }

  /**
   * Discards pooled connections after a timeout. They may be dead too, and each would cost another call a full timeout.
   * Plain HTTP does not need this: a bridge in the same pod cannot exit without closing its connections.
   */
  private synchronized void discardConnections(HttpClient timedOut) {
    if (https && timedOut == http) {
      loadedPem = null;
      lastCheckedAt -= CERTIFICATE_CHECK_INTERVAL.toNanos();
    }
  }

  public String address() {
    return settings.bridge;
  }

  /**
   * Records whether the account stream has timed out. In that state, all other calls fail immediately, because each
   * would block one of Clouddriver's threads, or its startup, for another timeout.
   */
  public void setHung(boolean isHung) {
    this.isHung = isHung;
  }

  /** Reports whether a call failed because the bridge did not accept the connection or respond in time. */
  public static boolean isTimeout(Throwable e) {
    return e instanceof HttpTimeoutException || e.getCause() instanceof HttpTimeoutException;
  }

  /** Makes a unary call. */
  public JsonNode call(String method, Map<String, ?> message, Duration timeout) throws IOException {
    return call(method, Map.of(), message, timeout);
  }

  /** Makes a unary call with additional request headers. */
  public JsonNode call(String method, Map<String, String> headers, Map<String, ?> message, Duration timeout)
      throws IOException {
    try (ResponseBody body = send(method, "application/json", headers, JSON.writeValueAsBytes(message),
        timeout, timeout)) {
      return JSON.readTree(body.readAllBytes());
    }
  }

  /** Makes a server-streaming call. The timeout applies to the response headers and to each later read. */
  public Stream stream(String method, Map<String, ?> message, Duration readTimeout) throws IOException {
    byte[] content = JSON.writeValueAsBytes(message);
    byte[] envelope = ByteBuffer.allocate(5 + content.length).put((byte) 0).putInt(content.length).put(content).array();
    return new Stream(send(method, "application/connect+json", Map.of(), envelope, readTimeout, readTimeout));
  }

  private ResponseBody send(String method, String type, Map<String, String> headers, byte[] content, Duration timeout,
      Duration readTimeout)
      throws IOException {
    if (settings.addressProblem != null) {
      throw new NotStartedException(settings.addressProblem, null);
    }
    if (isHung && !method.equals(WATCH_ACCOUNTS)) {
      throw new NotStartedException("the bridge at " + settings.bridge
          + " is not responding (check its logs, or restart its container)", null);
    }

    HttpClient client = currentClient();
    HttpResponse<ResponseBody> response;
    try {
      HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(settings.bridge + SERVICE + method))
          .timeout(timeout)
          .header("Content-Type", type)
          .header("User-Agent", USER_AGENT)
          .header("Connect-Protocol-Version", "1")
          .POST(HttpRequest.BodyPublishers.ofByteArray(content));
      headers.forEach(request::header);
      if (!https) {
        request.header("Authorization", "Bearer " + readSecret());
      }
      response = client.send(request.build(), info -> new ResponseBody(readTimeout, () -> discardConnections(client)));
    } catch (SSLHandshakeException e) {
      throw new NotStartedException("TLS handshake with the bridge at " + settings.bridge + " failed: "
          + rootCauseMessage(e)
          + " (check that the bridge certificate is signed by a CA in " + settings.caFile
          + " and that the host name is listed in plugin.tls.names)", e);
    } catch (ConnectException | HttpConnectTimeoutException e) {
      throw new NotStartedException("the bridge at " + settings.bridge
          + " is unreachable (check that its container is running)", e);
    } catch (HttpTimeoutException e) {
      discardConnections(client);
      throw new IOException("the bridge at " + settings.bridge + " did not respond within " + timeout.toSeconds() + "s",
          e);
    } catch (IllegalArgumentException e) {
      throw new NotStartedException("setting " + Settings.PREFIX + "bridge \"" + settings.bridge
          + "\" is not a valid URL: " + e.getMessage(), e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    }
    if (response.statusCode() != 200) {
      try (ResponseBody body = response.body()) {
        String detail = errorMessage(new String(body.readNBytes(4096), StandardCharsets.UTF_8).trim());
        String message = "the bridge at " + settings.bridge + " rejected the request: " + detail + " (HTTP "
            + response.statusCode() + ")";
        NotStartedException e = response.statusCode() < 500
            ? new RejectedException(message, response.statusCode() == 429) : new NotStartedException(message, null);
        e.httpStatus = response.statusCode();
        throw e;
      }
    }
    return response.body();
  }

  /** Returns the message of a Connect error, or the whole body of any other response, such as a proxy's. */
  private static String errorMessage(String body) {
    try {
      return JSON.readTree(body).path("message").asText(body);
    } catch (IOException e) {
      return body;
    }
  }

  /** Reports whether a unary call failed because the bridge was built without the optional feature. */
  public static boolean isUnimplemented(IOException e) {
    int status = e instanceof NotStartedException ? ((NotStartedException) e).httpStatus : 0;
    return status == 404 || status == 501;
  }

  /**
   * Reports whether a call failed because the bridge is down or starting. Server errors other than 503 do not count,
   * because a proxy can return them after it has forwarded the call.
   */
  public static boolean isUnavailable(Exception e) {
    if (!(e instanceof NotStartedException) || e instanceof RejectedException) {
      return false;
    }
    int status = ((NotStartedException) e).httpStatus;
    return status == 0 || status == 503;
  }

  /** Returns the message of the root cause, which is the most specific one. */
  private static String rootCauseMessage(Throwable e) {
    Throwable root = e;
    while (root.getCause() != null) {
      root = root.getCause();
    }
    return root.getMessage() == null ? root.toString() : root.getMessage();
  }

  /** Reads the shared secret. Each call rereads it, because the bridge may generate a new one. */
  private String readSecret() throws NotStartedException {
    try {
      return Files.readString(settings.secretFile).trim();
    } catch (IOException e) {
      throw new NotStartedException("cannot read the shared secret from " + settings.secretFile + " "
          + "(the bridge creates it at startup; both containers must mount it, and run as the same user or share the pod's fsGroup): " + e, e);
    }
  }

  /** The messages of a streaming response. */
  public static final class Stream implements AutoCloseable {
    private final ResponseBody body;
    private final DataInputStream in;

    Stream(ResponseBody body) {
      this.body = body;
      this.in = new DataInputStream(body);
    }

    public void setReadTimeout(Duration timeout) {
      body.setReadTimeout(timeout);
    }

    /**
     * Returns the next message, or null at the end. Throws {@link NotStartedException} if the response ends with an
     * error.
     */
    public JsonNode next() throws IOException {
      int flags;
      byte[] content;
      try {
        flags = in.readUnsignedByte();
        int length = in.readInt();
        if (length < 0 || length > MAX_ENVELOPE_BYTES || (flags & FLAG_COMPRESSED) != 0) {
          throw new IOException("the response is not from a Fairlead bridge: envelope of " + length
              + " bytes with flags " + flags);
        }
        content = in.readNBytes(length);
        if (content.length < length) {
          throw new EOFException();
        }
      } catch (EOFException e) {
        throw new IOException("the response from the bridge was truncated", e);
      }
      JsonNode message = JSON.readTree(content);
      if ((flags & FLAG_END_STREAM) == 0) {
        return message;
      }
      JsonNode error = message.path("error");
      if (error.isMissingNode() || error.isNull()) {
        return null;
      }
      String code = error.path("code").asText();
      String detail = error.path("message").asText();
      if ("unavailable".equals(code)) {
        throw new NotStartedException("the bridge is unavailable: " + detail, null);
      }
      throw new RejectedException("the bridge rejected the request: " + detail + " (" + code + ")",
          "resource_exhausted".equals(code));
    }

    /** Reads the rest of the response after its last message, so that the connection can be reused. */
    public void drain() {
      body.setReadTimeout(DRAIN_TIMEOUT);
      try {
        body.readAllBytes();
      } catch (IOException e) {
        // The response is already complete; only the connection is lost.
      }
    }

    @Override
    public void close() {
      body.close();
    }
  }
}

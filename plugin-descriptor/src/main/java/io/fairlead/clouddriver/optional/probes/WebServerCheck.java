package io.fairlead.clouddriver.optional.probes;

import io.fairlead.clouddriver.optional.probes.ServiceProbe.Answer;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.ConnectException;
import java.net.Proxy;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.function.Function;
import okhttp3.ConnectionPool;
import okhttp3.OkHttpClient;
import okhttp3.Request;
import okhttp3.Response;

/** Sends a request to Clouddriver's own port. It needs a new connection, a worker thread and all filters. */
final class WebServerCheck implements Callable<Answer> {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  private final Request request;
  private final Function<String, Object> httpClients;
  private volatile OkHttpClient client;

  WebServerCheck(String url, Function<String, Object> httpClients) {
    this.request = new Request.Builder().url(url).header("Connection", "close").build();
    this.httpClients = httpClients;
  }

  @Override
  public Answer call() throws IOException {
    int status;
    try (Response response = client().newCall(request).execute()) {
      status = response.code();
    } catch (InterruptedIOException e) {
      throw new IOException("no response within " + TIMEOUT.toSeconds() + " seconds");
    } catch (ConnectException e) {
      throw e;
    } catch (IOException e) {
      // A worker thread has ended the handshake. With TLS 1.3, the client can see that as any kind of error.
      if (request.isHttps()) {
        return Answer.REJECTED;
      }
      throw e;
    }

    if (status >= 500) {
      throw new IOException("HTTP " + status + " for " + request.url().encodedPath());
    }
    return status == 200 ? Answer.SUCCEEDED : Answer.REJECTED;
  }

  private OkHttpClient client() {
    if (client != null) {
      return client;
    }
    OkHttpClient.Builder builder = newBuilder();
    builder.interceptors().clear();
    builder.networkInterceptors().clear();
    client = builder.proxy(Proxy.NO_PROXY).connectionPool(new ConnectionPool()).followRedirects(false)
        .connectTimeout(Duration.ZERO).readTimeout(Duration.ZERO).callTimeout(TIMEOUT)
        // The address is this process's own socket, which its certificate does not name.
        .hostnameVerifier((host, session) -> true).build();
    return client;
  }

  private OkHttpClient.Builder newBuilder() {
    if (!request.isHttps()) {
      return new OkHttpClient.Builder();
    }
    return ((OkHttpClient) httpClients.apply(request.url().toString())).newBuilder();
  }
}

package io.fairlead.clouddriver.optional.shared;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.fairlead.clouddriver.core.base.Json;
import io.fairlead.clouddriver.core.base.RequestContext;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import okhttp3.Call;
import okhttp3.HttpUrl;
import okhttp3.OkHttpClient;
import okhttp3.Request;
import okhttp3.Response;

/** Calls another Spinnaker service with Clouddriver's TLS settings. Its errors never quote a response. */
public final class ServiceClient {
  private static final int MAX_TEXT_LENGTH = 255;
  private static final ObjectMapper JSON = Json.newMapper();

  private final String service;
  private final HttpUrl address;
  private final OkHttpClient http;

  /** {@code clients} returns the OkHttpClient that has Clouddriver's TLS settings for an address. */
  public ServiceClient(String service, int defaultPort, String setting, Function<String, Object> clients)
      throws IOException {
    this.service = service;
    HttpUrl parsed = HttpUrl.parse(setting);
    if (parsed == null) {
      String name = service.toLowerCase(Locale.ROOT);
      throw new IOException("services." + name + ".baseUrl is "
          + (setting.isBlank() ? "not set" : "not an HTTP or HTTPS URL")
          + " in Clouddriver's configuration; use a URL such as http://spin-" + name + ":" + defaultPort);
    }
    address = parsed.newBuilder().username("").password("").build();
    OkHttpClient.Builder builder = ((OkHttpClient) clients.apply(address.toString())).newBuilder();
    // Clouddriver's interceptors can log response bodies, and add their own user header.
    builder.interceptors().clear();
    builder.networkInterceptors().clear();
    http = builder.followRedirects(false).readTimeout(Duration.ZERO).build(); // Each call has its own timeout.
  }

  public HttpUrl.Builder url(String... path) {
    HttpUrl.Builder url = address.newBuilder();
    List.of(path).forEach(url::addPathSegment);
    return url;
  }

  /** Returns null if the service responds with 404. */
  public <T> T get(HttpUrl.Builder url, String user, Duration timeout, Class<T> type) throws IOException {
    return send(new Request.Builder().url(url.build()), user, timeout, type);
  }

  /** Returns null if the service responds with 404. */
  public <T> T send(Request.Builder request, String user, Duration timeout, Class<T> type) throws IOException {
    Call call = http.newCall(request.header("Accept", "application/json")
        .header(RequestContext.USER, user.isEmpty() ? "anonymous" : user).build());
    call.timeout().timeout(timeout.toMillis(), TimeUnit.MILLISECONDS);
    String problem;
    try (Response response = call.execute()) {
      if (response.code() == 404) {
        return null;
      }
      if (response.code() == 200) {
        return JSON.readValue(response.body().byteStream(), type);
      }
      problem = "HTTP " + response.code();
    } catch (JsonProcessingException e) { // The message quotes the response.
      problem = "the response is incomplete or not from " + service;
    } catch (IOException e) {
      problem = truncate(e.toString());
    }
    throw failure(problem);
  }

  public IOException failure(String problem) {
    return new IOException(address + ": " + problem);
  }

  public static String truncate(String text) {
    return text == null ? "" : text.substring(0, Math.min(text.length(), MAX_TEXT_LENGTH));
  }
}

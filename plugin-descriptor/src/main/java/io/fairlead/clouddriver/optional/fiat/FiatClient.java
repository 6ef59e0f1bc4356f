package io.fairlead.clouddriver.optional.fiat;

import io.fairlead.clouddriver.optional.shared.ServiceClient;
import java.io.IOException;
import java.time.Duration;
import java.util.function.Function;
import okhttp3.MediaType;
import okhttp3.Request;
import okhttp3.RequestBody;

/** Calls Fiat without the cache, the retries and the read timeout of Clouddriver's Fiat client. */
public final class FiatClient {
  private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(7), SYNC_TIMEOUT = Duration.ofMinutes(10);

  private final ServiceClient fiat;

  public FiatClient(String setting, Function<String, Object> clients) throws IOException {
    fiat = new ServiceClient("Fiat", 7003, setting, clients);
  }

  /** Checks that Fiat serves permissions, by reading the roles of its built-in user. */
  void probe() throws IOException {
    if (fiat.get(fiat.url("authorize", "__unrestricted_user__", "roles"), "", PROBE_TIMEOUT, Object[].class) == null) {
      throw fiat.failure("HTTP 404");
    }
  }

  /** Starts a full role sync, and waits until Fiat has finished it. */
  @SuppressWarnings("deprecation") // OkHttp 3 has only this order of arguments.
  void syncRoles() throws IOException {
    Request.Builder request = new Request.Builder().url(fiat.url("roles", "sync").build())
        .post(RequestBody.create(MediaType.parse("application/json"), "[]"));
    if (fiat.send(request, "", SYNC_TIMEOUT, Long.class) == null) {
      throw fiat.failure("HTTP 404");
    }
  }
}

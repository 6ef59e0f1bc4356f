package io.fairlead.clouddriver.optional.probes;

import java.nio.charset.StandardCharsets;
import java.util.Collection;
import java.util.Map;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.context.ApplicationEvent;
import org.springframework.context.ApplicationListener;

/**
 * Reports Clouddriver's request header limit and the size of X-SPINNAKER-ACCOUNTS for "fairlead doctor". The limit
 * comes from the running web server, because the setting that applies depends on the version of Spring Boot.
 */
public final class HeaderReport implements ApplicationListener<ApplicationEvent> {
  private static final Logger log = LoggerFactory.getLogger(HeaderReport.class);

  private final Supplier<Collection<String>> accountNames;
  private final boolean isHeaderRemoved;
  /** Zero until the web server has started. Before that, a bean lookup could block until Clouddriver has started. */
  private volatile int limitBytes;

  public HeaderReport(Supplier<Collection<String>> accountNames, boolean isHeaderRemoved) {
    this.accountNames = accountNames;
    this.isHeaderRemoved = isHeaderRemoved;
  }

  @Override
  public void onApplicationEvent(ApplicationEvent event) {
    try {
      WebServer.headerLimit(event).ifPresent(limit -> limitBytes = limit);
    } catch (RuntimeException e) {
      log.warn("Fairlead: cannot read the web server's header limit, so \"fairlead doctor\" cannot check it: {}",
          e.toString());
    }
  }

  /** Returns the request headers that carry the report, or no headers if a value is unknown. */
  public Map<String, String> headers() {
    if (isHeaderRemoved) {
      return Map.of("Fairlead-Accounts-Header", "removed");
    }
    if (limitBytes <= 0) {
      return Map.of();
    }
    try {
      Collection<String> names = accountNames.get();
      return Map.of(
          "Fairlead-Max-Header-Bytes", String.valueOf(limitBytes),
          "Fairlead-Account-Count", String.valueOf(names.size()),
          "Fairlead-Accounts-Bytes", String.valueOf(String.join(",", names).getBytes(StandardCharsets.UTF_8).length));
    } catch (RuntimeException e) {
      log.debug("Fairlead: cannot list Clouddriver's accounts", e);
      return Map.of();
    }
  }
}

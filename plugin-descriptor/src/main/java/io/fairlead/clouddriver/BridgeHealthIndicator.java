package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;

/**
 * Reports the bridge's status in /health. It is never DOWN: without the bridge, Clouddriver still serves cached data
 * and all other accounts, so taking it out of service would make things worse. It uses only cached state, so a probe
 * never waits for the bridge.
 */
final class BridgeHealthIndicator implements HealthIndicator {
  private final AccountWatcher accounts;

  BridgeHealthIndicator(AccountWatcher accounts) {
    this.accounts = accounts;
  }

  @Override
  public Health health() {
    String problem = accounts.problem();
    JsonNode status = accounts.status();
    Health.Builder health = problem == null ? Health.up() : Health.unknown();
    health.withDetail("bridge", problem == null ? "connected" : problem)
        .withDetail("accounts", accounts.listAccounts().size());
    if (status != null) {
      health.withDetail("version", status.path("version").asText())
          .withDetail("agents", status.path("agents").asInt())
          .withDetail("accountsConnected", status.path("accountsConnected").asInt())
          .withDetail("problems", BridgeClient.JSON.convertValue(status.path("problems"), Object[].class) == null
              ? new Object[0] : BridgeClient.JSON.convertValue(status.path("problems"), Object[].class));
    }
    return health.build();
  }
}

package io.fairlead.clouddriver.optional.probes;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.Core;
import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.PartContext;
import io.fairlead.clouddriver.core.client.StatusRequest;
import io.fairlead.clouddriver.optional.shared.AccountsHeader;
import io.fairlead.clouddriver.optional.shared.CacheTables;
import io.fairlead.clouddriver.optional.shared.Tasks;
import java.util.Map;
import java.util.Optional;
import org.springframework.beans.factory.SmartInitializingSingleton;

/** Connects this package to the status requests and to Spring's events. */
public final class ProbesPart implements Part {
  private final Core core;
  private final Probes probes;
  private final HeaderReport headerReport;
  private final CacheTables tables;
  private final Optional<Tasks> tasks;

  public ProbesPart(PartContext context) {
    this.core = context.core;
    this.probes = new Probes(core.environment, address -> core.clouddriver.httpClient("clouddriver", address));
    this.headerReport = new HeaderReport(core.clouddriver::accountNames, AccountsHeader.isRemoved());
    this.tables = context.find(CacheTables.class).orElse(CacheTables.UNKNOWN);
    this.tasks = context.find(Tasks.class);

    context.addListener("fairleadHeaderReport", headerReport);
    context.addListener("fairleadProbes", probes);
    // Probes start after Clouddriver has created all beans, so that they cannot interfere with its startup.
    SmartInitializingSingleton starter = this::enableProbes;
    context.addService("fairleadCacheProbe", () -> starter);
  }

  private void enableProbes() {
    probes.enableCacheProbe(core.beans, core.clouddriver, tables::checkTables);
    tasks.map(Tasks::taskRepository).ifPresent(repository ->
        probes.enableTaskProbe(repository, tasks.get()::hasReceivedOperation, core.selfCheck::addWarning));
  }

  @Override
  public void addToStatus(StatusRequest request) {
    request.headers.putAll(headerReport.headers());
    request.message.putAll(probes.addResults(Map.of()));
  }

  @Override
  public void onStatus(JsonNode status) {
    probes.onStatus(status);
  }
}

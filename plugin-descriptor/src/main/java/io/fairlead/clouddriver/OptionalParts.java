package io.fairlead.clouddriver;

import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.PartContext;
import io.fairlead.clouddriver.core.Parts;
import java.util.List;
import java.util.Optional;

/** Lists the optional parts. It names their classes in strings, so that the plugin loads without them. */
final class OptionalParts {
  /** A part can use what earlier parts provide, and wraps their proxies. */
  static final List<Entry> ALL = List.of(
      new Entry("fiat", "FiatPart",
          "nobody can use a group with restricted members, and the plugin neither probes Fiat nor syncs roles"),
      new Entry("holds", "HoldsPart",
          "Orca's polls are not held, so stages take longer"),
      new Entry("reads", "ReadsPart",
          "Clouddriver's own code serves all cached views"),
      new Entry("rollout", "RolloutPart",
          "groups cannot be changed, annotations are not validated, and operations can ignore defaultNamespace"),
      new Entry("health", "HealthPart",
          "stages get no health results from the bridge, so a failure of the part blocks changes to single accounts"),
      new Entry("deck", "DeckPart",
          "Deck shows no rollouts or banners, and its resource pickers are empty for groups"),
      new Entry("probes", "ProbesPart",
          "the bridge cannot check Clouddriver's cache, task repository, web server or header limit"),
      new Entry("scans", "ScansPart",
          "the bridge cannot read configured accounts or their credentials, and finds stored accounts late"),
      new Entry("inspections", "InspectionsPart",
          "the bridge cannot inspect built-in accounts before they move to agents"),
      new Entry("listing", "ListingPart",
          "listing many accounts is slower"),
      new Entry("sql", "SqlPart",
          "a finished task can appear to be running on PostgreSQL, and syntax that MariaDB rejects is not reported"));

  private OptionalParts() {}

  /** One part, whose name is also its package under {@code optional}. */
  static final class Entry implements Parts.Factory {
    final String name;
    final String className;
    /** What does not work without the part. */
    final String impact;

    private Entry(String name, String simpleClassName, String impact) {
      this.name = name;
      this.className = OptionalParts.class.getPackageName() + ".optional." + name + "." + simpleClassName;
      this.impact = impact;
    }

    @Override
    public Optional<Part> create(PartContext context) throws ReflectiveOperationException {
      Class<? extends Part> type;
      try {
        type = Class.forName(className).asSubclass(Part.class);
      } catch (ClassNotFoundException e) {
        return Optional.empty();
      }

      List<String> missing = RequiredClasses.findMissing(RequiredClasses.BY_PART.getOrDefault(name, List.of()));
      if (!missing.isEmpty()) {
        throw new NoClassDefFoundError(String.join(", ", missing));
      }
      return Optional.of(type.getConstructor(PartContext.class).newInstance(context));
    }
  }
}

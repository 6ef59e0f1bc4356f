package io.fairlead.clouddriver.core.accounts;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.netflix.spinnaker.credentials.Credentials;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.text.Normalizer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** The accounts that Clouddriver defines itself. The bridge's tentative accounts never replace them. */
final class BuiltInAccounts {
  private static final Pattern ACCENTS = Pattern.compile("\\p{InCombiningDiacriticalMarks}");
  private static final List<String> CREDENTIAL_PROPERTIES =
      List.of("kubeconfigContents", "kubeconfigFile", "oauthServiceAccount");
  private static final Optional<String> DEFAULT_NAMESPACE = Clouddriver.findDefaultNamespace();

  /** In Clouddriver's order of precedence. */
  enum Source { STORED, CONFIGURED, OTHER_SOURCES, OTHER_PROVIDERS }

  private final Semaphore reloads = new Semaphore(0);
  // The fields below are guarded by this.
  private final Map<Source, List<?>> definitions = new EnumMap<>(Source.class);
  private final Map<Source, List<JsonNode>> messages = new EnumMap<>(Source.class);
  private final Map<Source, Set<String>> foldedNames = new EnumMap<>(Source.class);
  private JsonNode cacheSettings;

  /**
   * Replaces the accounts of a source: Kubernetes definitions, or the credentials of other providers. Reports whether
   * the names have changed.
   */
  boolean update(Source source, Collection<?> accounts) {
    List<JsonNode> list = accounts.stream().map(account -> toMessage(source, account)).collect(Collectors.toList());
    Set<String> names = list.stream().map(a -> foldName(a.path("name").asText(""))).collect(Collectors.toSet());
    synchronized (this) {
      boolean changed = !names.equals(foldedNames.getOrDefault(source, Set.of()));
      messages.put(source, list);
      foldedNames.put(source, names);
      if (source != Source.OTHER_PROVIDERS) {
        definitions.put(source, new ArrayList<>(accounts));
      }
      return changed;
    }
  }

  /** Reports whether Clouddriver must ignore one of the bridge's accounts, because a built-in account has its name. */
  synchronized boolean blocks(JsonNode account) {
    if (!isTentative(account)) {
      return false;
    }
    String name = foldName(account.path("name").asText());
    return foldedNames.values().stream().anyMatch(names -> names.contains(name));
  }

  /** Returns the definition of a Kubernetes account, even if an agent replaces it, or null. */
  synchronized CredentialsDefinition findDefinition(String name) {
    return definitions.values().stream().flatMap(List::stream).map(CredentialsDefinition.class::cast)
        .filter(definition -> name.equals(definition.getName())).findFirst().orElse(null);
  }

  /** Returns the names of all Kubernetes accounts, including those that agents replace. */
  synchronized Set<String> kubernetesNames() {
    return definitions.values().stream().flatMap(List::stream).map(CredentialsDefinition.class::cast)
        .map(CredentialsDefinition::getName).filter(Objects::nonNull).collect(Collectors.toSet());
  }

  /** Signals that the owners of names may have changed. */
  void notifyReloaded() {
    reloads.release();
  }

  void awaitReload(Duration timeout) throws InterruptedException {
    if (reloads.tryAcquire(timeout.toMillis(), TimeUnit.MILLISECONDS)) {
      reloads.drainPermits();
    }
  }

  static boolean isTentative(JsonNode account) {
    return account.path("tentative").asBoolean();
  }

  /** Reports whether Clouddriver has loaded its accounts. It reads the configuration after the storage. */
  synchronized boolean isComplete() {
    return messages.containsKey(Source.CONFIGURED);
  }

  /** Sets Clouddriver's global cache settings, which are reported with the properties of each account. */
  synchronized void setCacheSettings(Object settings) {
    cacheSettings = BridgeClient.JSON.valueToTree(settings);
  }

  /** Returns the protocol's {@code BuiltInAccount} messages. */
  synchronized List<JsonNode> toMessages() {
    return messages.values().stream().flatMap(List::stream).distinct().map(this::withCacheSettings)
        .sorted(Comparator.comparing(a -> a.path("name").asText())).collect(Collectors.toList());
  }

  private JsonNode withCacheSettings(JsonNode message) {
    if (!message.has("properties")) {
      return message;
    }
    ObjectNode properties = BridgeClient.JSON.createObjectNode();
    properties.setAll((ObjectNode) message.get("properties"));
    properties.set("cache", cacheSettings);

    ObjectNode copy = BridgeClient.JSON.createObjectNode();
    copy.setAll((ObjectNode) message);
    return copy.set("properties", properties);
  }

  private static JsonNode toMessage(Source source, Object account) {
    ObjectNode message = BridgeClient.JSON.createObjectNode();
    if (source == Source.OTHER_PROVIDERS) {
      return message.put("name", ((Credentials) account).getName()).put("provider", ((Credentials) account).getType());
    }
    message.put("name", ((CredentialsDefinition) account).getName()).put("provider", Clouddriver.PROVIDER_NAME);
    try {
      message.set("access", BridgeClient.JSON.valueToTree(ClouddriverAccounts.accessOf(account)));
      ObjectNode properties = BridgeClient.JSON.valueToTree(account);
      CREDENTIAL_PROPERTIES.stream().filter(properties::has).forEach(properties::putNull);
      DEFAULT_NAMESPACE.ifPresent(namespace -> properties.put("defaultNamespace", namespace));
      return message.set("properties", properties);
    } catch (RuntimeException e) {
      return message; // Unknown permissions allow no replacement to grant anything.
    }
  }

  /**
   * Returns the same text for names that differ only in case or accents. Clouddriver's tables ignore both, and Fiat
   * also equates letters that have the same uppercase form.
   */
  static String foldName(String name) {
    String decomposed = Normalizer.normalize(name == null ? "" : name, Normalizer.Form.NFKD);
    return ACCENTS.matcher(decomposed).replaceAll("").toLowerCase(Locale.ROOT).toUpperCase(Locale.ROOT);
  }
}

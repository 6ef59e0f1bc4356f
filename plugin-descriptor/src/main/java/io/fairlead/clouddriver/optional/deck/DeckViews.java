package io.fairlead.clouddriver.optional.deck;

import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Passes the Deck plugin's requests to the bridge. {@code deck.proto} describes the route and the views. */
public final class DeckViews {
  /** Limits the threads of Clouddriver and the database connections of the bridge that open browser tabs can occupy. */
  private static final int MAX_CONCURRENT = 4;
  private static final Duration TIMEOUT = Duration.ofSeconds(5), SLOT_TIMEOUT = Duration.ofSeconds(1);
  /** The name of a resource has a space after its kind. */
  private static final Pattern VIEW_NAME = Pattern.compile("fairlead-\\S{1,400}");
  private static final Logger log = LoggerFactory.getLogger(DeckViews.class);

  private final BridgeClient bridge;
  private final UserAccess userAccess;
  private final Semaphore slots = new Semaphore(MAX_CONCURRENT, true);

  public DeckViews(BridgeClient bridge, UserAccess userAccess) {
    this.bridge = bridge;
    this.userAccess = userAccess;
  }

  /** Adds the views to ManifestController. Returns false if the controller cannot be extended. */
  public boolean install(Object controller) {
    return ManifestViews.intercept(controller, (arguments, original) -> {
      String account = (String) arguments[0], application = (String) arguments[1], name = (String) arguments[2];
      return isView(application, name)
          ? ManifestViews.create(controller, account, application, Map.of("status", read(account, application, name)))
          : original.proceed();
    });
  }

  /** Reports whether a read is for a view. The controller's route without a namespace checks no permission. */
  static boolean isView(String application, String name) {
    return !application.isEmpty() && VIEW_NAME.matcher(name).matches();
  }

  /** Returns the protocol's {@code GetDeckViewResponse}. */
  Map<?, ?> read(String account, String application, String view) throws InterruptedException {
    Map<String, Object> request = Map.of("account", account, "application", application, "view", view,
        "access", UserAccess.forRead(userAccess.lookUp()));
    if (!slots.tryAcquire(SLOT_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
      return problem("Unreachable", "the bridge is busy");
    }
    try {
      return BridgeClient.JSON.convertValue(bridge.call("GetDeckView", request, TIMEOUT), Map.class);
    } catch (IOException e) {
      log.debug("Fairlead: cannot read a view for Deck: {}", e.getMessage());
      return BridgeClient.isUnimplemented(e)
          ? problem("Unsupported", "the bridge does not have this view; upgrade the bridge")
          : problem("Unreachable", "Clouddriver cannot reach the bridge");
    } finally {
      slots.release();
    }
  }

  private static Map<?, ?> problem(String reasonCode, String message) {
    return Map.of("problem", Map.of("reasonCode", reasonCode, "message", message));
  }
}

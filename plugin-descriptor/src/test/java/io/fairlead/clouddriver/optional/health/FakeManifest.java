package io.fairlead.clouddriver.optional.health;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** A fake with the methods of Clouddriver's KubernetesManifestContainer. */
public final class FakeManifest {
  public static final class Condition {
    private final boolean state;
    private final String message;

    Condition(boolean state, String message) {
      this.state = state;
      this.message = message;
    }

    public boolean isState() {
      return state;
    }

    public String getMessage() {
      return message;
    }
  }

  public static final class Status {
    public Condition available = new Condition(true, null);
    private Condition stable = new Condition(true, null), failed = new Condition(false, null);

    public Condition getStable() {
      return stable;
    }

    public Condition getFailed() {
      return failed;
    }

    public void unstable(String message) {
      stable = new Condition(false, message);
    }

    public void unavailable(String message) {
      available = new Condition(false, message);
    }

    public void failed(String message) {
      failed = new Condition(true, message);
    }
  }

  /** Like Clouddriver's class, this one is not final, so Jackson serializes each warning by its runtime type. */
  public static class Warning {}

  public static final class Moniker {
    public String app = "web";

    public void setApp(String app) {
      this.app = app;
    }
  }

  private final Moniker moniker = new Moniker();
  private final List<Object> events = new ArrayList<>(List.of(Map.of("reason", "Scaled", "message", "to 2")));
  private final Status status = new Status();
  private final List<Warning> warnings = new ArrayList<>();

  /** {@code state} is Clouddriver's own assessment: stable, unstable or failed. */
  FakeManifest(String state) {
    if (state.equals("unstable")) {
      status.unstable("Waiting");
    } else if (state.equals("failed")) {
      status.failed("Deadline exceeded");
    }
  }

  public Moniker getMoniker() {
    return moniker;
  }

  public List<Object> getEvents() {
    return events;
  }

  public Status getStatus() {
    return status;
  }

  public List<Warning> getWarnings() {
    return warnings;
  }
}

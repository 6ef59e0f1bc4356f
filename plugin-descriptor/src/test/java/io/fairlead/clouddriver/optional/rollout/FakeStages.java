package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;

/** An Orca whose stages have a fixed status. */
final class FakeStages implements Stages {
  volatile Status status = Status.UNKNOWN;

  @Override
  public void reportNow(JsonNode stage) {
    throw new AssertionError("unexpected query " + stage);
  }

  @Override
  public Status readCallerStatus() {
    return status;
  }
}

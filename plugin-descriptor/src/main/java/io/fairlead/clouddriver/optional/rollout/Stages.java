package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;

/** Reads stages from Orca on demand. */
interface Stages {
  /** WAITING means that a stage is running, and will not time out soon. STOPPED means a cancellation or a pause. */
  enum Status { WAITING, STOPPED, UNKNOWN }

  /** Sends the status of a {@code ListOverdueStagesResponse.Stage} to the bridge, in the background. */
  void reportNow(JsonNode stage);

  /** Returns the status of the stage that sent the current request. */
  Status readCallerStatus();
}

package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.fairlead.clouddriver.core.base.Json;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;

/**
 * What another Clouddriver process needs to continue a {@link GroupOperation}. It can contain Secrets. The public
 * fields are a stored format, which later releases must be able to read.
 */
final class Checkpoint {
  /** The bridge has the same limit. */
  static final int MAX_BYTES = 4 << 20;
  private static final ObjectMapper JSON = Json.newMapper().enable(DeserializationFeature.UNWRAP_SINGLE_VALUE_ARRAYS);

  /** A planning read and its result. */
  static final class Read {
    public List<String> arguments;
    public String output, error;
    public boolean success, shared;
  }

  /** What a {@link DynamicTarget} means in one member. Without a name or an error, the member has nothing to change. */
  static final class Target {
    public String manifestName, error;
    public boolean disconnected;
  }

  /** The group, and the operation's name and body in the request to Clouddriver. */
  public String group, operation;
  public Map<String, Object> input;
  /** The Spinnaker headers of that request. */
  public Map<String, String> headers;
  /** The fields of the same names in the protocol's {@code RolloutRequest}. */
  public List<Map<String, Object>> commands = List.of(), plans = List.of();
  /** The shared reads, which determine the version numbers, and the reads of one member. */
  public List<Read> reads = List.of();
  /** The target of each member. It is resolved only once, because the rollout itself changes the versions. */
  public Map<String, Target> targets = Map.of();
  /** What the bridge has sent together with the targets. */
  public String resolution = "";

  /** Returns the compressed checkpoint, or no bytes if it exceeds the limit or is not valid JSON. */
  byte[] encode() {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (GZIPOutputStream compressed = new GZIPOutputStream(bytes)) {
      JSON.writeValue(compressed, hasOwnTargets() ? List.of(this) : this);
    } catch (IOException e) {
      return new byte[0];
    }
    return bytes.size() <= MAX_BYTES ? bytes.toByteArray() : new byte[0];
  }

  /**
   * Reports whether a member's target differs from Orca's. Release 0.4.0 would resume with Orca's target in every
   * member, so such a checkpoint is wrapped in an array, which that release rejects.
   */
  private boolean hasOwnTargets() {
    return targets.values().stream()
        .anyMatch(t -> t.error == null && !input.get("manifestName").equals(t.manifestName));
  }

  static Checkpoint decode(byte[] bytes) throws IOException {
    return JSON.readValue(new GZIPInputStream(new ByteArrayInputStream(bytes)), Checkpoint.class);
  }
}

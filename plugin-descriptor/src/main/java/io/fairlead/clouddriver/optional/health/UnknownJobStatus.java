package io.fairlead.clouddriver.optional.health;

import com.netflix.spinnaker.clouddriver.model.JobState;
import com.netflix.spinnaker.clouddriver.model.JobStatus;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.DisplayText;
import java.util.Map;
import java.util.Objects;

/** The status of a Job that cannot be read. Orca keeps polling, and Deck shows the message. */
public final class UnknownJobStatus implements JobStatus {
  private final String account, namespace, name, message;

  /** {@code resource} has the form "job NAME". */
  UnknownJobStatus(String account, String namespace, String resource, String error) {
    this.account = account;
    this.namespace = namespace;
    this.name = resource.substring(resource.indexOf(' ') + 1);
    this.message = DisplayText.format("The Job's status is unknown. " + Objects.toString(error, ""));
  }

  public String getMessage() {
    return message;
  }

  @Override
  public String getName() {
    return name;
  }

  @Override
  public String getAccount() {
    return account;
  }

  @Override
  public String getId() {
    return null;
  }

  @Override
  public String getLocation() {
    return namespace;
  }

  @Override
  public String getProvider() {
    return Clouddriver.PROVIDER_NAME;
  }

  @Override
  public JobState getJobState() {
    return JobState.Unknown;
  }

  @Override
  public Long getCreatedTime() {
    return null;
  }

  @Override
  public Long getCompletedTime() {
    return null;
  }

  @Override
  public Map<String, String> getCompletionDetails() {
    return Map.of("message", message);
  }
}

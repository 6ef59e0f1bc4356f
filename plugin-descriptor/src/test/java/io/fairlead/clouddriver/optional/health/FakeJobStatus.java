package io.fairlead.clouddriver.optional.health;

import com.netflix.spinnaker.clouddriver.model.JobState;
import com.netflix.spinnaker.clouddriver.model.JobStatus;
import java.util.Map;

/** A fake with the methods of Clouddriver's KubernetesJobStatus, which derives its state from a V1Job. */
public final class FakeJobStatus implements JobStatus {
  public static final class Condition {
    private String type, status;

    public void setType(String type) {
      this.type = type;
    }

    public void setStatus(String status) {
      this.status = status;
    }
  }

  public static final class KubernetesStatus {
    private int succeeded;
    private boolean failed;

    public void setSucceeded(Integer succeeded) {
      this.succeeded = succeeded;
    }

    public void addConditionsItem(Condition condition) {
      failed |= "Failed".equals(condition.type) && "True".equals(condition.status);
    }
  }

  public static final class Job {
    private KubernetesStatus status;

    public KubernetesStatus getStatus() {
      return status;
    }

    public void setStatus(KubernetesStatus status) {
      this.status = status;
    }
  }

  private final Job job = new Job();
  private String message, reason;

  /** {@code state} is Clouddriver's own assessment: stable, unstable or failed. An unstable Job has no status. */
  FakeJobStatus(String state) {
    if (!state.equals("unstable")) {
      job.status = new KubernetesStatus();
      job.status.succeeded = state.equals("stable") ? 1 : 0;
    }
    if (state.equals("failed")) {
      job.status.failed = true;
      reason = "BackoffLimitExceeded";
      message = "Limit reached";
    }
  }

  public Job getJob() {
    return job;
  }

  public String getMessage() {
    return message;
  }

  public void setMessage(String message) {
    this.message = message;
  }

  public void setReason(String reason) {
    this.reason = reason;
  }

  @Override
  public JobState getJobState() {
    if (job.status != null && job.status.succeeded > 0) {
      return JobState.Succeeded;
    }
    return job.status != null && job.status.failed ? JobState.Failed : JobState.Running;
  }

  @Override
  public Map<String, String> getCompletionDetails() {
    return Map.of("reason", String.valueOf(reason), "message", String.valueOf(message));
  }

  @Override
  public String getName() {
    return "web";
  }

  @Override
  public String getAccount() {
    return "prod";
  }

  @Override
  public String getId() {
    return null;
  }

  @Override
  public String getLocation() {
    return "shop";
  }

  @Override
  public String getProvider() {
    return "kubernetes";
  }

  @Override
  public Long getCreatedTime() {
    return null;
  }

  @Override
  public Long getCompletedTime() {
    return null;
  }
}

package io.fairlead.clouddriver.optional.health;

import com.netflix.spinnaker.clouddriver.model.JobState;
import com.netflix.spinnaker.clouddriver.model.JobStatus;
import io.fairlead.clouddriver.core.base.Reflection;

/**
 * Applies the bridge's health result to Clouddriver's KubernetesJobStatus. That class derives its state from a private
 * copy of the Job, which is not part of the response, so a state is changed by changing the copy.
 */
final class RunJobStatus {
  static final String FAILURE_REASON = "HealthCheckFailed";

  private RunJobStatus() {}

  /** Adds the reason to the Job's status, and never improves that status. Reports whether Orca keeps waiting. */
  static boolean apply(Object result, HealthResult health) throws ReflectiveOperationException {
    JobStatus status = (JobStatus) result;
    if (status.getJobState() == JobState.Succeeded && (health.progressing || health.failed)) {
      Reflection.call(kubernetesStatusOf(status), "setSucceeded", 0);
    }
    if (status.getJobState() != JobState.Failed && health.failed) {
      addFailedCondition(kubernetesStatusOf(status));
      Reflection.call(status, "setReason", FAILURE_REASON);
    }
    if (status.getJobState() != JobState.Succeeded && !health.isEmpty()) {
      Reflection.call(status, "setMessage", health.appendTo((String) Reflection.call(status, "getMessage")));
    }
    return status.getJobState() == JobState.Running;
  }

  /** Returns the V1JobStatus of the Job, after adding one if the Job has none. */
  private static Object kubernetesStatusOf(JobStatus status) throws ReflectiveOperationException {
    Object job = Reflection.call(status, "getJob");
    if (Reflection.call(job, "getStatus") == null) {
      Reflection.call(job, "setStatus", Reflection.newArgument(job, "setStatus"));
    }
    return Reflection.call(job, "getStatus");
  }

  private static void addFailedCondition(Object kubernetesStatus) throws ReflectiveOperationException {
    Object condition = Reflection.newArgument(kubernetesStatus, "addConditionsItem");
    Reflection.call(condition, "setType", "Failed");
    Reflection.call(condition, "setStatus", "True");
    Reflection.call(kubernetesStatus, "addConditionsItem", condition);
  }
}

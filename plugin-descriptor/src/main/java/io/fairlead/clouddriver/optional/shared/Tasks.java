package io.fairlead.clouddriver.optional.shared;

import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;

/** What the part {@code rollout} knows about Clouddriver's tasks. */
public interface Tasks {
  /** Returns Clouddriver's task repository, or null if the controller is missing or unsupported. */
  TaskRepository taskRepository();

  boolean hasReceivedOperation();
}

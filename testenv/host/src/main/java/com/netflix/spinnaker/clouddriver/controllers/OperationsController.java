package com.netflix.spinnaker.clouddriver.controllers;

import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import com.netflix.spinnaker.clouddriver.orchestration.AtomicOperation;
import com.netflix.spinnaker.clouddriver.orchestration.OrchestrationProcessor;
import java.util.List;

/** A stub of Clouddriver's class of this name, with the fields that the plugin replaces. The host runs no tasks. */
public class OperationsController {
  private TaskRepository taskRepository;
  private OrchestrationProcessor orchestrationProcessor = new Processor();

  private static final class Processor implements OrchestrationProcessor {
    private TaskRepository taskRepository;

    @Override
    @SuppressWarnings("rawtypes") // The interface takes a list of raw operations.
    public Task process(String cloudProvider, List<AtomicOperation> operations, String key) {
      throw new UnsupportedOperationException("the plugin host runs no tasks");
    }
  }
}

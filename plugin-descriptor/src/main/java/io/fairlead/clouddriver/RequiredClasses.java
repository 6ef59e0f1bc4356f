package io.fairlead.clouddriver;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * Lists the classes without which the plugin must stay disabled. The JVM resolves a class only when it is first used,
 * so a class that has moved would otherwise stop Clouddriver's startup or fail a deployment halfway. A test compares
 * these lists with the compiled plugin.
 */
final class RequiredClasses {
  /** The classes that the core needs. */
  static final List<String> NAMES = List.of(
      "com.netflix.spinnaker.cats.agent.Agent",
      "com.netflix.spinnaker.cats.agent.AgentDataType",
      "com.netflix.spinnaker.cats.agent.AgentDataType$Authority",
      "com.netflix.spinnaker.cats.agent.AgentExecution",
      "com.netflix.spinnaker.cats.agent.AgentScheduler",
      "com.netflix.spinnaker.cats.agent.CacheResult",
      "com.netflix.spinnaker.cats.agent.CachingAgent",
      "com.netflix.spinnaker.cats.agent.ExecutionInstrumentation",
      "com.netflix.spinnaker.cats.cache.CacheData",
      "com.netflix.spinnaker.cats.cache.DefaultCacheData",
      "com.netflix.spinnaker.cats.provider.Provider",
      "com.netflix.spinnaker.cats.provider.ProviderCache",
      "com.netflix.spinnaker.cats.provider.ProviderRegistry",
      "com.netflix.spinnaker.clouddriver.data.task.Status",
      "com.netflix.spinnaker.clouddriver.data.task.Task",
      "com.netflix.spinnaker.clouddriver.data.task.TaskRepository",
      "com.netflix.spinnaker.clouddriver.jobs.JobExecutionException",
      "com.netflix.spinnaker.clouddriver.jobs.JobExecutor",
      "com.netflix.spinnaker.clouddriver.jobs.JobRequest",
      "com.netflix.spinnaker.clouddriver.jobs.JobResult",
      "com.netflix.spinnaker.clouddriver.jobs.JobResult$JobResultBuilder",
      "com.netflix.spinnaker.clouddriver.jobs.JobResult$Result",
      "com.netflix.spinnaker.clouddriver.jobs.local.ReaderConsumer",
      "com.netflix.spinnaker.credentials.Credentials",
      "com.netflix.spinnaker.credentials.CredentialsRepository",
      "com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader",
      "com.netflix.spinnaker.credentials.definition.CredentialsDefinition",
      "com.netflix.spinnaker.credentials.definition.CredentialsDefinitionSource",
      "com.netflix.spinnaker.credentials.definition.CredentialsParser",
      "org.springframework.context.ApplicationEvent",
      "org.springframework.context.ApplicationListener",
      "org.springframework.core.ResolvableType",
      "org.springframework.core.env.ConfigurableEnvironment",
      "org.springframework.core.env.EnumerablePropertySource",
      "org.springframework.core.env.Environment",
      "org.springframework.core.env.MutablePropertySources",
      "org.springframework.core.env.PropertySource",
      "org.springframework.util.ClassUtils",
      "org.springframework.util.ReflectionUtils");

  /** The additional classes without which an optional part is skipped, by the name of the part. */
  static final Map<String, List<String>> BY_PART = Map.of(
      "inspections", List.of("org.springframework.beans.BeanUtils"),
      "health", List.of("org.springframework.web.bind.annotation.ResponseStatus"),
      "rollout", List.of(
          "com.netflix.spinnaker.clouddriver.data.task.DefaultTask",
          "com.netflix.spinnaker.clouddriver.orchestration.AtomicOperation",
          "com.netflix.spinnaker.clouddriver.orchestration.events.OperationEvent"));

  private RequiredClasses() {}

  /** Returns the names of the given classes that this Clouddriver lacks. */
  static List<String> findMissing(List<String> names) {
    List<String> missing = new ArrayList<>();
    for (String name : names) {
      try {
        Class.forName(name, false, RequiredClasses.class.getClassLoader());
      } catch (ClassNotFoundException | LinkageError e) {
        missing.add(name);
      }
    }
    return missing;
  }
}

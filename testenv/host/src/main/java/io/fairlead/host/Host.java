package io.fairlead.host;

import com.netflix.spinnaker.clouddriver.config.LocalJobConfig;
import com.netflix.spinnaker.clouddriver.jobs.JobExecutor;
import com.netflix.spinnaker.clouddriver.kubernetes.config.KubernetesAccountProperties;
import com.netflix.spinnaker.clouddriver.kubernetes.config.KubernetesAccountProperties.ManagedAccount;
import com.netflix.spinnaker.clouddriver.kubernetes.security.KubernetesNamedAccountCredentials;
import com.netflix.spinnaker.config.PluginsAutoConfiguration;
import com.netflix.spinnaker.config.YamlResourceLoaderSdkConfiguration;
import com.netflix.spinnaker.credentials.NoopCredentialsLifecycleHandler;
import com.netflix.spinnaker.credentials.CredentialsRepository;
import com.netflix.spinnaker.credentials.MapBackedCredentialsRepository;
import com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader;
import com.netflix.spinnaker.credentials.definition.BasicCredentialsLoader;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinitionSource;
import com.netflix.spinnaker.credentials.definition.CredentialsParser;
import java.io.File;
import java.io.IOException;
import java.util.Map;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.core.env.Environment;

/**
 * Boots a plugin as Clouddriver does: kork's plugin manager loads it from the plugins directory, before any bean exists,
 * into a context with Clouddriver's own JobExecutor and a credentials loader that is wired as that of the Kubernetes
 * provider. Tests reach both by {@link Endpoint}.
 */
@Configuration
@Import({PluginsAutoConfiguration.class, YamlResourceLoaderSdkConfiguration.class, LocalJobConfig.class})
public class Host {
  public static void main(String[] arguments) {
    new SpringApplicationBuilder(Host.class)
        .web(WebApplicationType.NONE)
        .properties(Map.of(
            "spring.config.name", "clouddriver", "spring.main.allow-bean-definition-overriding", "true"))
        .run(arguments);
  }

  @Bean
  KubernetesAccountProperties kubernetesAccountProperties(Environment environment) {
    return Binder.get(environment).bindOrCreate("kubernetes", KubernetesAccountProperties.class);
  }

  @Bean
  CredentialsRepository<KubernetesNamedAccountCredentials> kubernetesCredentialsRepository() {
    return new MapBackedCredentialsRepository<>("kubernetes", new NoopCredentialsLifecycleHandler<>());
  }

  @Bean
  CredentialsParser<ManagedAccount, KubernetesNamedAccountCredentials> kubernetesCredentialsParser(JobExecutor jobs,
      Environment environment) {
    // If this file exists at startup, the host acts like a Clouddriver that no longer runs kubectl.
    String marker = environment.getProperty("host.bypass-executor-file");
    boolean bypassExecutor = marker != null && new File(marker).exists();
    return account -> new KubernetesNamedAccountCredentials(account, bypassExecutor ? null : jobs);
  }

  /** A source that a plugin brings takes the place of the configuration. */
  @Bean
  AbstractCredentialsLoader<KubernetesNamedAccountCredentials> kubernetesCredentialsLoader(
      ObjectProvider<CredentialsDefinitionSource<ManagedAccount>> source, KubernetesAccountProperties configured,
      CredentialsParser<ManagedAccount, KubernetesNamedAccountCredentials> parser,
      CredentialsRepository<KubernetesNamedAccountCredentials> repository) {
    return new BasicCredentialsLoader<>(source.getIfAvailable(() -> configured::getAccounts), parser, repository);
  }

  @Bean
  Endpoint endpoint(Environment environment, JobExecutor jobs,
      CredentialsRepository<KubernetesNamedAccountCredentials> accounts, ObjectProvider<HealthIndicator> health) throws IOException {
    return new Endpoint(environment.getRequiredProperty("server.port", Integer.class), jobs, accounts, health);
  }
}

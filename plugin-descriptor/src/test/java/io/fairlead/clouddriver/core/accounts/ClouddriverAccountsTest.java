package io.fairlead.clouddriver.core.accounts;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.netflix.spinnaker.clouddriver.kubernetes.config.KubernetesConfigurationProperties;
import com.netflix.spinnaker.clouddriver.kubernetes.config.KubernetesConfigurationProperties.ManagedAccount;
import com.netflix.spinnaker.clouddriver.kubernetes.security.KubernetesCredentials;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import io.fairlead.clouddriver.core.base.Clouddriver;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;

/** Uses fakes of the types that are specific to Clouddriver 1.26. */
class ClouddriverAccountsTest {
  @Test
  void findsAndParsesAccountsInOldReleases() throws Exception {
    DefaultListableBeanFactory beans = new DefaultListableBeanFactory();
    beans.registerSingleton("properties", new KubernetesConfigurationProperties());
    beans.registerSingleton("factory", new KubernetesCredentials.Factory());
    ClouddriverAccounts accounts = new ClouddriverAccounts(beans, new Clouddriver(beans));
    CredentialsDefinition account = (CredentialsDefinition) accounts.configuredAccounts().get(0);
    assertEquals("stock", accounts.parser().parse(account).getName());
    assertEquals(Map.of(), new Clouddriver(beans).cacheSettings());
    ManagedAccount nameless = new ManagedAccount();
    nameless.name = "";
    assertEquals("Account name for Kubernetes provider missing.",
        assertThrows(IllegalStateException.class, () -> accounts.parser().parse(nameless)).getMessage());
  }
}

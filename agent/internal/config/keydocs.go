package config

// keyDoc documents a supported key, for docs/reference/agent-configuration.md and the JSON Schema.
type keyDoc struct{ defaultValue, description string }

// keyDocs returns the documentation by key path. A test checks that it covers exactly the supported keys.
func keyDocs() map[string]keyDoc {
	all := map[string]keyDoc{}
	for prefix, docs := range map[string]map[string]keyDoc{
		"clouddriver.": bridgeKeyDocs(), "kubernetes.accounts[].": accountKeyDocs(), "secrets.": secretKeyDocs(),
		"": otherKeyDocs(),
	} {
		for name, m := range docs {
			all[prefix+name] = m
		}
	}
	return all
}

func bridgeKeyDocs() map[string]keyDoc {
	return map[string]keyDoc{
		"grpc":           {"`spin-clouddriver-grpc:9091`", "Bridge address, as `host:port`."},
		"insecure":       {"`false`", "Connect without TLS. Takes effect only together with `auth.plaintext`, or with a client certificate and `tls.pin`."},
		"noProxy":        {"`false`", "Ignore `HTTPS_PROXY` when connecting to the bridge."},
		"tls.pin":        {"`FAIRLEAD_PIN`, or the file `pin`", "CA pin of the bridges, from `fairlead status`. Separate multiple pins with commas."},
		"tls.cacertFile": {"public CAs", "PEM file with the CAs that issue the bridge certificates. Ignored if a pin is set, except behind a proxy that terminates TLS."},
		"tls.serverName": {"the host of `grpc`", "Server name to verify in the bridge certificate."},
		"tls.proxied": {"`false`", "Set if a proxy terminates TLS between the agent and the bridge. " +
			"The agent then verifies the bridge inside the gRPC stream. Requires `tls.pin`."},
		"tls.clientCertFile":        {"", "PEM file with a client certificate that authenticates the agent instead of a token. Reloaded when it changes."},
		"tls.clientKeyFile":         {"`clientCertFile`", "PEM file with the private key of the client certificate."},
		"tls.clientKeyFilePassword": {"", "Password for an encrypted private key."},
		"tls.clientKeyPassword":     {"", "Alias for `clientKeyFilePassword`, used in the Armory Scale Agent documentation."},
		"tls.clientKeyPasswordFile": {"", "File that contains the password for the private key."},
		"auth.token": {"`FAIRLEAD_TOKEN`", "Enrollment token from `fairlead token create`. Prefer `tokenFile`. " +
			"A token that Fairlead did not issue is sent as a bearer token for a proxy."},
		"auth.tokenFile": {"the file `token`", "File that contains the enrollment token."},
		"auth.plaintext": {"`false`", "With `insecure: true`, allow the token to be sent without TLS. " +
			"Use this setting if a service mesh encrypts the traffic."},
		"auth.serviceAccountTokenFile":             {"", "File with a projected Kubernetes service account token that authenticates the agent instead of an enrollment token."},
		"auth.certificateFile":                     {"", "File in which the agent stores the certificate issued for its token, so that the certificate survives restarts."},
		"auth.certificateSecret":                   {"", "Kubernetes Secret in which the agent stores its certificate, as an alternative to `certificateFile`."},
		"auth.tokenCommand.command":                {"", "Command that prints a bearer token for a proxy between the agent and the bridge."},
		"auth.tokenCommand.args":                   {"", "Arguments for the token command."},
		"auth.tokenCommand.format":                 {"`raw`", "Output format of the token command: `raw` (only the token) or `json` (an object with a `token` field)."},
		"auth.tokenCommand.refreshIntervalSeconds": {"`0`", "Interval between runs of the token command. With 0, the command runs again only after a rejected connection."},
		"backoff.baseDelay":                        {"`1000000000`", "Initial delay before the agent retries a connection, in nanoseconds. The default is 1 second."},
		"backoff.maxDelay":                         {"`120000000000`", "Maximum retry delay, in nanoseconds. The default is 2 minutes."},
		"backoff.multiplier":                       {"`1.6`", "Factor by which the delay grows after each retry."},
		"backoff.jitter":                           {"`0.2`", "Random variation of the retry delay, as a fraction from 0 to 1."},
	}
}

func accountKeyDocs() map[string]keyDoc {
	return map[string]keyDoc{
		"name":                              {"", "Account name in Spinnaker. Required."},
		"kubeconfigFile":                    {"", "Path to the cluster's kubeconfig, or a [secret reference](credentials.md)."},
		"server":                            {"", "If set, the kubeconfig must have this API server address. Ignored with `serviceAccount`."},
		"kubeconfigContents":                {"", "Alternative setting for a secret reference to the kubeconfig. An inline kubeconfig is rejected."},
		"serviceAccount":                    {"`false`", "Use the agent's service account to access the cluster that the agent runs in, instead of a kubeconfig."},
		"context":                           {"the current context", "Kubeconfig context to use."},
		"insecure":                          {"`false`", "Skip verification of the API server certificate."},
		"noProxy":                           {"`false`", "Ignore proxy environment variables for this API server."},
		"namespaces":                        {"all", "Limit Spinnaker to these namespaces. Only RBAC limits the agent itself."},
		"defaultNamespace":                  {"the namespace of the context or the pod", "Namespace for manifests and operations that specify none."},
		"omitNamespaces":                    {"none", "Exclude these namespaces from the account."},
		"kinds":                             {"all", "Cache only these kinds, such as `deployment` or `CronTab.stable.example.com`."},
		"omitKinds":                         {"none", "Do not cache these kinds. Only RBAC limits the kinds that pipelines can use."},
		"onlyNamespacedResources":           {"`false`", "Do not request cluster-scoped resources. Requires `namespaces`."},
		"onlySpinnakerManaged":              {"`false`", "Show only resources that Spinnaker deployed."},
		"customResourceDefinitions[].kind":  {"", "Kind and API group of a custom resource whose definition the agent is not permitted to read."},
		"customResourceDefinitions[].scope": {"`Namespaced`", "Scope of the custom resource: `Namespaced` or `Cluster`."},
		"permissions": {"all users", "Fiat roles that have `READ`, `WRITE`, `EXECUTE` or `CREATE` permission. " +
			"If the value is invalid, the account is rejected."},
		"requiredGroupMembership":              {"all users", "Roles that are allowed to use the account."},
		"environment":                          {"the account name", "Passed to Clouddriver."},
		"accountType":                          {"the account name", "Passed to Clouddriver."},
		"debug":                                {"`false`", "Passed to Clouddriver."},
		"metrics":                              {"`false`", "Let Clouddriver read container resource usage."},
		"namingStrategy":                       {"`kubernetesAnnotations`", "Strategy that Clouddriver uses to map a resource to its application during deployments."},
		"cacheAllApplicationRelationships":     {"`false`", "Passed to Clouddriver."},
		"customResources[].kubernetesKind":     {"", "Kind and API group of a custom resource to configure in Clouddriver."},
		"customResources[].spinnakerKind":      {"`unclassified`", "Spinnaker kind of the custom resource, such as `serverGroups` or `loadBalancers`."},
		"customResources[].deployPriority":     {"`100`", "Deployment order of the custom resource. Lower values are deployed first."},
		"customResources[].versioned":          {"`false`", "Create a new version of the resource on every deployment."},
		"customResources[].namespaced":         {"`true`", "Whether the custom resource is namespaced."},
		"cachingPolicies[].kubernetesKind":     {"", "Kind that the caching policy applies to."},
		"cachingPolicies[].maxEntriesPerAgent": {"", "Maximum number of resources of this kind that Clouddriver shows."},
		"labels":                               {"none", "Labels that [groups](../groups/README.md) use to select the account."},
		"rawResourcesEndpointConfig":           {"all kinds", "Kinds to include in (`kindExpressions`) or exclude from (`omitKindExpressions`) Clouddriver's raw resources endpoint."},
	}
}

func secretKeyDocs() map[string]keyDoc {
	return map[string]keyDoc{
		"refreshSeconds":                {"`30`", "Interval at which secrets are reloaded, in seconds."},
		"vault.enabled":                 {"true if `url` is set", "Read secrets from Vault."},
		"vault.url":                     {"`VAULT_ADDR`", "Vault address, such as `https://HOST:8200`."},
		"vault.namespace":               {"`VAULT_NAMESPACE`", "Vault Enterprise namespace."},
		"vault.noProxy":                 {"`false`", "Ignore proxy environment variables for Vault."},
		"vault.authMethod":              {"", "Vault auth method: `KUBERNETES`, `TOKEN`, `USERPASS` or `APPROLE`. Omit it if `url` is a proxy that adds the token."},
		"vault.path":                    {"the method's default path", "Mount path of the auth method."},
		"vault.role":                    {"", "Vault role for the `KUBERNETES` method."},
		"vault.serviceAccountTokenFile": {"the pod's token", "Service account token file for the `KUBERNETES` method."},
		"vault.token":                   {"`VAULT_TOKEN`", "Token for the `TOKEN` method. Prefer `tokenFile`."},
		"vault.tokenFile":               {"", "Token file for the `TOKEN` method."},
		"vault.username":                {"", "User name for the `USERPASS` method."},
		"vault.password":                {"", "Password for the `USERPASS` method. Prefer `passwordFile`."},
		"vault.passwordFile":            {"", "Password file for the `USERPASS` method."},
		"vault.userAuthPath":            {"`path`", "Mount path of the `USERPASS` method."},
		"vault.roleId":                  {"", "Role ID for the `APPROLE` method."},
		"vault.secretId":                {"", "Secret ID for the `APPROLE` method. Prefer `secretIdFile`. Omit both for a role with `bind_secret_id=false`."},
		"vault.secretIdFile":            {"", "Secret ID file for the `APPROLE` method."},
		"vault.tls.cacertFile":          {"`VAULT_CACERT`, `VAULT_CACERT_BYTES`, `VAULT_CAPATH` or public CAs", "PEM file with the CAs that issue the Vault certificate."},
		"vault.tls.serverName":          {"`VAULT_TLS_SERVER_NAME` or the host of `url`", "Server name to verify in the Vault certificate."},
		"vault.tls.clientCertFile":      {"`VAULT_CLIENT_CERT`", "PEM file with a client certificate for Vault."},
		"vault.tls.clientKeyFile":       {"`VAULT_CLIENT_KEY`", "PEM file with the private key of the client certificate."},
		"vault.tls.insecureSkipVerify":  {"`false`", "Skip verification of the Vault certificate. A server that impersonates Vault could then supply any kubeconfig."},
	}
}

func otherKeyDocs() map[string]keyDoc {
	return map[string]keyDoc{
		"kubernetes.noProxy":            {"`false`", "Ignore proxy environment variables for all API servers."},
		"kubernetes.reconnectTimeoutMs": {"`5000`", "Delay before the agent reconnects after a bridge connection closes, in milliseconds."},
		"kubernetes.watchCheckSeconds": {"`120`", "Interval between [checks of each watch](caching.md#watch-checks) " +
			"against the cluster, in seconds. 0 disables the checks."},
		"kubernetes.cacheFields": {"`reduced`", "`reduced` sends [only the fields that are read](data.md) to " +
			"the cache, and `full` sends whole manifests."},
		"kubernetes.execPlugins": {"none", "Exec plugins that kubeconfigs are allowed to run, by name or path. " +
			"See [credentials](credentials.md#other-exec-plugins)."},
		"kubernetes.impersonate.enabled": {"`false`", "Run operations as the Spinnaker user who requested them, " +
			"so that the cluster's RBAC and audit log apply to that user. " +
			"See [security](access.md#impersonation)."},
		"kubernetes.impersonate.prefix": {"", "Prefix for impersonated user names, such as `spinnaker:`."},
		"kubernetes.impersonate.groups": {"none", "Kubernetes groups of the impersonated users."},
		"kubernetes.serverSideApply.enabled": {"`allowed`", "When to use server-side apply: `always`, `never` or `allowed`. " +
			"With `allowed`, a manifest opts in with the annotation `agent-k8s.armory.io/serverside-apply: enabled`."},
		"kubernetes.serverSideApply.kinds[].kind":    {"", "Kind for which to override the server-side apply mode, such as `ConfigMap` or `Deployment.apps`."},
		"kubernetes.serverSideApply.kinds[].enabled": {"", "Server-side apply mode for this kind."},
		"logging.level":                      {"`info`", "Log level: `error`, `warn`, `info` or `debug`. The environment variable `LOG_LEVEL` takes precedence."},
		"logging.format":                     {"`text`", "Log format: `text` or `json`."},
		"logging.fields":                     {"", "Fields to add to every log record."},
		"logging.file":                       {"none", "Path to the log file."},
		"logging.multiWrite":                 {"`true`", "Log to standard error as well as to the file."},
		"logging.maxSizeMb":                  {"`1`", "Size at which the log file is rotated, in MB."},
		"logging.maxBackups":                 {"`10`", "Number of rotated log files to keep."},
		"logging.maxAgeDays":                 {"`10`", "Number of days to keep rotated log files."},
		"logging.localTime":                  {"`true`", "Use local time instead of UTC in the names of rotated log files."},
		"logging.compress":                   {"`false`", "Compress rotated log files."},
		"server.host":                        {"all addresses", "Listen address of the HTTP server for probes and `/accounts`."},
		"server.port":                        {"`8082`", "Port of the HTTP server."},
		"server.ssl.enabled":                 {"`false`", "Enable HTTPS on the HTTP server."},
		"server.ssl.certFile":                {"", "PEM file with the server certificate."},
		"server.ssl.keyFile":                 {"`certFile`", "PEM file with the private key of the server certificate."},
		"server.ssl.keyFilePassword":         {"", "Password for an encrypted private key."},
		"server.ssl.keyPassword":             {"", "Alias for `keyFilePassword`."},
		"server.ssl.clientAuth":              {"`none`", "Client certificate policy: `none`, `request`, `any`, `want` or `need`."},
		"server.ssl.caCertFile":              {"`certFile`", "PEM file with the CAs that issue client certificates."},
		"prometheus.enabled":                 {"`false`", "Serve [metrics](metrics.md)."},
		"prometheus.port":                    {"`8008`", "Port of the metrics endpoint."},
		"prometheus.replacedNames":           {"`false`", "Also export metrics under their Armory Scale Agent names."},
		"pprof.enabled":                      {"`false`", "Serve Go pprof profiles."},
		"pprof.port":                         {"`6060`", "Port of the pprof endpoint."},
		"dynamicAccountsEnabled":             {"`true`", "Accept [dynamic accounts](dynamic-accounts.md#agent-selection). Set it to `false` for an agent that must not receive other clusters' credentials."},
		"clouddriver.dynamicAccountsEnabled": {"`true`", "Alias for `dynamicAccountsEnabled`. If either is `false`, the agent accepts no dynamic accounts."},
		"kubernetes.dynamicAccountsOnly":     {"`false`", "Ignore `kubernetes.accounts`, and serve only dynamic accounts."},
		"timeoutSeconds":                     {"`0`", "Timeout for each API server request except watches, in seconds. 0 disables the timeout."},
		"zoneId":                             {"see [migration](../guides/migrate-from-armory.md#2-install-fairlead-agents)", "Zone of the agent. Replicas of an agent share a zone, and [dynamic accounts](dynamic-accounts.md#agent-selection) can be assigned by zone."},
	}
}

package config

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
)

// Key is one key of the configuration.
type Key struct {
	// Path is the key's dotted path, such as "database.passwordFile".
	Path string
	// Default is the default value, or empty if there is none.
	Default string
	// Doc is the key's description, in Markdown.
	Doc string

	field func(*Config) any
}

// Setting is a key and its value.
type Setting struct {
	Path  string
	Value any
}

// Settings lists every key with its value, with the database password redacted. No other value is a secret, because
// secrets are kept in files.
func (c *Config) Settings() []Setting {
	list := make([]Setting, 0, len(keys))
	for i := range keys {
		value := reflect.ValueOf(keys[i].field(c)).Elem().Interface()
		if keys[i].Path == "database.dsn" {
			value = dsn.Redact(c.Database.DSN)
		}
		if d, ok := value.(time.Duration); ok {
			value = d.String()
		}
		list = append(list, Setting{keys[i].Path, value})
	}
	return list
}

// ChangedSettings returns the paths of the settings that differ between two configurations.
func ChangedSettings(before, after *Config) (paths []string) {
	for _, k := range keys {
		isChanged := !reflect.DeepEqual(k.field(before), k.field(after))
		// Setting the interval to its default value also has an effect.
		if k.Path == "cache.checkInterval" && before.Cache.IsCheckIntervalSet != after.Cache.IsCheckIntervalSet {
			isChanged = true
		}
		if isChanged {
			paths = append(paths, k.Path)
		}
	}
	return paths
}

// DSNPassword returns the password in a DSN, or "" if there is none.
func DSNPassword(text string) string { return dsn.Password(text) }

// Keys lists every key in the order in which they are documented.
func Keys() []Key { return append([]Key(nil), keys...) }

var keys = []Key{
	{"name", "", "Name of this bridge, unique within the installation. Defaults to the hostname (the pod name in Kubernetes).",
		func(c *Config) any { return &c.Name }},
	{"keyFile", "", "Required. File with the encryption key for secrets in the database. All bridges must use the same key. " +
		"Create the file with `fairlead-bridge key create FILE`.",
		func(c *Config) any { return &c.KeyFile }},
	{"database.dsn", "",
		"Required. The database (Clouddriver's in SQL mode), as a JDBC URL for [MySQL](databases.md#mysql) or " +
			"[PostgreSQL](databases.md#postgresql), as a `postgres://` URL, or in go-sql-driver/mysql format: " +
			"`clouddriver@tcp(mysql:3306)/clouddriver?tls=true`.",
		func(c *Config) any { return &c.Database.DSN }},
	{"database.user", "", "Database user. Overrides the user in `database.dsn`.",
		func(c *Config) any { return &c.Database.User }},
	{"database.passwordFile", "",
		"File with the database password. Overrides a password in the DSN. Read for each new connection.",
		func(c *Config) any { return &c.Database.PasswordFile }},
	{"database.caFile", "",
		"PEM file with the CAs that verify the database's certificate. Enables TLS. Reloaded on change.",
		func(c *Config) any { return &c.Database.CAFile }},
	{"database.maxConnections", "16", "Maximum number of database connections.",
		func(c *Config) any { return &c.Database.MaxConnections }},
	{"agents.address", ":9091", "Listen address for agents (gRPC over TLS).",
		func(c *Config) any { return &c.Agents.Address }},
	{"agents.plaintext", "false",
		"Accept agent connections without TLS. Use only behind a proxy that terminates TLS.",
		func(c *Config) any { return &c.Agents.Plaintext }},
	{"agents.tls.names", "",
		"DNS names and IP addresses to include in the certificate presented to agents, such as the bridge's Service name.",
		func(c *Config) any { return &c.Agents.TLSNames }},
	{"agents.advertise", "",
		"Bridge address that `fairlead agent join` prints. Defaults to the first entry of `agents.tls.names` with the port of `agents.address`.",
		func(c *Config) any { return &c.Agents.Advertise }},
	{"agents.registry", "",
		"Registry with the agent image and chart, such as `registry.example.com/fairlead`, for `fairlead agent join`.",
		func(c *Config) any { return &c.Agents.Registry }},
	{"agents.imagePullSecret", "", "Image pull Secret in the agent's namespace, for `fairlead agent join`.",
		func(c *Config) any { return &c.Agents.ImagePullSecret }},
	{"agents.directAddress", "", "Address that reaches this specific bridge. Agents redirected by another bridge try this address first. " +
		"A custom certificate must include its hostname.",
		func(c *Config) any { return &c.Agents.DirectAddress }},
	{"agents.heartbeat", "15s",
		"Heartbeat interval between agent and bridge. " +
			"The connection is considered lost after two silent intervals. " +
			"Must be shorter than the idle timeout of any proxy or load balancer.",
		func(c *Config) any { return &c.Agents.Heartbeat }},
	{"agents.maximumAge", "30m",
		"Maximum connection age (±20%), after which an agent reconnects. This spreads agents across bridges. " +
			"Must be shorter than the connection lifetime limit of any proxy or load balancer. 0 means no limit.",
		func(c *Config) any { return &c.Agents.MaximumAge }},
	{"agents.maximumSessions", "20000",
		"Maximum number of agents connected to this bridge. The bridge's memory limit can lower it. Additional agents are rejected and retry. 0 means that only memory counts.",
		func(c *Config) any { return &c.Agents.MaximumSessions }},
	{"agents.maximumSessionsPerIdentity", "10000",
		"Maximum number of agents on this bridge that share one identity, such as an enrollment token. 0 means no limit.",
		func(c *Config) any { return &c.Agents.MaximumSessionsPerIdentity }},
	{"agents.proxied", "false",
		"Set to true if a proxy between the agents and the bridge terminates TLS. " +
			"See [TLS-terminating proxies](access.md#proxies-that-terminate-tls).",
		func(c *Config) any { return &c.Agents.Proxied }},
	{"agents.tls.certFile", "",
		"Custom server certificate in PEM format, including intermediate certificates. All certificate files are reloaded on change.",
		func(c *Config) any { return &c.Agents.TLS.CertFile }},
	{"agents.tls.keyFile", "", "Private key for `agents.tls.certFile` in PEM format (PKCS #8, PKCS #1 or EC), optionally encrypted.",
		func(c *Config) any { return &c.Agents.TLS.KeyFile }},
	{"agents.tls.keyPasswordFile", "", "File with the password for an encrypted private key.",
		func(c *Config) any { return &c.Agents.TLS.KeyPasswordFile }},
	{"agents.tls.caFile", "",
		"Certificate of the CA that issued `agents.tls.certFile`, so that agents can pin the CA. With cert-manager, use `ca.crt`.",
		func(c *Config) any { return &c.Agents.TLS.CAFile }},
	{"agents.tls.clientCaFile", "",
		"CAs that verify custom agent certificates.",
		func(c *Config) any { return &c.Agents.TLS.ClientCAFile }},
	{"agents.tls.clientCrlFile", "",
		"Certificate revocation lists for `agents.tls.clientCaFile`, in PEM or DER format.",
		func(c *Config) any { return &c.Agents.TLS.ClientCRLFile }},
	{"agents.certificates", "",
		"Rules that map custom agent certificates to accounts. See [agent certificates](access.md#agent-certificates).",
		func(c *Config) any { return &c.Agents.Certificates }},
	{"agents.serviceAccounts", "", "Rules that map Kubernetes service account tokens to accounts. " +
		"See [service account tokens](access.md#service-account-tokens).",
		func(c *Config) any { return &c.Agents.ServiceAccounts }},
	{"peers.address", ":9093",
		"Listen address for other bridges, which relay operations to agents connected to this bridge. An empty value disables the listener.",
		func(c *Config) any { return &c.Peers.Address }},
	{"peers.advertise", "",
		"Address advertised to other bridges. Defaults to the IP address used to reach the database, or the pod's address behind a local database proxy, with the port of `peers.address`.",
		func(c *Config) any { return &c.Peers.Advertise }},
	{"plugin.address", "127.0.0.1:9092",
		"Listen address for the plugin. Must be a loopback address unless `plugin.mutualTLS` is set.",
		func(c *Config) any { return &c.Plugin.Address }},
	{"plugin.secretFile", "",
		"File with the plugin's shared secret, on a volume that only Clouddriver and the bridge mount. Created if it does not exist. " +
			"Required unless `plugin.mutualTLS` is set.",
		func(c *Config) any { return &c.Plugin.SecretFile }},
	{"plugin.mutualTLS", "false",
		"Use mutual TLS so that the plugin can connect over the network. See [the plugin endpoint](access.md#plugin-authentication).",
		func(c *Config) any { return &c.Plugin.MutualTLS }},
	{"plugin.tls.names", "",
		"Names to include in the certificate presented to the plugin, in addition to `agents.tls.names`.",
		func(c *Config) any { return &c.Plugin.TLS.Names }},
	{"plugin.tls.certFile", "",
		"Custom server certificate for the plugin endpoint, in PEM format.",
		func(c *Config) any { return &c.Plugin.TLS.CertFile }},
	{"plugin.tls.keyFile", "", "Private key for `plugin.tls.certFile` in PEM format.",
		func(c *Config) any { return &c.Plugin.TLS.KeyFile }},
	{"plugin.tls.keyPasswordFile", "", "File with the password for an encrypted private key.",
		func(c *Config) any { return &c.Plugin.TLS.KeyPasswordFile }},
	{"plugin.tls.caFile", "", "Certificate of the CA that issued `plugin.tls.certFile`.",
		func(c *Config) any { return &c.Plugin.TLS.CAFile }},
	{"plugin.tls.clientCaFile", "",
		"CAs that verify custom plugin certificates.",
		func(c *Config) any { return &c.Plugin.TLS.ClientCAFile }},
	{"plugin.tls.clientCrlFile", "", "Certificate revocation lists for `plugin.tls.clientCaFile`.",
		func(c *Config) any { return &c.Plugin.TLS.ClientCRLFile }},
	{"plugin.tls.clientNames", "",
		"DNS name and URI patterns. A custom plugin certificate must match at least one. " +
			"Required with `clientCaFile`, because a plugin can run commands on every account.",
		func(c *Config) any { return &c.Plugin.TLS.ClientNames }},
	{"plugin.shutdownTimeout", "",
		"How long the bridge keeps running after SIGTERM so that Clouddriver can finish its tasks. " +
			"Defaults to `11m` in Clouddriver's pod, which is slightly below Spinnaker's " +
			"`terminationGracePeriodSeconds`, and to `0s` elsewhere. " +
			"The install manifests set `11m` in the environment, so use the variable to change it.",
		func(c *Config) any { return &c.Plugin.ShutdownTimeout }},
	{"admin.address", "127.0.0.1:8082",
		"Listen address for the CLI, the console and health probes. See [the admin API](access.md#admin-api).",
		func(c *Config) any { return &c.Admin.Address }},
	{"admin.plaintext", "false",
		"Allow other hosts to call the admin API without TLS. Tokens and kubeconfigs then cross the network unencrypted.",
		func(c *Config) any { return &c.Admin.Plaintext }},
	{"admin.tokenFile", "", "Required. File with the admin API token. Created if it does not exist.",
		func(c *Config) any { return &c.Admin.TokenFile }},
	{"admin.oidc", "", "Rules that map OIDC tokens to user roles. See [identity providers](access.md#openid-connect-rules).",
		func(c *Config) any { return &c.Admin.OIDC }},
	{"admin.externalURL", "", "URL at which users open the console, such as `https://fairlead.example.com`. Stages link to their rollouts there. Required with `admin.sso.clientID`.",
		func(c *Config) any { return &c.Admin.ExternalURL }},
	{"admin.sso.clientID", "", "The console's client at the identity provider. Enables [single sign-on](../guides/security.md#4-set-up-single-sign-on). Must be an audience in `admin.oidc`.",
		func(c *Config) any { return &c.Admin.SSO.ClientID }},
	{"admin.sso.clientSecretFile", "", "File with the secret of the console's client. Omit it for a public client.",
		func(c *Config) any { return &c.Admin.SSO.ClientSecretFile }},
	{"admin.sso.cliClientID", "", "Public client for `fairlead login`. Defaults to `clientID` if that client has no secret.",
		func(c *Config) any { return &c.Admin.SSO.CLIClientID }},
	{"admin.sso.cliPublicSecret", "", "Secret of a [Google desktop client](access.md#google). **The bridge publishes it without authentication**.",
		func(c *Config) any { return &c.Admin.SSO.CLIPublicSecret }},
	{"admin.sso.cliRedirectURL", "http://127.0.0.1/callback", "Loopback redirect URL for `fairlead login`. Without a port, the CLI selects a free one.",
		func(c *Config) any { return &c.Admin.SSO.CLIRedirectURL }},
	{"admin.sso.issuer", "", "Identity provider to log in with. Required only if `admin.oidc` has several issuers for the client.",
		func(c *Config) any { return &c.Admin.SSO.Issuer }},
	{"admin.sso.scopes", "", "Scopes to request in addition to `openid`. Defaults to those of `profile`, `email`, `groups` and `offline_access` that the provider lists.",
		func(c *Config) any { return &c.Admin.SSO.Scopes }},
	{"admin.auditRetention", "9600h", "Retention period of the audit trail.",
		func(c *Config) any { return &c.Admin.AuditRetention }},
	{"metrics.address", ":8008", "Listen address for Prometheus metrics (`/metrics`). An empty value disables the listener.",
		func(c *Config) any { return &c.Metrics.Address }},
	{"metrics.agentInterval", "1m",
		"How often agents send their metrics, which the bridge serves at `/metrics/agents`. 0 disables forwarding.",
		func(c *Config) any { return &c.Metrics.AgentInterval }},
	{"metrics.summarizeAgents", "true",
		"Serve [nine series for each agent](metrics.md#forwarded-metrics), and totals for the others. " +
			"`false` serves every series of every agent.",
		func(c *Config) any { return &c.Metrics.SummarizeAgents }},
	{"cache.mode", CacheModeSQL,
		"`sql` writes Clouddriver's SQL cache. `polling` lets Clouddriver poll through the agents, which also works with Redis.",
		func(c *Config) any { return &c.Cache.Mode }},
	{"cache.tableNamespace", "", "Must match Clouddriver's `sql.table-namespace`.",
		func(c *Config) any { return &c.Cache.TableNamespace }},
	{"cache.maximumBodyBytes", "3145728", "Maximum size of a cached resource. Larger resources are skipped and reported.",
		func(c *Config) any { return &c.Cache.MaximumBodyBytes }},
	{"cache.queueBytes", "67108864", "Maximum size of the queue of cache updates. When the queue is full, agents pause sending.",
		func(c *Config) any { return &c.Cache.QueueBytes }},
	{"cache.maximumApplications", "10000",
		"Maximum number of applications per account. Additional applications are skipped and reported.",
		func(c *Config) any { return &c.Cache.MaximumApplications }},
	{"cache.maximumLinks", "5000000",
		"Maximum number of relationships between resources per account. Additional relationships are skipped and reported.",
		func(c *Config) any { return &c.Cache.MaximumLinks }},
	{"cache.workers", "4", "Number of concurrent transactions that write to the cache.",
		func(c *Config) any { return &c.Cache.Workers }},
	{"cache.checkInterval", "5m",
		"How often each account's cached kinds are compared with the cluster (±50%). " +
			"If this is not set, an installation with more than 50 accounts [compares hourly](caching.md#large-installations). " +
			"The `applications` rows are checked for external changes every 10 seconds.",
		func(c *Config) any { return &c.Cache.CheckInterval }},
	{"cache.verifyRowsPerSecond", "1000",
		"Maximum number of full rows per second that cache checks read to detect manual edits. " +
			"Above this rate, checks read only indexes. 0 means indexes only.",
		func(c *Config) any { return &c.Cache.VerifyRowsPerSecond }},
	{"cache.policies", "", "Per-account [cache policies](#caching-policies).",
		func(c *Config) any { return &c.Cache.Policies }},
	{"accounts.policies", "",
		"Per-account [log level, limits, health and life cycle settings](#account-policies).",
		func(c *Config) any { return &c.Accounts.Policies }},
	{"accounts.groups", "",
		"Groups, each of which deploys to many accounts under one name. See [groups](../groups/README.md).",
		func(c *Config) any { return &c.Accounts.Groups }},
	{"accounts.circuitBreakerPercent", "20",
		"Circuit breaker threshold, as a percentage of the accounts changed in the last ten minutes. " +
			"Group deployments are blocked while the latest change failed in more than this percentage, and in at least five accounts. 0 disables the circuit breaker.",
		func(c *Config) any { return &c.Accounts.CircuitBreakerPercent }},
	{"accounts.maximum", "20000",
		"Maximum number of accounts in the installation. Additional accounts are rejected. 0 means no limit.",
		func(c *Config) any { return &c.Accounts.Maximum }},
	{"accounts.maximumPerIdentity", "10000",
		"Maximum number of accounts per identity, such as an enrollment token. 0 means no limit.",
		func(c *Config) any { return &c.Accounts.MaximumPerIdentity }},
	{"accounts.maximumBytes", "268435456",
		"Maximum total size of all account declarations, which every bridge and Clouddriver keep in memory. 0 means no limit.",
		func(c *Config) any { return &c.Accounts.MaximumBytes }},
	{"accounts.maximumBytesPerIdentity", "134217728",
		"Maximum total size of account declarations per identity. 0 means no limit.",
		func(c *Config) any { return &c.Accounts.MaximumBytesPerIdentity }},
	{"accounts.removeAfter", "0s",
		"Remove an account and its cached resources after it has been disconnected for this long. 0 means never. An [account policy](#account-policies) can override it.",
		func(c *Config) any { return &c.Accounts.RemoveAfter }},
	{"accounts.dynamic.disabled", "false",
		"Reject requests to add, change or delete [dynamic accounts](dynamic-accounts.md). Existing dynamic accounts are kept.",
		func(c *Config) any { return &c.Accounts.Dynamic.Disabled }},
	{"accounts.dynamic.servers", "",
		"API server URLs that dynamic accounts may use, with `*` as a wildcard: `https://*.eks.amazonaws.com`. If empty, any HTTPS URL is allowed.",
		func(c *Config) any { return &c.Accounts.Dynamic.Servers }},
	{"accounts.dynamic.scan.stored", "",
		"Name patterns of accounts to import from Clouddriver's database (`account.storage`) as dynamic accounts. " +
			"See [importing accounts](dynamic-accounts.md#import-accounts-automatically).",
		func(c *Config) any { return &c.Accounts.Dynamic.Scan.Stored }},
	{"accounts.dynamic.scan.configured", "",
		"Name patterns of accounts to import from Clouddriver's configuration and any other account source.",
		func(c *Config) any { return &c.Accounts.Dynamic.Scan.Configured }},
	{"accounts.dynamic.scan.except", "", "Name patterns of accounts to exclude from both sources.",
		func(c *Config) any { return &c.Accounts.Dynamic.Scan.Except }},
	{"accounts.dynamic.scan.withoutInterception", "false",
		"Apply changes made through Clouddriver's `/credentials` API at the next scan instead of immediately.",
		func(c *Config) any { return &c.Accounts.Dynamic.Scan.WithoutInterception }},
	{"accounts.dynamic.scan.interval", "30s", "Interval between account scans.",
		func(c *Config) any { return &c.Accounts.Dynamic.Scan.Interval }},
	{"accounts.dynamic.scan.batch", "100", "Number of new accounts imported per batch.",
		func(c *Config) any { return &c.Accounts.Dynamic.Scan.Batch }},
	{"operations.mode", "failover",
		"How operations are assigned to an account's agents: `failover` or `distributed`. " +
			"See [operations](operations.md#load-balancing).",
		func(c *Config) any { return &c.Operations.Mode }},
	{"deck.url", "", "URL at which users open Deck, such as `https://spinnaker.example.com`. The console links rollouts to their pipeline executions there.",
		func(c *Config) any { return &c.Deck.URL }},
	{"fiat.url", "", "URL of Fiat, such as `http://spin-fiat:7003`. " +
		"The bridge triggers a role sync when accounts or their permissions change. " +
		"See [permissions](accounts.md#permissions).",
		func(c *Config) any { return &c.Fiat.URL }},
	{"operations.agentWaitTimeout", "5m",
		"How long after an agent disconnects stages [wait for it](operations.md#while-an-agent-is-disconnected).",
		func(c *Config) any { return &c.Operations.AgentWaitTimeout }},
	{"operations.retention", "720h", "Retention period of the operation history.",
		func(c *Config) any { return &c.Operations.Retention }},
	{"health.failAfter", "5m",
		"How long a cause such as a crash loop may last before the stage fails. 0 means never. See [fail early](../guides/deploy.md#fail-early).",
		func(c *Config) any { return &c.Health.FailAfter }},
	{"health.rules", "", "Custom resources that stages and rollouts wait for. See [rules](health-rules.md#rules).",
		func(c *Config) any { return &c.Health.Rules }},
	{"log.level", "info", "Log level: `debug`, `info`, `warn` or `error`.",
		func(c *Config) any { return &c.Log.Level }},
	{"log.format", "json", "Log format: `json` or `text`.",
		func(c *Config) any { return &c.Log.Format }},
}

// Environment returns the name of the key's environment variable.
func (k Key) Environment() string {
	var b strings.Builder
	b.WriteString("FAIRLEAD_")
	previous := rune(0)
	for _, r := range k.Path {
		switch {
		case r == '.':
			b.WriteByte('_')
		case unicode.IsUpper(r) && unicode.IsLower(previous):
			b.WriteByte('_')
			fallthrough
		default:
			b.WriteRune(unicode.ToUpper(r))
		}
		previous = r
	}
	return b.String()
}

// Kind returns a description of the key's value type, such as "an integer".
func (k Key) Kind() string { return describeType(k.field(&Config{})) }

func describeType(field any) string {
	switch f := field.(type) {
	case *string:
		return "text"
	case *bool:
		return "true or false"
	case *int:
		return "an integer"
	case *time.Duration:
		return "a duration such as 15s"
	case *[]string:
		return "a list"
	case *[]CachePolicy:
		return "a list of policies"
	case listSetting:
		return f.describeType()
	}
	return reflect.TypeOf(field).String()
}

// setFromString parses value and stores it in field. Lists of strings are comma-separated. An invalid
// value leaves field unchanged.
func setFromString(field any, value string) error {
	value = strings.TrimSpace(value)
	switch f := field.(type) {
	case *string:
		*f = value
	case *bool:
		switch strings.ToLower(value) {
		case "true", "yes", "on", "1":
			*f = true
		case "false", "no", "off", "0", "":
			*f = false
		default:
			return invalidValueError(field, value)
		}
	case *int:
		number, err := strconv.Atoi(value)
		if err != nil {
			return invalidValueError(field, value)
		}
		*f = number
	case *time.Duration:
		duration, err := time.ParseDuration(value)
		if err != nil {
			return invalidValueError(field, value)
		}
		*f = duration
	case *[]string:
		*f = nil
		for part := range strings.SplitSeq(value, ",") {
			if part = strings.TrimSpace(part); part != "" {
				*f = append(*f, part)
			}
		}
	default:
		return invalidValueError(field, value)
	}
	return nil
}

func invalidValueError(field any, value string) error {
	return fmt.Errorf("invalid value %q; expected %s", value, describeType(field))
}

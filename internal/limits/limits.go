// Package limits defines the fixed limits on the size, count, depth and rate of all input. Configurable limits are
// bridge settings instead. docs/reference/limits.md is generated from this file: each const block is a section, and
// each comment has the form "NAME is the LIMITED QUANTITY: WHAT HAPPENS WHEN IT IS EXCEEDED."
package limits

import "time"

// Agent input.
const (
	// FrameBytes is the size of an agent message, including all account declarations: the agent omits some accounts and
	// logs a message.
	FrameBytes = 16 << 20
	// AccountsPerAgent is the number of accounts that an agent declares: the agent omits the rest and logs a message.
	AccountsPerAgent = 10_000
	// AssignedAccounts is the number of dynamic accounts per agent: the rest are assigned to other agents.
	AssignedAccounts = 5000
	// NameBytes is the length of an agent name: the session is closed.
	NameBytes = 253
	// AccountNameBytes is the length of an account name: the account is rejected.
	AccountNameBytes = NameBytes
	// DeclarationBytes is the size of an account declaration: the agent omits the account and logs a message.
	DeclarationBytes = 1 << 20
	// FactsBytes is the size of a cluster's namespace and kind lists: the account reports a problem; restrict it to
	// fewer namespaces.
	FactsBytes = 1 << 20
	// FactsPerAgentBytes is the total size of an agent's namespace and kind lists: the account reports a problem; move
	// it to another agent.
	FactsPerAgentBytes = 64 << 20
	// ChangesPerUpdate is the number of rows changed by one cache update: the session is closed.
	ChangesPerUpdate = 100_000
	// Tables is the number of cache tables (one per kind): additional kinds are rejected.
	Tables = 4000
	// KindsPerAccount is the number of custom kinds per account: additional kinds are rejected.
	KindsPerAccount = 1500
	// BodyDepth is the nesting depth of a cached resource: the resource is rejected.
	BodyDepth = 500
	// BodyNumberLength is the length of a number in a cached resource: the resource is rejected.
	BodyNumberLength = 500
	// BodyNameBytes is the length of a field name in a cached resource: the resource is rejected.
	BodyNameBytes = 50_000
	// MetricsBytes is the size of an agent's metrics: the metrics are dropped.
	MetricsBytes = 128 << 10
	// MetricSeries is the number of metric series per agent: additional series are dropped.
	MetricSeries = 500
	// AgentsWithMetrics is the number of agents whose metrics a bridge exports: additional agents are omitted.
	AgentsWithMetrics = 20_000
	// SessionRate is the number of new sessions per second per bridge: additional sessions are queued.
	SessionRate = 100
	// SessionRatePerIdentity is the number of new sessions per second per identity: additional sessions are queued.
	SessionRatePerIdentity = 80
	// SessionQueueTimeout is the queue time of a new session: the agent is rejected and retries.
	SessionQueueTimeout = 3 * time.Second
)

// Unauthenticated connections.
const (
	// UnauthenticatedBytes is the data read per connection: reading pauses until the connection times out.
	UnauthenticatedBytes = 128 << 10
	// TotalUnauthenticatedBytes is the data read across all connections: reading pauses on connections that have sent
	// 16 KiB or more.
	TotalUnauthenticatedBytes = 32 << 20
	// AuthenticationTimeout is the time to authenticate: the connection is closed.
	AuthenticationTimeout = 30 * time.Second
	// UnauthenticatedConnections is the number of connections: the oldest connection is closed.
	UnauthenticatedConnections = 2000
	// HealthConnections is the number of health-check connections on the agents' port: the oldest connection is closed.
	HealthConnections = 128
	// CertificateRequestBytes is the size of a certificate signing request: the request is rejected.
	CertificateRequestBytes = 16 << 10
	// ChainCertificates is the length of a client certificate chain: the connection is rejected.
	ChainCertificates = 8
	// CertificateBytes is the size of a client certificate: the connection is rejected.
	CertificateBytes = 64 << 10
	// RSABits is the RSA key size in bits: the connection is rejected.
	RSABits = 8192
)

// Cluster and credential input.
const (
	// ObjectBytes is the size of a resource: its kind is not cached, and the account reports a problem.
	ObjectBytes = 16 << 20 // etcd accepts 1.5 MiB by default.
	// ResponseBytes is the size of a buffered response, such as API discovery: the account reports a problem.
	ResponseBytes = 32 << 20
	// ObjectDepth is the nesting depth of a resource: its kind is not cached, and the account reports a problem.
	ObjectDepth = 10_000
	// RelatedResources is the number of owners or Services related to a resource: the agent omits the rest and logs a
	// message.
	RelatedResources = 1000
	// SecretBytes is the size of a secret store or cloud API response: the account reports a problem.
	SecretBytes = 4 << 20
	// TokenBytes is the size of the tokenCommand output: the agent logs an error.
	TokenBytes = 16 << 10
)

// User and Clouddriver input.
const (
	// RequestBytes is the size of an admin API or plugin request: the request is rejected with HTTP 413.
	RequestBytes = 24 << 20
	// FormBytes is the size of a console form: the form is rejected.
	FormBytes = 2 << 20
	// LoginFormBytes is the size of the console's login form: the login fails.
	LoginFormBytes = 32 << 10
	// GroupOutputBytes is the total buffered output of group members: the command fails; query the accounts
	// individually.
	GroupOutputBytes = 64 << 20
	// OperationBytes is the size of an operation, including manifests: the operation is rejected.
	OperationBytes = FrameBytes - 64<<10
	// Operations is the number of concurrent operations per bridge (a quarter is reserved for changes): additional
	// operations are rejected.
	Operations = 4096
	// OperationTimeout is the duration of a command: the command is canceled.
	OperationTimeout = 24 * time.Hour
	// KubeconfigBytes is the size of a dynamic account's kubeconfig: the account is rejected.
	KubeconfigBytes = 1 << 20 // This is the maximum size of a Kubernetes Secret.
	// DefinitionBytes is the size of a dynamic account's other settings: the account is rejected.
	DefinitionBytes = 256 << 10
	// AccountsPerRequest is the number of dynamic accounts per request: the request is rejected.
	AccountsPerRequest = 1000
	// AccountsPerMigration is the number of accounts in one migration's files: the request is rejected.
	AccountsPerMigration = 5000
	// TokenUses is the value of --uses for a token: the request is rejected.
	TokenUses = 10_000
)

// Decoded input.
const (
	// FileBytes is the size of a configuration, kubeconfig or values file: the file is rejected.
	FileBytes = 64 << 20
	// ExpansionBytes is the size that aliases, escape sequences and deep nesting add to YAML or JSON: the input is
	// rejected.
	ExpansionBytes = 16 << 20
	// ManifestValues is the number of keys and values in a command's manifests or patch, with YAML aliases expanded:
	// the command is rejected.
	ManifestValues = 500_000
	// ConfigurationValues is the number of keys and values in other YAML, with aliases expanded: the input is rejected,
	// and a running bridge or agent keeps its previous configuration.
	ConfigurationValues = 1_000_000
	// MappingKeys is the number of keys in one mapping of a configuration, kubeconfig or values file: the file is
	// rejected.
	MappingKeys = 20_000
	// DecodedMessageBytes is the memory for the elements of an admin API request, plugin request or agent message: the
	// request is rejected, or the session is closed.
	DecodedMessageBytes = 128 << 20
	// DecoderQueueTimeout is the time that large YAML or JSON waits for a decoder: the input is rejected; retry it.
	DecoderQueueTimeout = 30 * time.Second
)

// Concurrent requests.
const (
	// UnbudgetedRequestBytes is the size of a request that never waits: the request counts toward a total below.
	UnbudgetedRequestBytes = 64 << 10
	// SmallRequestBytes is the size of a small request: the request counts as large.
	SmallRequestBytes = 2 << 20
	// PluginBudgetBytes is the total size of small plugin requests, and separately of large ones: additional requests
	// are queued.
	PluginBudgetBytes = 48 << 20
	// AdminBudgetBytes is the total size of small admin API and console requests, and separately of large ones:
	// additional requests are queued.
	AdminBudgetBytes = 24 << 20
	// RequestQueueTimeout is the time in a queue: the request is rejected as unavailable (HTTP 503); retry it.
	RequestQueueTimeout = 10 * time.Second
	// PluginReceiveTimeout is the time to receive a plugin request that counts toward a total: the request is rejected,
	// and the plugin retries.
	PluginReceiveTimeout = 5 * time.Second
	// AdminReceiveTimeout is the time to receive an admin API or console request that counts toward a total: the
	// request is rejected.
	AdminReceiveTimeout = 2 * time.Minute
	// ReservationTTL is the time that a running request counts toward a total: the request continues without counting.
	ReservationTTL = time.Minute
)

// HTTP connections.
const (
	// AdminConnections is the number of admin API connections: the longest-idle connection is closed.
	AdminConnections = 1024
	// PluginConnections is the number of plugin connections (two per operation): the longest-idle connection is closed.
	PluginConnections = 2 * Operations
	// AgentConnections is the number of connections per agent port: the longest-idle connection is closed.
	AgentConnections = 256
	// BodyDrainTimeout is the time to drain a rejected request: the connection is closed.
	BodyDrainTimeout = 10 * time.Second
	// ClientIdleTimeout is the client idle time: the connection is closed.
	ClientIdleTimeout = time.Minute
	// RequestReadTimeout is the time to receive a request: the connection is closed.
	RequestReadTimeout = 10 * time.Minute
)

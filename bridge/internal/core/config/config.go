// Package config loads and validates the bridge configuration, fairlead-bridge.yml.
//
// Every key is defined once, in the table in keys.go, from which the documentation is generated. Unknown keys are
// rejected. Each key has an environment variable that overrides the file: FAIRLEAD_ followed by the key's path in
// uppercase. For example, database.passwordFile is FAIRLEAD_DATABASE_PASSWORD_FILE.
package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/textfile"
)

// Config is the bridge configuration.
type Config struct {
	// File is the path of the configuration file. It is empty if only the environment was read.
	File string
	// Notes has a message for each partly ignored value.
	Notes []string
	// FailAfterOverridden is true if the environment overrides the file's health.failAfter. That is easy to miss,
	// because "fairlead install --fail-after" sets the variable.
	FailAfterOverridden bool
	// IsSidecar is true if the bridge runs in Clouddriver's pod: it runs in Kubernetes, and shares a secret file with
	// the plugin.
	IsSidecar bool

	Name       string
	KeyFile    string
	Database   Database
	Agents     Agents
	Peers      Peers
	Plugin     Plugin
	Admin      Admin
	Metrics    Metrics
	Cache      Cache
	Accounts   Accounts
	Fiat       Fiat
	Deck       Deck
	Operations Operations
	Health     Health
	Log        Log
}

// Agents configures the endpoint that agents connect to.
type Agents struct {
	Address   string
	Advertise string
	// Registry is the registry that hosts the agent image and chart. ImagePullSecret names the Secret that agents pull
	// the image with.
	Registry, ImagePullSecret string
	// DirectAddress reaches this specific bridge, as opposed to any bridge behind a load balancer.
	DirectAddress string
	Plaintext     bool
	// Heartbeat is the heartbeat interval. MaximumAge is the session age (±20%) at which an agent reconnects; 0 means
	// never.
	Heartbeat, MaximumAge time.Duration
	// MaximumSessions limits the sessions of this bridge, and MaximumSessionsPerIdentity limits those of one identity.
	// Zero means no limit.
	MaximumSessions, MaximumSessionsPerIdentity int
	// Proxied is true if a proxy between the agents and the bridge may terminate TLS. The agent and the bridge then
	// authenticate each other inside the gRPC stream instead of in the TLS handshake.
	Proxied  bool
	TLSNames []string
	TLS      TLS
	// Certificates and ServiceAccounts map externally issued credentials to the accounts that they may serve.
	Certificates    CertificateRules
	ServiceAccounts ServiceAccountRules
}

// TLS holds the paths of custom certificates. If they are empty, the built-in CA issues the certificates.
type TLS struct {
	CertFile, KeyFile, KeyPasswordFile, CAFile string
	// ClientCAFile has the CAs of custom agent certificates, and ClientCRLFile has their revocation lists.
	ClientCAFile, ClientCRLFile string
}

// Peers configures the endpoint that other bridges connect to.
type Peers struct {
	Address   string
	Advertise string
}

// Plugin configures the endpoint that the Clouddriver plugin calls.
type Plugin struct {
	Address    string
	SecretFile string
	// MutualTLS is true if the plugin connects over the network and authenticates with a client certificate instead of
	// the secret.
	MutualTLS       bool
	TLS             PluginTLS
	ShutdownTimeout time.Duration
}

// PluginTLS holds the settings for Plugin.MutualTLS. If no files are set, the built-in CA issues the certificates for
// both sides.
type PluginTLS struct {
	Names                              []string
	CertFile, KeyFile, KeyPasswordFile string
	CAFile                             string
	// ClientCAFile has the CAs of custom plugin certificates, and ClientCRLFile has their revocation lists. Such a
	// certificate must have a name that matches a pattern in ClientNames.
	ClientCAFile, ClientCRLFile string
	ClientNames                 []string
}

// Deck describes Spinnaker's user interface, to which the console links.
type Deck struct {
	URL string
}

// Admin configures the endpoint for users and health probes.
type Admin struct {
	Address string
	// Plaintext allows other hosts to connect without TLS.
	Plaintext bool
	TokenFile string
	OIDC      PeopleRules
	// ExternalURL is the URL at which users reach this endpoint, for example through an ingress.
	ExternalURL    string
	SSO            SSO
	AuditRetention time.Duration
}

// Metrics configures the endpoint that Prometheus scrapes.
type Metrics struct {
	Address string
	// AgentInterval is how often agents send their metrics. Zero disables forwarding.
	AgentInterval time.Duration
	// SummarizeAgents exports a few series for each agent, and totals for the others.
	SummarizeAgents bool
}

// These are the values of Cache.Mode.
const (
	// CacheModeSQL means that agents watch their clusters, and the bridge writes Clouddriver's cache tables.
	CacheModeSQL = "sql"
	// CacheModePolling means that Clouddriver polls the accounts through their agents, and writes its own cache.
	CacheModePolling = "polling"
)

// Cache configures how resources reach Clouddriver's cache.
type Cache struct {
	Mode             string
	TableNamespace   string
	MaximumBodyBytes int
	QueueBytes       int
	// MaximumApplications and MaximumLinks are per-account limits.
	MaximumApplications, MaximumLinks int
	Workers                           int
	CheckInterval                     time.Duration
	// IsCheckIntervalSet is true if CheckInterval comes from the file or the environment.
	IsCheckIntervalSet bool
	// VerifyRowsPerSecond limits how many full rows cache checks read per second.
	VerifyRowsPerSecond int
	// Policies control what is cached. The first policy that matches an account applies.
	Policies []CachePolicy
}

// IsPolling reports whether the bridge runs in polling mode, in which it does not write Clouddriver's cache.
func (c *Cache) IsPolling() bool { return c.Mode == CacheModePolling }

// Accounts configures account policies, groups, limits and automatic removal.
type Accounts struct {
	Policies AccountPolicies
	// Groups are accounts that each deploy to several member accounts.
	Groups Groups
	// CircuitBreakerPercent blocks group deployments while the last change has failed on a larger share of the recently
	// changed accounts. Zero disables the circuit breaker.
	CircuitBreakerPercent int
	// Maximum and MaximumBytes limit the number and total size of account declarations in the installation.
	// MaximumPerIdentity and MaximumBytesPerIdentity are the same limits for each agent identity. Zero means no limit.
	Maximum, MaximumBytes                       int
	MaximumPerIdentity, MaximumBytesPerIdentity int
	// RemoveAfter is how long an account may be disconnected before it is removed. Zero means never.
	RemoveAfter time.Duration
	Dynamic     Dynamic
}

// Dynamic configures dynamic accounts.
type Dynamic struct {
	// Disabled rejects requests to add or change dynamic accounts. Existing accounts are kept.
	Disabled bool
	// Servers lists the API server URLs that kubeconfigs may use, with * as a wildcard. If it is empty, any HTTPS URL
	// is allowed.
	Servers []string
	Scan    Scan
}

// Scan configures the import of Clouddriver's accounts by name pattern.
type Scan struct {
	// Stored, Configured and Except are account name patterns. Stored selects accounts from Clouddriver's database, and
	// Configured selects accounts from Clouddriver's other sources. Except excludes accounts from both.
	Stored, Configured, Except []string
	// WithoutInterception imports changes made through Clouddriver's API at the next scan instead of immediately.
	WithoutInterception bool
	Interval            time.Duration
	// Batch is the maximum number of new accounts that one scan imports.
	Batch int
}

// Fiat configures the connection to Fiat, Spinnaker's authorization service.
type Fiat struct{ URL string }

// Operations configures the routing and history of operations.
type Operations struct {
	// Mode is how operations are assigned to an account's agents: failover or distributed.
	Mode string
	// AgentWaitTimeout is how long after it has disconnected an agent is expected back.
	AgentWaitTimeout time.Duration
	Retention        time.Duration
}

// Log configures logging.
type Log struct {
	Level  string
	Format string
}

// sidecarShutdownTimeout is a sidecar's default for plugin.shutdownTimeout. Spinnaker gives Clouddriver 720 seconds.
const sidecarShutdownTimeout = 11 * time.Minute

// FileVariable is the environment variable that specifies the configuration file if no argument does.
const FileVariable = "FAIRLEAD_CONFIG"

// Load builds a configuration from the defaults, the file and the environment. Each source overrides the previous one.
// If file is "", no file is read. lookupEnv is usually os.LookupEnv. The returned error joins all problems.
func Load(file string, lookupEnv func(string) (string, bool)) (*Config, error) {
	content, err := readConfigFile(file, lookupEnv)
	if err != nil {
		return nil, err
	}
	return Parse(file, content, lookupEnv)
}

// LoadPartial is like Load, but ignores all problems. It returns the settings that could be read, so that a sidecar
// with an invalid configuration can still listen on its ports.
func LoadPartial(file string, lookupEnv func(string) (string, bool)) *Config {
	content, _ := readConfigFile(file, lookupEnv)
	c, _ := parsePartial(file, content, lookupEnv, (*Config).validate)
	return c
}

// readConfigFile returns the content of the configuration file. It treats a missing file as empty if the path comes
// from FileVariable and the file's directory exists. The install manifests mount an optional ConfigMap at that path.
func readConfigFile(file string, lookupEnv func(string) (string, bool)) ([]byte, error) {
	if file == "" {
		return nil, nil
	}
	content, err := textfile.ReadBytes(file)
	if envFile, _ := lookupEnv(FileVariable); envFile == file && errors.Is(err, fs.ErrNotExist) {
		if _, statErr := os.Stat(filepath.Dir(file)); statErr == nil {
			return nil, nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	return content, nil
}

// HasCustomCheckInterval reports whether a user, or a program that embeds the bridge, has chosen CheckInterval.
func (c *Cache) HasCustomCheckInterval() bool {
	defaultInterval, _ := time.ParseDuration(findKey("cache.checkInterval").Default)
	return c.IsCheckIntervalSet || c.CheckInterval != defaultInterval
}

// Absent reports whether a configuration file is specified but currently does not exist.
func (c *Config) Absent() bool {
	if c.File == "" {
		return false
	}
	_, err := os.Stat(c.File)
	return errors.Is(err, fs.ErrNotExist)
}

// LoadDatabase is like Load, but requires only the database settings. It is for commands that do not run a bridge.
func LoadDatabase(file string, lookupEnv func(string) (string, bool)) (*Config, error) {
	content, err := readConfigFile(file, lookupEnv)
	if err != nil {
		return nil, err
	}
	return parseWithEnv(file, content, lookupEnv, (*Config).validateDatabase)
}

// Parse is like Load, but takes the content of the file. file is used in error messages.
func Parse(file string, content []byte, lookupEnv func(string) (string, bool)) (*Config, error) {
	return parseWithEnv(file, content, lookupEnv, (*Config).validate)
}

func parseWithEnv(file string, content []byte, lookupEnv func(string) (string, bool),
	validate func(*Config) []error) (*Config, error) {
	c, err := parsePartial(file, content, lookupEnv, validate)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// parsePartial returns the settings that could be decoded, even if it also returns an error.
func parsePartial(file string, content []byte, lookupEnv func(string) (string, bool),
	validate func(*Config) []error) (*Config, error) {
	c := &Config{File: file}
	var problems []error
	for i := range keys {
		if k := &keys[i]; k.Default != "" {
			if err := setFromString(k.field(c), k.Default); err != nil {
				problems = append(problems, fmt.Errorf("default value of %s: %w", k.Path, err))
			}
		}
	}
	if c.Name == "" {
		if host, err := os.Hostname(); err == nil {
			c.Name = host
		}
	}
	sources, fileProblems, syntaxErr := decodeFile(c, file, content)
	problems = append(problems, fileProblems...)
	if syntaxErr != nil {
		problems = append(problems, syntaxErr)
	}
	if _, isInFile := sources[failAfterPath]; isInFile {
		_, c.FailAfterOverridden = lookupEnv(findKey(failAfterPath).Environment())
	}
	for i := range keys {
		k := &keys[i]
		variable := k.Environment()
		value, isSet := lookupEnv(variable)
		if !isSet {
			continue
		}
		if err := k.setFromVariable(c, variable, value); err != nil {
			problems = append(problems, err)
			continue
		}
		sources[k.Path] = valueSource(variable)
	}
	apiServerHost, _ := lookupEnv("KUBERNETES_SERVICE_HOST") // The kubelet sets this variable in every container.
	c.IsSidecar = apiServerHost != "" && c.Plugin.SecretFile != "" && !c.Plugin.MutualTLS
	if _, isSet := sources["plugin.shutdownTimeout"]; c.IsSidecar && !isSet {
		c.Plugin.ShutdownTimeout = sidecarShutdownTimeout
	}
	if syntaxErr != nil {
		return c, errors.Join(problems...)
	}

	_, c.Health.IsFailAfterSet = sources[failAfterPath]
	_, c.Cache.IsCheckIntervalSet = sources["cache.checkInterval"]
	for _, field := range []*string{&c.Log.Level, &c.Log.Format, &c.Operations.Mode} {
		*field = strings.ToLower(*field)
	}
	// After a decoding problem, a setting can be unset only because its name or its value is wrong. In that case,
	// report only the values that the user set.
	isFullyDecoded := len(problems) == 0
	for _, problem := range append(c.validateFilePaths(), validate(c)...) {
		if source, isSet := sources.find(problem); isSet {
			problems = append(problems, source.annotate(problem))
		} else if isFullyDecoded {
			problems = append(problems, problem)
		}
	}
	if len(problems) > 0 {
		return c, errors.Join(problems...)
	}
	return c, c.normalizeDSN()
}

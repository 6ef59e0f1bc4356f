// Package config loads an agent's configuration from `fairlead-agent.yml`, or from the Armory Scale Agent's
// `armory-agent.yml`, which has the same keys.
//
// Invariants:
//   - Every documented key of the Armory Scale Agent is recognized. It is either used, or ignored with a Note in the
//     log.
//   - A key that would weaken security is ignored with a warning, so a file that relied on a trusted network cannot
//     make this agent insecure.
//   - Any other key is rejected with its file and line, and the most similar known key.
//   - An error in an account rejects only that account. An error elsewhere rejects the whole file.
//   - Invalid permissions reject their account, and never widen access.
//   - Secrets have the type Secret, which is redacted when printed, logged or marshaled.
//
// The package reads only files and the environment passed to Load. It starts no goroutines and keeps no state.
//
// The file follows Halyard's YAML rules, such as YAML 1.1 booleans and repeated equal keys. The bridge's configuration
// is strict, so each has its own decoder on top of package yamltree.
package config

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/proto/logs"
)

// Config is a complete, valid configuration.
type Config struct {
	// Files lists the files that were read, base file first. It is empty if the agent uses the defaults.
	Files []string
	// Fingerprint is a hash of the names and contents of Files and of the mounted CA pin.
	Fingerprint string

	Clouddriver Clouddriver
	Kubernetes  Kubernetes
	Secrets     Secrets
	// AccountsGiven is true if kubernetes.accounts is present, even if it is empty.
	AccountsGiven bool
	// IgnoredAccounts names the configured accounts that kubernetes.dynamicAccountsOnly excludes.
	IgnoredAccounts []string
	// Accounts lists the valid accounts in file order.
	Accounts []Account
	// Refused lists the rejected accounts with all of their errors.
	Refused []Refused

	Server     Server
	Prometheus Prometheus
	Pprof      Pprof
	Logging    Logging
	// Timeout limits each API server request except watches. 0 disables the timeout.
	Timeout time.Duration
	// Zone groups the replicas of an agent. If it is empty, agents with the same identity are replicas.
	Zone string
	// OwnAccountsOnly is true if dynamicAccountsEnabled is false, in either of its places.
	OwnAccountsOnly bool

	// Notes are log messages about ignored keys and noteworthy settings.
	Notes []Note
	// Changes lists the configured keys that behaved differently in the Armory Scale Agent. ToAdd lists the settings
	// that the user must add before the agent can connect to a bridge.
	Changes []Change
	ToAdd   []string
}

// Clouddriver configures the connection to the bridges.
type Clouddriver struct {
	// Address is the host:port of a bridge, or of a load balancer in front of the bridges.
	Address string
	// Insecure disables TLS for the connection to the bridge. It is set only if the configuration explicitly requests
	// plaintext.
	Insecure bool
	// NoProxy makes the connection to the bridge ignore HTTPS_PROXY.
	NoProxy bool
	// Token is the enrollment token, and ServiceAccountToken is a projected service account token. At most one is set.
	Token, ServiceAccountToken TokenSource
	Identity                   Identity
	TLS                        TLS
	Backoff                    Backoff
}

// TLS configures how the agent verifies a bridge.
type TLS struct {
	// Pin is "sha256:" followed by the lowercase hex SHA-256 of the CA's SubjectPublicKeyInfo. Multiple pins are
	// separated by commas.
	Pin        string
	CACertFile string
	ServerName string
	// Proxied indicates that a proxy terminates TLS, so the agent verifies the bridge's identity inside the gRPC
	// stream.
	Proxied bool
}

// Backoff configures the delay before the agent reconnects to a bridge. The delay starts at Base and grows by the
// factor Multiplier after each failure, up to Max. Jitter is the fraction by which each delay varies randomly.
type Backoff struct {
	Base, Max          time.Duration
	Multiplier, Jitter float64
}

// Kubernetes holds the settings that apply to all accounts.
type Kubernetes struct {
	// NoProxy makes requests to all API servers ignore HTTPS_PROXY.
	NoProxy bool
	// Reconnect is the maximum delay before the agent reconnects after a session closes.
	Reconnect time.Duration
	// WatchCheckInterval is how often each watch is checked against the cluster. Zero disables the checks.
	WatchCheckInterval time.Duration
	// CacheFields selects the fields that are sent to the cache. It is not an account's setting, because bridges define
	// dynamic accounts.
	CacheFields cachefields.Mode
	// ServerSideApply selects which manifests use server-side apply.
	ServerSideApply ServerSideApply
	// ExecPlugins is the allowlist of commands that kubeconfigs may run.
	ExecPlugins []string
	// Impersonate configures running operations as the user who requested them.
	Impersonate Impersonation
}

// Impersonation maps Spinnaker users to Kubernetes users and groups.
type Impersonation struct {
	Enabled bool
	// Prefix is prepended to each impersonated user name. Groups lists the Kubernetes groups of every impersonated
	// user.
	Prefix string
	Groups []string
}

// Server configures the agent's HTTP endpoint for probes and status pages.
type Server struct {
	// Host is the address to listen on. An empty Host means all addresses, which kubelet probes require.
	Host string
	Port int
	// TLS is nil for plain HTTP.
	TLS *ServerTLS
}

// Prometheus configures the metrics endpoint.
type Prometheus struct {
	Enabled bool
	Port    int
	// ReplacedNames also exports the seven metrics of the Armory Scale Agent under their original names.
	ReplacedNames bool
}

// Pprof configures the profiling endpoint.
type Pprof struct {
	Enabled bool
	Port    int
}

// Logging configures the log.
type Logging struct {
	Level slog.Level
	// Format is "text" or "json".
	Format string
	// Fields are added to every log record.
	Fields map[string]string
	File   LogFile
}

// Refused is an account that was rejected because its configuration is invalid.
type Refused struct {
	// Name is empty if the account has no name.
	Name string
	Err  error
}

// Note is a log message about the configuration.
type Note struct {
	// Key is the path of the setting, such as "kubernetes.accounts[].oAuthScopes".
	Key  string
	Text string
	// Warning is set if the user should take action.
	Warning bool
	// Accounts lists the names of the affected accounts. If the Note is about an ignored key, the list is truncated
	// after five names. Otherwise the list is complete.
	Accounts []string
}

func (n Note) String() string {
	if len(n.Accounts) == 0 {
		return n.Key + ": " + n.Text
	}
	return fmt.Sprintf("%s (%s): %s", n.Key, strings.Join(n.Accounts, ", "), n.Text)
}

// Secret is a string that is redacted when printed, logged or marshaled.
type Secret string

const redacted = "(secret)"

// String returns a placeholder instead of the secret.
func (Secret) String() string { return redacted }

// GoString hides the secret from %#v.
func (Secret) GoString() string { return redacted }

// LogValue hides the secret from slog.
func (Secret) LogValue() slog.Value { return slog.StringValue(redacted) }

// MarshalText hides the secret from encoders.
func (Secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }

// Reveal returns the secret.
func (s Secret) Reveal() string { return string(s) }

// TokenSource provides a token. A file is read on each call, so a rotated token is used for the next connection.
type TokenSource struct {
	value Secret
	file  string
	// reference is a secret reference. Callers resolve it, because this package makes no network requests.
	reference string
}

// Format implements fmt.Formatter, and redacts the token for every formatting verb. Secret.String is not enough,
// because fmt does not call the String method of an unexported field.
func (t TokenSource) Format(f fmt.State, _ rune) {
	if location := t.file + t.reference; location != "" {
		_, _ = io.WriteString(f, "token in "+location)
		return
	}
	_, _ = io.WriteString(f, redacted)
}

// StaticToken returns a TokenSource with a fixed value.
func StaticToken(value string) TokenSource { return TokenSource{value: Secret(value)} }

// FileToken returns a TokenSource that reads a file.
func FileToken(file string) TokenSource { return TokenSource{file: file} }

// Reference returns the secret reference that points to the token. It returns false if the source is a literal token or
// a file; use Token to read such a source.
func (t TokenSource) Reference() (secrets.Reference, bool) {
	if t.reference == "" {
		return secrets.Reference{}, false
	}
	ref, err := secrets.Parse(t.reference)
	return ref, err == nil // The reference was validated when the configuration was loaded.
}

// Token returns the token. It returns an error if the token is a secret reference.
func (t TokenSource) Token() (Secret, error) {
	if t.reference != "" {
		return "", fmt.Errorf("cannot read the token directly because it is stored in secret %s", t.reference)
	}
	if t.file == "" {
		return t.value, nil
	}
	content, err := textfile.ReadSecret(t.file)
	if err != nil {
		return "", fmt.Errorf(
			"clouddriver.auth.tokenFile: %w; create an enrollment token with `fairlead token create` and mount it at this path", err)
	}
	token := strings.TrimSpace(content)
	if token == "" {
		return "", fmt.Errorf(
			"clouddriver.auth.tokenFile: %s is empty; write the token from `fairlead token create` to this file",
			t.file)
	}
	if strings.ContainsAny(token, " \t\r\n") {
		return "", fmt.Errorf(
			"clouddriver.auth.tokenFile: %s contains more than one word; the file must contain only the token", t.file)
	}
	return Secret(token), nil
}

// defaultConfig returns the defaults of the Armory Scale Agent, except that TLS is enabled.
func defaultConfig() *Config {
	return &Config{
		Clouddriver: Clouddriver{
			Address: "spin-clouddriver-grpc:9091",
			Backoff: Backoff{Base: time.Second, Max: 2 * time.Minute, Multiplier: 1.6, Jitter: 0.2},
		},
		Kubernetes: Kubernetes{Reconnect: 5 * time.Second, WatchCheckInterval: 2 * time.Minute},
		Server:     Server{Port: 8082},
		Prometheus: Prometheus{Port: 8008},
		Pprof:      Pprof{Port: 6060},
		Logging:    Logging{Level: slog.LevelInfo, Format: "text"},
	}
}

// Logger returns a logger that writes to w in the configured format, at the given level.
func (l Logging) Logger(w io.Writer, level *slog.LevelVar) *slog.Logger {
	fields := make([]slog.Attr, 0, len(l.Fields))
	for _, name := range slices.Sorted(maps.Keys(l.Fields)) {
		fields = append(fields, slog.Any(name, l.Fields[name]))
	}
	return logs.New(w, logs.Options{Text: l.Format != "json", Level: level, Fields: fields})
}

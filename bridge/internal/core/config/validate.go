package config

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/proto/certfile"
)

// requireSetting returns an error if the value of a required setting is empty. fix is the advice that the error
// includes.
func requireSetting(path, value, fix string) []error {
	if value != "" {
		return nil
	}
	return []error{missingSettingError{path, fix}}
}

// validateAgentImage validates the settings that generated agent manifests use.
func (c *Config) validateAgentImage() (problems []error) {
	if registry := c.Agents.Registry; registry != "" {
		if err := release.ValidateRegistry(registry); err != nil {
			problems = append(problems, fmt.Errorf("agents.registry: %w", err))
		}
	}
	if name := c.Agents.ImagePullSecret; name != "" && len(validation.IsDNS1123Subdomain(name)) > 0 {
		// The error omits the value, because a user may have entered the credential instead of the Secret's name.
		problems = append(problems, errors.New("agents.imagePullSecret: must be the name of a Kubernetes Secret "+
			"(lowercase letters, digits, '-' and '.'), such as registry-credentials"))
	}
	return problems
}

// validate returns an error unless the URL is empty or can be the base of a link.
func (d Deck) validate() []error {
	const fix = "must be an http or https URL without a query or a fragment, such as https://spinnaker.example.com"
	switch u, err := url.Parse(d.URL); {
	case d.URL == "":
		return nil
	case strings.Contains(d.URL, "@"): // The error omits the value, which may contain a password.
		return []error{errors.New("deck.url: must not contain credentials, because every console user sees the URL")}
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" ||
		strings.ContainsAny(d.URL, "?#"):
		return []error{fmt.Errorf("deck.url: invalid value %q: %s", d.URL, fix)}
	}
	return nil
}

// validate returns an error for each invalid setting. Each error names the key and explains how to fix it.
func (c *Config) validate() (problems []error) {
	addProblem := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	require := func(path, value, fix string) { problems = append(problems, requireSetting(path, value, fix)...) }
	if c.Name == "" || len(c.Name) > 190 {
		addProblem("name: invalid value %q: must be 1 to 190 characters long", c.Name)
	}
	require("keyFile", c.KeyFile,
		`create an encryption key with "fairlead-bridge key create FILE" and use that file on every bridge`)
	problems = append(problems, c.validateDatabase()...)
	if !c.Plugin.MutualTLS {
		require("plugin.secretFile", c.Plugin.SecretFile,
			"specify a path on a volume shared with the Clouddriver container, where the bridge can create the file")
	}
	require("admin.tokenFile", c.Admin.TokenFile, "specify a path where the bridge can read or create the file")
	for _, a := range []struct{ path, value string }{
		{"agents.address", c.Agents.Address}, {"peers.address", c.Peers.Address},
		{"peers.advertise", c.Peers.Advertise}, {"agents.advertise", c.Agents.Advertise},
		{"agents.directAddress", c.Agents.DirectAddress},
		{"plugin.address", c.Plugin.Address}, {"admin.address", c.Admin.Address},
		{"metrics.address", c.Metrics.Address},
	} {
		isRequired := a.path == "agents.address" || a.path == "plugin.address" || a.path == "admin.address"
		if !isRequired && a.value == "" {
			continue
		}
		if err := validateAddress(a.value); err != nil {
			addProblem("%s: %q: %w; use HOST:PORT or :PORT", a.path, a.value, err)
		}
	}
	for path, names := range map[string][]string{"agents.tls.names": c.Agents.TLSNames,
		"plugin.tls.names": c.Plugin.TLS.Names} {
		for _, name := range names {
			if strings.ContainsAny(name, "/: ") && net.ParseIP(name) == nil {
				addProblem("%s: invalid value %q: must be a DNS name or IP address, without a scheme or port", path, name)
			}
		}
	}
	problems = append(problems, c.validateAgentImage()...)
	problems = append(problems, c.Deck.validate()...)
	problems = append(problems, c.validateIdentity()...)
	if n := c.Database.MaxConnections; n < 8 || n > 1000 {
		addProblem("database.maxConnections: invalid value %d: must be between 8 and 1000", n)
	}
	if mode := c.Cache.Mode; mode != CacheModeSQL && mode != CacheModePolling {
		addProblem(`cache.mode: invalid value %q: must be "sql", or "polling" if Clouddriver caches in Redis`, mode)
	}
	if n := c.Cache.Workers; n < 1 || n > 64 || n+4 > c.Database.MaxConnections {
		addProblem("cache.workers: invalid value %d: must be between 1 and 64 and leave at least 4 connections free (database.maxConnections is %d)", n, c.Database.MaxConnections)
	}
	if d := c.Cache.CheckInterval; d < time.Second || d > 24*time.Hour {
		addProblem("cache.checkInterval: invalid value %s: must be between 1s and 24h", d)
	}
	if n := c.Cache.VerifyRowsPerSecond; n < 0 || n > 1_000_000 {
		addProblem("cache.verifyRowsPerSecond: invalid value %d: must be between 0 and 1000000", n)
	}
	if n := c.Cache.MaximumBodyBytes; n < 64<<10 || n > 16<<20 {
		addProblem("cache.maximumBodyBytes: invalid value %d: must be between 65536 (64 KiB) and 16777216 (16 MiB)", n)
	}
	// A queue of 4 MiB is valid with the default body size, because the queue admits an
	// oversized write when it is empty.
	const defaultBodyBytes, minDefaultQueueBytes = 3 << 20, 4 << 20
	if n := c.Cache.QueueBytes; n < 4*c.Cache.MaximumBodyBytes &&
		(c.Cache.MaximumBodyBytes != defaultBodyBytes || n < minDefaultQueueBytes) {
		addProblem("cache.queueBytes: invalid value %d: must be at least four times cache.maximumBodyBytes (%d)", n, c.Cache.MaximumBodyBytes)
	}
	for path, n := range map[string]int{
		"agents.maximumSessions":            c.Agents.MaximumSessions,
		"agents.maximumSessionsPerIdentity": c.Agents.MaximumSessionsPerIdentity,
		"accounts.maximum":                  c.Accounts.Maximum,
		"accounts.maximumPerIdentity":       c.Accounts.MaximumPerIdentity,
		"accounts.maximumBytes":             c.Accounts.MaximumBytes,
		"accounts.maximumBytesPerIdentity":  c.Accounts.MaximumBytesPerIdentity,
	} {
		if n < 0 {
			addProblem("%s: invalid value %d: must not be negative; use 0 for no limit", path, n)
		}
	}
	if n := c.Accounts.CircuitBreakerPercent; n < 0 || n > 100 {
		addProblem("accounts.circuitBreakerPercent: invalid value %d: must be a percentage between 0 and 100", n)
	}
	for _, r := range c.Cache.TableNamespace {
		if r != '_' && (r < '0' || r > '9') && (r < 'A' || r > 'Z') && (r < 'a' || r > 'z') {
			addProblem("cache.tableNamespace: invalid value %q: may contain only letters, digits and underscores, like Clouddriver's sql.table-namespace", c.Cache.TableNamespace)
			break
		}
	}
	if c.Metrics.AgentInterval != 0 && c.Metrics.AgentInterval < time.Second {
		addProblem("metrics.agentInterval: invalid value %s: must be at least 1s, or 0 to disable forwarding", c.Metrics.AgentInterval)
	}
	if c.Plugin.ShutdownTimeout < 0 {
		addProblem("plugin.shutdownTimeout: invalid value %s: must not be negative", c.Plugin.ShutdownTimeout)
	}
	if m := c.Operations.Mode; m != "failover" && m != "distributed" {
		addProblem("operations.mode: invalid value %q: must be failover or distributed", m)
	}
	if h := c.Agents.Heartbeat; h < time.Second || h > 5*time.Minute {
		addProblem("agents.heartbeat: invalid value %s: must be between 1s and 5m", h)
	}
	if age := c.Agents.MaximumAge; age != 0 && age < 10*time.Second {
		addProblem("agents.maximumAge: invalid value %s: must be at least 10s, or 0 for no limit",
			age)
	}
	if c.Operations.AgentWaitTimeout < 0 {
		addProblem("operations.agentWaitTimeout: invalid value %s: must not be negative", c.Operations.AgentWaitTimeout)
	}
	if address, err := url.Parse(c.Fiat.URL); c.Fiat.URL != "" &&
		(err != nil || address.Host == "" || address.Scheme != "http" && address.Scheme != "https") {
		addProblem("fiat.url: invalid URL %q; use a URL such as http://spin-fiat:7003", c.Fiat.URL)
	}
	if c.Accounts.RemoveAfter != 0 && c.Accounts.RemoveAfter < time.Hour {
		addProblem("accounts.removeAfter: invalid value %s: must be at least 1h to allow time for node replacement; use 0 to never remove accounts", c.Accounts.RemoveAfter)
	}
	problems = append(problems, c.Accounts.Dynamic.Scan.validate()...)
	if c.Operations.Retention <= 0 {
		addProblem("operations.retention: invalid value %s: must be greater than 0", c.Operations.Retention)
	}
	if err := validateFailAfter(c.Health.FailAfter); err != nil {
		addProblem("health.failAfter: %w", err)
	}
	if l := c.Log.Level; !validLogLevels[l] {
		addProblem("log.level: invalid value %q: must be one of debug, info, warn, error", l)
	}
	if f := c.Log.Format; f != "json" && f != "text" {
		addProblem("log.format: invalid value %q: must be json or text", f)
	}
	return problems
}

// validateFilePaths reports file settings that contain a secret instead of a path.
func (c *Config) validateFilePaths() (problems []error) {
	for i := range keys {
		if path, ok := keys[i].field(c).(*string); ok && strings.HasSuffix(keys[i].Path, "File") {
			if problem := certfile.PathProblem(*path); problem != "" {
				problems = append(problems, fmt.Errorf("%s: %s", keys[i].Path, problem))
			}
		}
	}
	return problems
}

func validateAddress(address string) error {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return errors.New("invalid address")
	}
	if n, err := strconv.Atoi(port); err != nil || n < 0 || n > 65535 {
		return errors.New("port must be between 0 and 65535")
	}
	return nil
}

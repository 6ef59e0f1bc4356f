// Package doctor diagnoses common installation problems. Each finding states what is wrong, why it matters and how to
// fix it. Checks change nothing.
//
// Each check inspects one field of a Target and is skipped if that field is not set. The same checks therefore work
// with and without a running bridge. A running bridge provides a Target that includes its connected agents and plugin.
// If the bridge does not start, the CLI builds a Target from the configuration file.
//
// The package keeps its path, because released function signatures contain its types.
package doctor

import (
	"cmp"
	"context"
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/cacheprobe"
	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/dsn"
	"github.com/fairlead/fairlead/bridge/internal/polls"
	"github.com/fairlead/fairlead/bridge/internal/problem"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/reasoncode"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// Finding is one result of a check, and Level is its severity.
type (
	Finding = problem.Finding
	Level   = problem.Level
)

// The severity levels.
const (
	OK      = problem.OK
	Warning = problem.Warning
	Fault   = problem.Fault
	Skipped = problem.Skipped
)

// Target is the installation to check. If a field is nil, the checks that need the field are skipped.
type Target struct {
	Config *config.Config
	// ConfigReloadFailed is true if the file has changed since Config was loaded, and is now invalid.
	ConfigReloadFailed bool
	// CacheMode and DatabaseLocation replace the settings in Config for a bridge that runs elsewhere.
	CacheMode        string
	DatabaseLocation dsn.Location
	// Database is the configured database.
	Database Database
	// DatabaseAddress identifies the database in messages.
	DatabaseAddress string
	// CacheLag is how long the oldest unwritten change has been waiting to be written to the database.
	CacheLag *time.Duration
	// BridgeVersion is the version of the bridge.
	BridgeVersion string
	// Plugin is the connection status of the Clouddriver plugin.
	Plugin *PluginStatus
	// Agents are the connected and the rejected agents.
	Agents []AgentStatus
	// AccountProblems maps each account that an agent serves to its problem, or to "" if the account is healthy.
	AccountProblems map[string]string
	// AccountsError is why a running bridge could not list its accounts, or "".
	AccountsError string
	// HasNoAccounts is true if a running bridge has listed its accounts and found none.
	HasNoAccounts bool
	// PollProblems lists the failed, denied and missing polls in polling mode.
	PollProblems []polls.Problem
	// UnlistedResources maps each account that an agent serves to the kinds and namespaces that the agent cannot list.
	UnlistedResources map[string][]string
	// AccountsByCacheFields lists the connected accounts by their agent's setting.
	AccountsByCacheFields map[cachefields.Mode][]string
	// AccountsWithoutAgent are the names of the accounts that no agent serves.
	AccountsWithoutAgent []string
	// RejectedAccounts are the names that exist only in an agent's rejected declaration.
	RejectedAccounts []string
	// FrozenAccounts and PausedAccounts are the names of the accounts that reject changes, and that are not cached.
	FrozenAccounts, PausedAccounts []string
	// CanRollBackCA is true between the activation of a new CA and the retirement of the previous CA.
	CanRollBackCA bool
	// Groups is the status of the groups and their rollouts. It is nil if no groups are defined.
	Groups *GroupsStatus
	// Replacements lists the names that built-in accounts also use.
	Replacements *ReplacementsStatus
	// Tokens lists the tokens of agents, plugins and users.
	Tokens *TokensStatus
	// Certificates are the certificates that agents depend on.
	Certificates []Certificate
	// Profiles are Clouddriver's configuration files.
	Profiles []Profile
	// AccountsHeader is the size of the X-SPINNAKER-ACCOUNTS header. It is nil if the accounts are unknown.
	AccountsHeader *AccountsHeader
	// AgentEndpoint is the address that agents connect to. The checks test whether it is reachable.
	AgentEndpoint *Endpoint
	// RemoteClocks are the clocks to compare with this host's clock.
	RemoteClocks []RemoteClock
	Now          time.Time
}

// Database is the part of store.Store that the checks use.
type Database interface {
	Diagnose(ctx context.Context) (store.Diagnostics, error)
}

// PluginStatus is the connection status of the Clouddriver plugin, as seen by one bridge.
type PluginStatus struct {
	// Version is the version of the plugin that called most recently, or "" if that plugin did not report a version.
	Version string
	// Connected is true while the plugin has a call to the bridge in progress. A running plugin always keeps a call
	// open.
	Connected bool
	// LastCallAt is when the last call ended. ListeningSince is when the bridge started listening.
	LastCallAt, ListeningSince time.Time
	// IsRemote is true if plugins connect over the network instead of from the bridge's own pod. In that case, each
	// plugin is connected to only one of the bridges.
	IsRemote bool
	// SelfCheck is the result of the plugin's startup checks, or nil if no plugin has reported it.
	SelfCheck *clouddriverv1.SelfCheck
	// CacheProbe is whether Clouddriver finds the bridge's cache rows. CacheProbeMismatch is the text if it does not.
	CacheProbe         cacheprobe.State
	CacheProbeMismatch string
}

// AgentStatus describes whether the version of an agent is current and supported.
type AgentStatus struct {
	Name, Version string
	// OutdatedReason is why the agent should be upgraded. It is empty if no upgrade is needed.
	OutdatedReason string
	// Rejected is true if the bridge does not serve the agent.
	Rejected bool
}

// Certificate is a certificate that is presented to agents.
type Certificate struct {
	// Description names the certificate by its setting, such as "agents.tls.certFile (/etc/…)".
	Description string
	Leaf        *x509.Certificate
	// Err is the error from loading the certificate.
	Err error
}

// RemoteClock is the clock of another host.
type RemoteClock struct {
	Description string
	// Offset is how far the clock is ahead of this host's clock, plus or minus Uncertainty.
	Offset, Uncertainty time.Duration
}

// check is one diagnostic. It passes if run returns no findings.
type check struct {
	name string
	// successMessage is the text to report when the check passes.
	successMessage string
	// skipReason returns why the check cannot run, or "" if it can.
	skipReason func(*checkInput) string
	run        func(context.Context, *checkInput) []Finding
}

// checkInput is the input of every check: a Target and the database diagnostics that several checks share.
type checkInput struct {
	*Target

	dbInfo store.Diagnostics
	dbErr  error
}

// Run runs all checks and returns the findings, the most severe first.
func Run(ctx context.Context, target *Target) []Finding {
	env := &checkInput{Target: target}
	if target.Database != nil {
		dbCtx, cancel := context.WithTimeout(ctx, databaseTimeout)
		env.dbInfo, env.dbErr = target.Database.Diagnose(dbCtx)
		cancel()
	}
	var all []Finding
	for _, c := range allChecks() {
		if reason := c.skipReason(env); reason != "" {
			all = append(all, Finding{Check: c.name, Level: Skipped, Text: reason, Code: skipCode(reason)})
			continue
		}
		findings := c.run(ctx, env)
		for i := range findings {
			findings[i].Check = c.name
			findings[i].Level = cmp.Or(findings[i].Level, Fault)
		}
		if len(findings) == 0 {
			findings = []Finding{{Check: c.name, Level: OK, Text: c.successMessage}}
		}
		all = append(all, findings...)
	}
	SortBySeverity(all)
	return all
}

// SortBySeverity sorts findings so that the most severe come first.
func SortBySeverity(list []Finding) {
	order := []Level{Fault, Warning, OK, Skipped}
	slices.SortStableFunc(list, func(a, b Finding) int {
		return slices.Index(order, a.Level) - slices.Index(order, b.Level)
	})
}

func allChecks() []check {
	return slices.Concat(databaseChecks(), certificateChecks(), fleetChecks(), selfChecks(), cacheModeChecks(),
		cacheProbeChecks(), fastReadChecks(), dialectChecks(), groupChecks(), replacementChecks(), spinnakerChecks(),
		cacheFieldChecks(), headerChecks(), tokenChecks(), endpointChecks())
}

const databaseTimeout = 15 * time.Second

// These are the reasons to skip a check that a running bridge can perform.
const (
	requiresBridge           = "requires a running bridge"
	requiresBridgeOrConfig   = "requires a running bridge or --config"
	requiresBridgeAndPlugin  = "requires a running bridge and a current plugin"
	requiresBridgeOrDatabase = "requires a running bridge, or --config and a database that a bridge has used"
)

func skipCode(reason string) reasoncode.Code {
	switch reason {
	case requiresBridge, requiresBridgeOrConfig, requiresBridgeAndPlugin, requiresBridgeOrDatabase:
		return reasoncode.BridgeRequired
	}
	return reasoncode.Skipped
}

func databaseSkipReason(env *checkInput) string {
	if env.Database == nil {
		return requiresBridgeOrConfig
	}
	if store.IsUnreachable(env.dbErr) {
		return "the database is unreachable"
	}
	if env.dbErr != nil {
		return "the database responded with an error"
	}
	return ""
}

func errorFinding(code reasoncode.Code, text, fix string) []Finding {
	return []Finding{{Level: Fault, Code: code, Text: text, Fix: fix}}
}

func warningFinding(code reasoncode.Code, text, fix string) []Finding {
	return []Finding{{Level: Warning, Code: code, Text: text, Fix: fix}}
}

func joinNames(names []string) string { return strings.Join(names, ", ") }

package doctor

import (
	"cmp"
	"context"
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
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
	// Database is the configured database. A running bridge provides its last known state.
	Database Database
	// DatabaseProbe tests the privileges on a scratch table. It is for a running bridge, whose Database cannot.
	DatabaseProbe Database
	// DatabaseAddress identifies the database in messages.
	DatabaseAddress string
	// DatabaseLatency is the sustained round-trip time, and WriteFailures has the recent errors of a running bridge.
	DatabaseLatency time.Duration
	WriteFailures   store.WriteFailures
	// CacheLag is how long the oldest unwritten change has been waiting to be written to the database.
	CacheLag *time.Duration
	// BridgeVersion is the version of the bridge.
	BridgeVersion string
	// Plugin is the connection status of the Clouddriver plugin.
	Plugin *PluginStatus
	// Agents are the connected and the rejected agents.
	Agents []AgentStatus
	// Accounts is the status of the accounts.
	Accounts *AccountsStatus
	// Reports holds the findings of a running bridge's components. It is nil without a bridge.
	Reports []Finding
	// Groups is the status of the groups and their rollouts. It is nil if no groups are defined.
	Groups *GroupsStatus
	// Replacements lists the names that built-in accounts also use.
	Replacements *ReplacementsStatus
	// DelayedReturns has the accounts whose return to the built-in provider is overdue.
	DelayedReturns map[store.ReturnPhase][]string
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

// AgentStatus describes whether the version of an agent is current and supported.
type AgentStatus struct {
	Name, Version string
	// OutdatedReason is why the agent should be upgraded. It is empty if no upgrade is needed.
	OutdatedReason string
	// Rejected is true if the bridge does not serve the agent.
	Rejected bool
}

// Certificate is a certificate that the bridge presents.
type Certificate struct {
	// Description names the certificate by its setting, such as "agents.tls.certFile (/etc/…)".
	Description string
	Leaf        *x509.Certificate
	// Clients names who verifies the certificate. The default is "agents".
	Clients string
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

// Run runs all checks and returns the findings, the most severe first. It is for callers without a list of problems,
// such as the CLI. A running bridge calls Extend.
func Run(ctx context.Context, target *Target) []Finding {
	env := newCheckInput(ctx, target)
	return Merge(runContinuous(ctx, env), runOnDemand(ctx, env))
}

// Problems returns the list of problems: the errors and warnings of the continuous checks, the most severe first.
// target.Database must respond from memory.
func Problems(target *Target) []Finding {
	ctx := context.Background()
	list := slices.DeleteFunc(runContinuous(ctx, newCheckInput(ctx, target)),
		func(f Finding) bool { return !f.IsProblem() })
	for i, f := range list {
		list[i].Code = cmp.Or(f.ProblemCode, releasedProblemCode(f.Check), f.Code, reasoncode.Unknown)
	}
	SortBySeverity(list)
	return list
}

// Extend returns the doctor's report for a list of problems: every problem as it is, the notes and the passed and
// skipped results of the continuous checks, and the findings of the on-demand checks. The continuous checks add no
// problem here, so the doctor cannot reach another diagnosis than the status.
func Extend(ctx context.Context, problems []Finding, target *Target) []Finding {
	env := newCheckInput(ctx, target)
	otherResults := slices.DeleteFunc(runContinuous(ctx, env), Finding.IsProblem)
	return Merge(Merge(problems, otherResults), runOnDemand(ctx, env))
}

// Merge returns the findings of both lists, the most severe first. It keeps every error and warning. If a check has an
// error or a warning in one list, Merge omits the other list's result that the check has passed or was skipped.
func Merge(first, second []Finding) []Finding {
	merged := slices.Concat(withoutContradictions(first, second), withoutContradictions(second, first))
	SortBySeverity(merged)
	return merged
}

func withoutContradictions(list, others []Finding) []Finding {
	hasFailed := map[string]bool{}
	for _, f := range others {
		if !isPassedOrSkipped(f) {
			hasFailed[f.Check] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(list),
		func(f Finding) bool { return isPassedOrSkipped(f) && hasFailed[f.Check] })
}

func isPassedOrSkipped(f Finding) bool { return f.Level == OK || f.Level == Skipped }

// releasedProblemCode returns the code that the status has for every finding of a check, or "".
func releasedProblemCode(check string) reasoncode.Code {
	switch check {
	case checkNameReachable:
		return reasoncode.DatabaseUnavailable
	case "cache-mode", "database-templates", "database-namespace", "database-shared":
		return reasoncode.CacheUnavailable
	case "database-keeps-up":
		return reasoncode.CacheLagging
	}
	return ""
}

func newCheckInput(ctx context.Context, target *Target) *checkInput {
	env := &checkInput{Target: target}
	if target.Database != nil {
		ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
		defer cancel()
		env.dbInfo, env.dbErr = target.Database.Diagnose(ctx)
	}
	return env
}

func runContinuous(ctx context.Context, env *checkInput) []Finding {
	findings := run(ctx, env, continuousChecks())
	for _, f := range env.Reports {
		findings = addReport(findings, f)
	}
	return findings
}

func runOnDemand(ctx context.Context, env *checkInput) []Finding {
	return append(probeDatabase(ctx, env), run(ctx, env, onDemandChecks())...)
}

func run(ctx context.Context, env *checkInput, checks []check) (all []Finding) {
	for _, c := range checks {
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
	return all
}

// SortBySeverity sorts findings so that the most severe come first.
func SortBySeverity(list []Finding) {
	order := []Level{Fault, Warning, OK, Skipped}
	slices.SortStableFunc(list, func(a, b Finding) int {
		return slices.Index(order, a.Level) - slices.Index(order, b.Level)
	})
}

// continuousChecks returns the checks that only inspect the Target.
func continuousChecks() []check {
	return slices.Concat(databaseChecks(), certificateChecks(), configChecks(), pluginChecks(), reportedChecks(),
		agentChecks(), accountChecks(), selfChecks(), cacheModeChecks(), cacheProbeChecks(), fastReadChecks(),
		serviceProbeChecks(), dialectChecks(), groupChecks(), headerChecks(), tokenChecks(), returnChecks())
}

// onDemandChecks returns the checks that do I/O, need Clouddriver's profiles or only give advice.
func onDemandChecks() []check {
	return slices.Concat(replacementChecks(), spinnakerChecks(), endpointChecks())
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

func noteFinding(code reasoncode.Code, text, fix string) []Finding {
	return []Finding{{Level: Warning, Code: code, Text: text, Fix: fix, IsNote: true}}
}

func joinNames(names []string) string { return strings.Join(names, ", ") }

// maxListedNames is the maximum number of agents or accounts that a check lists by name.
const maxListedNames = 10

// summarizeNames joins the first maxListedNames names, and counts the others.
func summarizeNames(names []string) string { return english.List(names, maxListedNames) }

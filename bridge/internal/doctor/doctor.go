// Package doctor looks for faults that installs really have, and says of each what is wrong, why it matters and what to
// do.
//
// A check looks at one part of a Patient. What the patient does not have is skipped, so that the same checks run inside
// a bridge, which knows its sessions, and in the command line beside one that does not start, which has its
// configuration alone. Checks change nothing.
package doctor

import (
	"context"
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Level is how bad a finding is.
type Level string

// The levels.
const (
	OK Level = "ok"
	// Warning: it works, and will not for ever or not for everybody.
	Warning Level = "warning"
	Fault   Level = "fault"
	// Skipped: it could not be looked at.
	Skipped Level = "skipped"
)

// Finding is what a check found.
type Finding struct {
	// Check is its name, which stays: docs/troubleshooting.md lists them.
	Check string
	Level Level
	// Text is one sentence; Fix what to do, empty if there is nothing to do.
	Text, Fix string
}

// Patient is what is looked at. Nil parts are skipped.
type Target struct {
	Config *config.Config
	// Database is that of the configuration.
	Database Database
	// Address is where the database is, for people.
	DatabaseAddress string
	// Backlog is how long the oldest change has waited for the database.
	Backlog *time.Duration
	// Version of the bridge.
	Version string
	// Plugin is what the bridge has seen of Clouddriver's plugin.
	Plugin *Plugin
	// Agents are those that have a session or were turned away.
	Agents []Agent
	// Accounts that agents serve, and what is wrong with them: "" for those that work.
	Accounts map[string]string
	// Unserved are the accounts that no agent serves.
	Unserved []string
	// Groups is nil if no groups are defined.
	Groups *Groups
	// Certificates that matter to agents.
	Certificates []Certificate
	// Profiles of Clouddriver.
	Profiles []Profile
	// AccountsHeader is nil if the accounts are unknown.
	AccountsHeader *AccountsHeader
	// Dial tries whether agents can reach the bridge.
	Dial *Endpoint
	// Clocks are other clocks, and how far they are before this host's.
	Clocks []Clock
	Now    time.Time
}

// Database is what can be examined (store.Store).
type Database interface {
	Examine(ctx context.Context) (store.Examination, error)
}

// Plugin is what a bridge has seen of Clouddriver's plugin.
type Plugin struct {
	// Version of the last caller; "" if it did not say.
	Version string
	// Calling: a call is under way. A plugin that lives always has one.
	Connected bool
	// Last is when a call ended last, Since when the bridge began to listen.
	LastCallAt, ListeningSince time.Time
	// Network: plugins call over a network, each one of the bridges.
	Remote bool
}

// Agent is one agent.
type Agent struct {
	Name, Version string
	// Outdated is why it should be upgraded; "": it need not be.
	OutdatedReason string
	// Refused agents are not served.
	Rejected bool
}

// Certificate is one that agents meet.
type Certificate struct {
	// What it is, with the key of the configuration: "agents.tls.certFile (/etc/…)".
	Description string
	Leaf        *x509.Certificate
	// Err is why it cannot be read.
	Err error
}

// Clock is another clock.
type Clock struct {
	Description string
	// Ahead of this host's, known to within Within.
	Offset, Uncertainty time.Duration
}

// check looks at one thing. It returns what is wrong; nothing means that all is well.
type check struct {
	name string
	// about says what it makes sure of, in the words of the report when all is well.
	okText string
	// needs tells why it cannot be done; "" if it can.
	skipReason func(*checkEnv) string
	run        func(context.Context, *checkEnv) []Finding
}

// visit is a patient with what several checks share.
type checkEnv struct {
	*Target

	dbInfo store.Examination
	dbErr  error
}

// Examine runs all checks and returns the findings, worst first.
func Run(ctx context.Context, target *Target) []Finding {
	env := &checkEnv{Target: target}
	if target.Database != nil {
		dbCtx, cancel := context.WithTimeout(ctx, databaseTimeout)
		env.dbInfo, env.dbErr = target.Database.Examine(dbCtx)
		cancel()
	}
	var all []Finding
	for _, c := range allChecks() {
		if reason := c.skipReason(env); reason != "" {
			all = append(all, Finding{Check: c.name, Level: Skipped, Text: reason})
			continue
		}
		findings := c.run(ctx, env)
		for i := range findings {
			findings[i].Check = c.name
			if findings[i].Level == "" {
				findings[i].Level = Fault
			}
		}
		if len(findings) == 0 {
			findings = []Finding{{Check: c.name, Level: OK, Text: c.okText}}
		}
		all = append(all, findings...)
	}
	Sort(all)
	return all
}

// Sort puts the worst first.
func Sort(list []Finding) {
	order := []Level{Fault, Warning, OK, Skipped}
	slices.SortStableFunc(list, func(a, b Finding) int {
		return slices.Index(order, a.Level) - slices.Index(order, b.Level)
	})
}

// Names lists all checks.
func CheckNames() (names []string) {
	for _, c := range allChecks() {
		names = append(names, c.name)
	}
	return names
}

func allChecks() []check {
	return slices.Concat(databaseChecks(), certificateChecks(), fleetChecks(), groupChecks(), spinnakerChecks(),
		headerChecks(), endpointChecks())
}

const databaseTimeout = 15 * time.Second

func databaseSkipReason(env *checkEnv) string {
	if env.Database == nil {
		return "requires a running bridge or --config"
	}
	if env.dbErr != nil {
		return "the database is unreachable"
	}
	return ""
}

func errorFinding(text, fix string) []Finding { return []Finding{{Level: Fault, Text: text, Fix: fix}} }
func warningFinding(text, fix string) []Finding {
	return []Finding{{Level: Warning, Text: text, Fix: fix}}
}

func joinNames(names []string) string { return strings.Join(names, ", ") }

package config

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
	"k8s.io/utils/ptr"

	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// AccountPolicy holds the log level, limits, health and life cycle settings for the matching accounts. CachePolicy
// controls what is cached.
type AccountPolicy struct {
	// Accounts are name patterns, with * as a wildcard.
	Accounts []string
	// LogLevel is the agent's log level for the account. If it is empty, the agent's own level applies.
	LogLevel string
	Limits   AccountLimits
	Health   AccountHealth
	// ReplaceAfter is how long an account must be disconnected before another agent may take it. Zero means never.
	// It is nil if the policy does not set it. See AccountPolicies.LifeCycleOf.
	ReplaceAfter *time.Duration
	// RemoveAfter overrides accounts.removeAfter, unless it is nil.
	RemoveAfter *time.Duration
}

const (
	// minReplaceAfter exceeds the time that an agent needs to move to another bridge.
	minReplaceAfter = 30 * time.Second
	// minPolicyRemoveAfter is how often a bridge checks for expired accounts.
	minPolicyRemoveAfter = time.Minute
)

// AccountLimits limits an agent's requests to an account's API server. Zero selects the agent's default.
type AccountLimits struct {
	// These fields limit the requests that operations make, and how many operations run at the same time.
	RequestsPerSecond, RequestBurst, MaxConcurrentRequests, MaxConcurrentOperations uint32
	// These fields limit the list and watch requests for caching.
	InventoryRequestsPerSecond, InventoryRequestBurst uint32
}

// AccountPolicies is the setting accounts.policies. The first policy that matches an account applies, except for the
// settings that LifeCycleOf returns.
type AccountPolicies []AccountPolicy

// Of returns the first policy that matches an account, or nil if none does.
func (list AccountPolicies) Of(account string, matches func(pattern, name string) bool) *AccountPolicy {
	for i := range list {
		if slices.ContainsFunc(list[i].Accounts, func(pattern string) bool { return matches(pattern, account) }) {
			return &list[i]
		}
	}
	return nil
}

// LifeCycleOf returns each setting from the first matching policy that sets it, so that a policy for another purpose
// cannot turn off the agent binding. removeAfter is nil if no policy sets it.
func (list AccountPolicies) LifeCycleOf(account string) (replaceAfter time.Duration, removeAfter *time.Duration) {
	var replace *time.Duration
	for i := range list {
		if p := &list[i]; glob.MatchAny(p.Accounts, account) {
			replace = cmp.Or(replace, p.ReplaceAfter)
			removeAfter = cmp.Or(removeAfter, p.RemoveAfter)
		}
	}
	return ptr.Deref(replace, 0), removeAfter
}

func (*AccountPolicies) describeType() string { return "a list of policies" }

func (list *AccountPolicies) decode(r *decoder, n *yaml.Node, path string) {
	*list = decodeList(r, n, path, func(item *yaml.Node, fieldPath string) AccountPolicy {
		var p AccountPolicy
		r.decodeMapping(item, fieldPath, fieldDecoders{
			"accounts": r.decoderFor("a list of patterns", &p.Accounts),
			"logLevel": func(fieldPath string, n *yaml.Node) {
				r.decodeValue(n, fieldPath, "a log level", &p.LogLevel)
				p.LogLevel = strings.ToLower(p.LogLevel)
				if !validLogLevels[p.LogLevel] {
					r.addProblem(n, fieldPath, "invalid value %q: must be one of debug, info, warn, error", p.LogLevel)
				}
			},
			"limits": func(fieldPath string, n *yaml.Node) { r.decodeLimits(n, fieldPath, &p.Limits) },
			"health": func(fieldPath string, n *yaml.Node) { r.decodeAccountHealth(n, fieldPath, &p.Health) },
			"replaceAfter": func(fieldPath string, n *yaml.Node) {
				p.ReplaceAfter = r.decodeDisconnectedPeriod(n, fieldPath, minReplaceAfter)
			},
			"removeAfter": func(fieldPath string, n *yaml.Node) {
				p.RemoveAfter = r.decodeDisconnectedPeriod(n, fieldPath, minPolicyRemoveAfter)
			},
		})
		r.validateAccountPatterns(item, fieldPath+".accounts", p.Accounts)
		return p
	})
	list.validateLifeCycles(r, n, path)
}

// validateLifeCycles checks the effective settings of each pattern, which can come from different policies. Where
// patterns overlap only partly, the registry delays the removal instead.
func (list AccountPolicies) validateLifeCycles(r *decoder, n *yaml.Node, path string) {
	for i, p := range list {
		for _, pattern := range p.Accounts {
			replaceAfter, setting := list.LifeCycleOf(pattern)
			if removeAfter := ptr.Deref(setting, 0); removeAfter > 0 && removeAfter < replaceAfter {
				r.addProblem(n, fmt.Sprintf("%s[%d]", path, i), "removeAfter (%s) of accounts %q must be at least "+
					"replaceAfter (%s), because a removal frees the name for any agent",
					removeAfter, pattern, replaceAfter)
				break
			}
		}
	}
}

// decodeDisconnectedPeriod returns a duration that is zero or at least minimum. It returns nil if there is none.
func (r *decoder) decodeDisconnectedPeriod(n *yaml.Node, path string, minimum time.Duration) *time.Duration {
	if yamltree.IsNull(n) {
		return nil
	}
	var period time.Duration
	if err := setFromString(&period, n.Value); err != nil {
		r.addProblem(n, path, "%v", err)
		return nil
	}
	if period != 0 && period < minimum {
		r.addProblem(n, path, "invalid value %s: must be at least %s; use 0s for never", period, minimum)
		return nil
	}
	return &period
}

func (r *decoder) decodeLimits(n *yaml.Node, path string, l *AccountLimits) {
	number := func(limit uint32, into *uint32) fieldDecoder {
		return func(fieldPath string, n *yaml.Node) {
			if yamltree.IsNull(n) {
				return
			}
			r.decodeValue(n, fieldPath, "a positive integer", into)
			if *into < 1 || *into > limit {
				r.addProblem(
					n,
					fieldPath, "invalid value %s: must be between 1 and %d; omit the setting to use the agent's default",
					n.Value,
					limit,
				)
			}
		}
	}
	r.decodeMapping(n, path, fieldDecoders{
		"requestsPerSecond":          number(100_000, &l.RequestsPerSecond),
		"requestBurst":               number(100_000, &l.RequestBurst),
		"maxConcurrentRequests":      number(10_000, &l.MaxConcurrentRequests),
		"maxConcurrentOperations":    number(10_000, &l.MaxConcurrentOperations),
		"inventoryRequestsPerSecond": number(100_000, &l.InventoryRequestsPerSecond),
		"inventoryRequestBurst":      number(100_000, &l.InventoryRequestBurst),
	})
}

var validLogLevels = map[string]bool{"debug": true, "info": true, "warn": true, "error": true}

// validateAccountPatterns records a problem if the list of account name patterns is empty or has an invalid pattern.
func (r *decoder) validateAccountPatterns(n *yaml.Node, path string, patterns []string) {
	if len(patterns) == 0 {
		r.addProblem(n, path, `at least one pattern is required; use "*" to match all accounts`)
	}
	for _, pattern := range patterns {
		if err := accountname.ValidatePattern(pattern); err != nil {
			r.addProblem(n, path, "pattern %v", err)
		}
	}
}

// regexpSyntaxPattern matches the syntax that is typical of a regular expression and unusual in an account name.
var regexpSyntaxPattern = regexp.MustCompile(`^\^|\$$|[|\[\\?]|\.\+|\(\.\*`)

// validate returns an error for each invalid scan setting.
func (s *Scan) validate() (problems []error) {
	const fieldPath = "accounts.dynamic.scan."
	for _, list := range []struct {
		name     string
		patterns []string
	}{{"stored", s.Stored}, {"configured", s.Configured}, {"except", s.Except}} {
		for _, pattern := range list.patterns {
			// The Armory Scale Agent's setting takes regular expressions, which would silently match nothing here.
			if regexpSyntaxPattern.MatchString(pattern) {
				problems = append(problems, fmt.Errorf("%s%s: pattern %q: regular expressions are not supported; "+
					"use * as a wildcard", fieldPath, list.name, pattern))
			} else if err := accountname.ValidatePattern(pattern); err != nil {
				problems = append(problems, fmt.Errorf("%s%s: pattern %w", fieldPath, list.name, err))
			}
		}
	}
	if s.Interval < time.Second || s.Interval > 24*time.Hour {
		problems = append(problems, fmt.Errorf("%sinterval: invalid value %s: must be between 1s and 24h", fieldPath, s.Interval))
	}
	if s.Batch < 1 || s.Batch > 10_000 {
		problems = append(problems, fmt.Errorf("%sbatch: invalid value %d: must be between 1 and 10000", fieldPath, s.Batch))
	}
	return problems
}

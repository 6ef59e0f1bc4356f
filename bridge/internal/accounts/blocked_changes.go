package accounts

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/accessreport"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file remembers the conditions of a cluster that only a write reveals, until a later write succeeds.

// blocker is a condition of a cluster that rejects valid changes while reads keep working.
type blocker struct {
	// pattern matches the API server's message, because its status is the same for an invalid manifest or a policy.
	// Only the match is stored, since the rest can quote a Secret.
	pattern *regexp.Regexp
	code    reasoncode.Code
	fix     string
}

var blockers = []blocker{
	{regexp.MustCompile(`failed calling webhook "[a-z0-9.-]{1,253}"`), reasoncode.APIUnavailable,
		"restore or delete that admission webhook"},
	{regexp.MustCompile(`etcdserver: mvcc: database space exceeded`), reasoncode.ServerError,
		"free space in the cluster's etcd and disarm its NOSPACE alarm"},
	{regexp.MustCompile(`cannot (?:create|patch|update|delete) resource "[a-z0-9./-]{1,100}"`), reasoncode.Forbidden,
		"grant the agent the missing RBAC permission (Helm values rbac.level and rbac.extraRules)"},
	{regexp.MustCompile(`namespaces "(?P<namespace>[a-z0-9-]{1,63})" not found`), reasoncode.Missing,
		"create the namespace"},
}

// ObserveOutcome records whether the cluster has blocked an operation. A dry run can reveal a blocker, but only a
// mutation proves that it is gone. ObserveOutcome does not wait for the database.
func (r *Registry) ObserveOutcome(name string, isMutation bool, outcome *linkv1.Outcome) {
	if isMutation && outcome.GetState() == linkv1.Outcome_STATE_DONE && len(outcome.GetFailures()) == 0 {
		r.recordSuccessfulChange(name)
	}
	for _, failure := range outcome.GetFailures() {
		change := parseBlockedChange(failure.GetMessage())
		if change == nil {
			continue
		}
		if !isMutation && change.GetReasonCode() == string(reasoncode.Forbidden) {
			continue // The account may be read-only on purpose, and then no mutation would clear the record.
		}
		if account, _ := r.Get(name); !account.isBlockedBy(change) {
			continue
		}
		r.observe(name, observedBlockedChange, func(facts *linkv1.Facts) {
			facts.BlockedChange = change
			if r.isUnblocked(name, facts) {
				facts.BlockedChange = nil
			}
		})
	}
}

// parseBlockedChange returns nil if the message of a failure names no blocker.
func parseBlockedChange(message string) *linkv1.BlockedChange {
	for _, b := range blockers {
		match := b.pattern.FindStringSubmatch(message)
		if match == nil {
			continue
		}
		change := &linkv1.BlockedChange{ReasonCode: string(b.code), Message: strings.Clone(match[0]), Fix: b.fix,
			BlockedAtMs: time.Now().UnixMilli()}
		if i := b.pattern.SubexpIndex("namespace"); i >= 0 {
			change.Namespace = strings.Clone(match[i])
		}
		return change
	}
	return nil
}

// isBlockedBy reports whether a change shows a problem of the account. The agent's checks take precedence, because they
// can tell lost access from a manifest that asks for too much.
func (a Account) isBlockedBy(change *linkv1.BlockedChange) bool {
	access := a.Facts.GetAccess()
	switch reasoncode.Code(change.GetReasonCode()) {
	case reasoncode.Forbidden:
		return !accessreport.IsReviewed(access)
	case reasoncode.Missing:
		return !access.GetNamespacesChecked() && slices.Contains(a.Declaration.GetNamespaces(), change.GetNamespace())
	}
	return change != nil
}

func (r *Registry) recordSuccessfulChange(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.accounts[name] != nil {
		r.observations.changeSucceededAt[name] = time.Now().UnixMilli()
	}
}

// isUnblocked reports whether facts has a blocked change, and a later change through this bridge has succeeded.
func (r *Registry) isUnblocked(name string, facts *linkv1.Facts) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	blocked := facts.GetBlockedChange()
	return blocked != nil && r.observations.changeSucceededAt[name] > blocked.GetBlockedAtMs()
}

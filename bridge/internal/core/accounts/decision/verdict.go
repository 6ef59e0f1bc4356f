package decision

import (
	"fmt"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Outcome is the kind of a verdict.
type Outcome string

// These are the outcomes.
const (
	Accepted Outcome = "accepted"
	// Waiting means that a built-in account or its copy keeps the name until a comparison has passed.
	Waiting  Outcome = "waiting"
	Rejected Outcome = "rejected"
	// Undecided means that the caller must supply Verdict.Need, and call Decide again.
	Undecided Outcome = "undecided"
)

// Need is the input that an undecided verdict lacks.
type Need int

// These are the needs, each with the field of Name that it asks for.
const (
	NeedsAccount        Need = iota + 1 // Account
	NeedsDynamicAccount                 // Dynamic
	NeedsLiveness                       // Liveness, with IsCurrent
	NeedsLookup                         // Lookup
)

// Rule names the rule that did not accept a declaration.
type Rule string

// These are the rules.
const (
	RuleName          Rule = "name"
	RuleIdentity      Rule = "identity"
	RuleDuplicate     Rule = "duplicate"
	RuleReturned      Rule = "returned"
	RuleAssignment    Rule = "assignment"
	RuleAgentKey      Rule = "agent-key"
	RuleBinding       Rule = "binding"
	RuleInheritance   Rule = "inheritance"
	RuleTeam          Rule = "team"
	RuleForeignGroup  Rule = "foreign-group"
	RuleLimit         Rule = "limit"
	RuleStaticAccount Rule = "static-account"
	RuleGroupName     Rule = "group-name"
	RuleCachedName    Rule = "cached-name"
	RuleBuiltInName   Rule = "built-in-name"
	RulePermissions   Rule = "permissions"
	RuleHandover      Rule = "handover"
)

// ReservationChange is what happens to the reservation of an accepted name.
type ReservationChange int

// These are the changes of a reservation.
const (
	KeepReservation ReservationChange = iota
	// ReserveAsMigrated gives the name to a migrated account, so that it changes hands only when an agent serves it.
	ReserveAsMigrated
	// DeleteReservation deletes a reservation that is left over from an interrupted change.
	DeleteReservation
)

// Verdict is the result of Decide.
type Verdict struct {
	Outcome Outcome
	Need    Need

	// Rule and Reason explain Waiting and Rejected. The reason includes the fix.
	Rule   Rule
	Reason string
	// Blockers lists the subjects of the known differences that keep an agent waiting.
	Blockers []string
	// Inherited has the settings for a waiting agent, or nil. The agent keeps them if the built-in account is deleted.
	Inherited *linkv1.Account
	// ExceededLimit is the metric label of the limit that RuleLimit enforces.
	ExceededLimit string

	// Account is the account of an accepted agent. The caller must store it if IsChanged is true.
	Account   *Account
	IsChanged bool
	// IsReplacement is true if Policy.ReplaceAfter has admitted another agent or cluster.
	IsReplacement bool
	Reservation   ReservationChange
	// PausesCaching is true for a new account that the Armory Scale Agent still serves.
	PausesCaching bool
}

func reject(rule Rule, format string, args ...any) *Verdict {
	return &Verdict{Outcome: Rejected, Rule: rule, Reason: fmt.Sprintf(format, args...)}
}

// rejectFor returns nil if there is no reason.
func rejectFor(rule Rule, reason string) *Verdict {
	if reason == "" {
		return nil
	}
	return reject(rule, "%s", reason)
}

func undecided(need Need) *Verdict { return &Verdict{Outcome: Undecided, Need: need} }

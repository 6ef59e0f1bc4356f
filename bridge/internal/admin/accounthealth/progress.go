package accounthealth

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// step is how far a built-in account has moved. Except for stepMoved, it is a value of UnmovedAccounts.reason.
type step string

// There is no step for "ready", because access can change after a plan.
const (
	stepNoAgent   step = "no_agent"
	stepRejected  step = "rejected"
	stepBlocked   step = "blocked"
	stepWaiting   step = "waiting"
	stepMoved     step = "moved"
	stepReturning step = "returning"
	stepReleased  step = "released"
)

// Reservations reports how an account got its name.
type Reservations interface {
	// IsApproved reports whether an operator has allowed a handover. The approval identifies a moved account after
	// its built-in definition is deleted.
	IsApproved(account string) bool
	// IsContested reports whether an account was accepted before its built-in account was known, and is being removed.
	IsContested(key store.ReservationKey) bool
}

// Progress counts the built-in accounts that have moved to agents, and groups the others by what they lack.
type Progress struct {
	steps map[string]step
	// blockedBy counts the accounts that each subject of a difference blocks.
	blockedBy map[string]int
	// hasReplacement is true if Clouddriver still defines an account that has moved.
	hasReplacement bool
	reservations   Reservations
}

// NewProgress returns the progress of built-in accounts that have no agents.
func NewProgress(builtInNames []string, reservations Reservations) *Progress {
	p := &Progress{steps: map[string]step{}, blockedBy: map[string]int{}, reservations: reservations}
	for _, name := range builtInNames {
		p.steps[name] = stepNoAgent
	}
	return p
}

// Add records an evaluated account. It ignores an account that has never been a built-in account.
func (p *Progress) Add(r *Result) {
	step := r.step()
	if _, isBuiltIn := p.steps[r.Name]; !isBuiltIn {
		if step == stepMoved && p.reservations.IsApproved(r.Name) {
			p.steps[r.Name] = stepMoved
		}
		return
	}

	if step == stepMoved && p.reservations.IsContested(store.ReservationKey{Name: r.Name}) {
		step = stepRejected
	}
	p.steps[r.Name] = step
	switch step {
	case stepMoved:
		p.hasReplacement = true
	case stepBlocked:
		for _, subject := range r.WaitingAgent.Blockers {
			p.blockedBy[subject]++
		}
	}
}

func (r *Result) step() step {
	switch {
	case r.State == StateReturning:
		return stepReturning
	case r.State == StateReturned:
		return stepReleased
	case r.State == StateWaiting && len(r.WaitingAgent.Blockers) > 0:
		return stepBlocked
	case r.State == StateWaiting:
		return stepWaiting
	case r.Registered != nil:
		return stepMoved
	case r.Rejection != nil:
		return stepRejected
	}
	return stepNoAgent
}

// ToProto returns the API message, or nil unless a move is under way. Built-in accounts without agents may be
// intended, so they count only until the built-in definitions of the moved accounts are deleted.
func (p *Progress) ToProto() *adminv1.MoveProgress {
	names := map[step][]string{}
	for name, step := range p.steps {
		names[step] = append(names[step], name)
	}
	inTransit := len(names[stepWaiting]) + len(names[stepBlocked]) + len(names[stepRejected]) +
		len(names[stepReturning])
	isBetweenWaves := p.hasReplacement && len(names[stepNoAgent]) > 0
	if inTransit == 0 && !isBetweenWaves {
		return nil
	}

	message := &adminv1.MoveProgress{Moved: uint32(len(names[stepMoved])), Total: uint32(len(p.steps))}
	for _, step := range []step{stepWaiting, stepBlocked, stepRejected, stepNoAgent, stepReturning, stepReleased} {
		accounts := names[step]
		if len(accounts) == 0 {
			continue
		}
		slices.Sort(accounts)
		text, command := p.describe(step, accounts[0])
		message.Remaining = append(message.Remaining,
			&adminv1.UnmovedAccounts{Reason: string(step), Text: text, Accounts: accounts, Command: command})
	}
	return message
}

// describe returns the text and the next command for the accounts at a step. example is one of their names.
func (p *Progress) describe(step step, example string) (text, command string) {
	switch step {
	case stepWaiting:
		return "waiting to be compared and moved", "fairlead adopt"
	case stepBlocked:
		return "waiting, but blocked by " + p.describeBlockers(), "fairlead adopt --accounts " + shell.Quote(example)
	case stepRejected:
		return "with an agent that is rejected or cannot load the account", "fairlead account show " + shell.Quote(example)
	case stepReturning:
		return "moving back to the built-in provider", "fairlead account list --state returning"
	case stepReleased:
		return "moved back to the built-in provider", "fairlead account show " + shell.Quote(example)
	}
	return "without an agent", "fairlead agent join --account " + shell.Quote(example) + " --enroll-within 1h"
}

// describeBlockers returns the subjects of the differences with their counts, such as "access (9), namespaces (2)".
func (p *Progress) describeBlockers() string {
	var parts []string
	for _, subject := range slices.Sorted(maps.Keys(p.blockedBy)) {
		parts = append(parts, fmt.Sprintf("%s (%d)", subject, p.blockedBy[subject]))
	}
	return strings.Join(parts, ", ")
}

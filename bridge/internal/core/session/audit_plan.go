package session

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"

	"github.com/fairlead/fairlead/proto/cats"
)

// This file decides what each round of audits reads. Rounds are numbered by the wall clock, and an account's round
// follows from its name. Every bridge therefore has the same schedule, which no reconnect or restart can change.

const (
	// These periods are numbers of rounds. With the default check interval, a round takes one minute.
	roundsPerCheck = 5
	roundsPerAudit = 60
	// roundsPerVerification is less than a day, so that a daily restart does not always skip the same accounts.
	roundsPerVerification = 23 * roundsPerAudit

	// auditSampleSize is the number of accounts in which a row group is audited after it differed in one account.
	auditSampleSize = 50
)

// roundRange is the rounds after one round, up to and including another.
type roundRange struct{ after, through int64 }

// includes reports whether the range has the one round in each period that belongs to name.
func (r roundRange) includes(name string, period int64) bool {
	sum := sha256.Sum256([]byte(name))
	offset := int64(binary.BigEndian.Uint32(sum[:]))
	return (r.through+offset)/period > (r.after+offset)/period
}

// auditCandidate is an account that this bridge caches.
type auditCandidate struct {
	account string
	// hasOwnSchedule is true if the agent is too old to rely on audits.
	hasOwnSchedule bool
}

// auditTarget is an account to audit.
type auditTarget struct {
	account string
	// onlyGroups restricts the audit to these row groups, unless it is nil.
	onlyGroups map[cats.Group]bool
}

// auditPlanner selects the audits of each round. Its zero value is ready to use.
type auditPlanner struct {
	// damagedGroups holds the row groups to audit in every account. That happens at most once in roundsPerCheck rounds,
	// so that constant damage costs no more than checks without audits.
	damagedGroups       map[cats.Group]bool
	roundsUntilFullPass int
}

// markDamaged schedules an audit of a row group in every account.
func (p *auditPlanner) markDamaged(group cats.Group) {
	if p.damagedGroups == nil {
		p.damagedGroups = map[cats.Group]bool{}
	}
	p.damagedGroups[group] = true
}

// plan returns the audits of a round. The candidates must be in random order, because the first ones are the sample.
func (p *auditPlanner) plan(rounds roundRange, candidates []auditCandidate,
	differences map[auditDifference]bool) (targets []auditTarget) {
	differingAccounts := map[string]bool{}
	sampledGroups := map[cats.Group]bool{}
	for d := range differences {
		if sampledGroups[d.group] {
			p.markDamaged(d.group) // A second account has the same difference.
		}
		sampledGroups[d.group] = true
		differingAccounts[d.account] = true
	}
	damagedGroups := p.takeDamagedGroups()
	maps.Copy(sampledGroups, damagedGroups)

	for i, c := range candidates {
		isScheduled := !c.hasOwnSchedule && rounds.includes(c.account, roundsPerAudit)
		isSpotCheck := i == 0 // Every round must be able to find damage that affects all accounts.
		switch {
		case isScheduled || isSpotCheck || differingAccounts[c.account]:
			targets = append(targets, auditTarget{account: c.account})
		case i < auditSampleSize && len(sampledGroups) > 0:
			targets = append(targets, auditTarget{account: c.account, onlyGroups: sampledGroups})
		case len(damagedGroups) > 0:
			targets = append(targets, auditTarget{account: c.account, onlyGroups: damagedGroups})
		}
	}
	return targets
}

// takeDamagedGroups returns the row groups that this round audits in every account.
func (p *auditPlanner) takeDamagedGroups() map[cats.Group]bool {
	p.roundsUntilFullPass = max(p.roundsUntilFullPass-1, 0)
	if p.roundsUntilFullPass > 0 || len(p.damagedGroups) == 0 {
		return nil
	}
	groups := p.damagedGroups
	p.damagedGroups = nil
	p.roundsUntilFullPass = roundsPerCheck
	return groups
}

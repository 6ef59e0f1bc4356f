package cachecheck

import (
	"math/rand/v2"
	"slices"

	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// maxSurveyedAccounts limits the accounts among which one tick looks for samples.
	maxSurveyedAccounts = 50
	// assumedGroupEntries is the size of a row group that no candidate has counted.
	assumedGroupEntries = 250
	// minCommonGroupAccounts is the number of candidates that must have rows before a row group counts as common.
	minCommonGroupAccounts = 5
)

// readPlan holds the row groups whose digests a tick reads, by account.
type readPlan map[string]groupSet

func (p readPlan) add(account string, group cats.Group) {
	if p[account] == nil {
		p[account] = groupSet{}
	}
	p[account][group] = true
}

// candidate is an account that a tick can read, with its row groups that are in sync.
type candidate struct {
	account string
	groups  []link.GroupSize
}

func groupOf(size link.GroupSize) cats.Group {
	return cats.Group{Type: cats.Type(size.Type), RelType: cats.Type(size.RelType)}
}

// groupSample is what the candidates of one tick reveal about a row group.
type groupSample struct {
	// account is the first of the most suitable candidates, and size is the size of its row group.
	account string
	size    link.GroupSize
	// withRows and withoutRows count the candidates that are known to have rows, or none. entries is their total size.
	withRows, withoutRows, entries int
}

// isCommon reports whether an account probably has rows even though they were not counted yet.
func (s groupSample) isCommon() bool {
	return s.withRows >= minCommonGroupAccounts && s.withoutRows == 0
}

// estimateEntries returns the size of a candidate's row group. A resumed attach starts without counts.
func (s groupSample) estimateEntries(size link.GroupSize) int {
	if size.IsCounted {
		return size.Count
	}
	if s.withRows == 0 {
		return assumedGroupEntries
	}
	return s.entries / s.withRows
}

// sampler spends the budget that the due accounts leave. It does no I/O, and is not safe for concurrent use.
type sampler struct {
	turns rotation
	// survey moves through the accounts faster than turns, to find those with rare kinds. It reads no rows.
	survey rotation
	// samples is the result of the previous tick, so that an account with a rare kind need not be found again.
	samples map[cats.Group]groupSample
}

// nextCandidates returns the accounts whose turns are next, then the next accounts of the survey, and then the previous
// samples.
func (s *sampler) nextCandidates(accounts []string, b budget, start slot) []string {
	candidates := s.turns.upcoming(accounts, b.accountsPerTick, start)
	add := func(account string) {
		if !slices.Contains(candidates, account) {
			candidates = append(candidates, account)
		}
	}

	for _, account := range s.survey.upcoming(accounts, maxSurveyedAccounts, start) {
		add(account)
		s.survey.last = account
	}
	for _, sample := range s.samples {
		add(sample.account)
	}
	return candidates
}

// extend adds reads to a plan. due has the accounts that the plan reads because of their period, and each uses up a
// turn. others has the remaining accounts of nextCandidates, in that order.
func (s *sampler) extend(plan readPlan, due, others []candidate, b budget) {
	candidates := slices.Concat(due, others)
	s.samples = chooseSamples(candidates)

	turnCount := min(max(b.accountsPerTick-len(due), 0), len(others))
	s.addTurns(plan, others[:turnCount], b)
	s.addSamples(plan, candidates)
}

// addTurns adds the row groups that fit the budget. The next tick continues with the first account that did not fit.
func (s *sampler) addTurns(plan readPlan, turns []candidate, b budget) {
	remaining := maxTurnEntries
	isExhausted := false
	for i, c := range turns {
		for _, size := range c.groups {
			group := groupOf(size)
			entries := s.samples[group].estimateEntries(size)
			if !isWorthReading(group, entries) || entries > b.maxGroupEntries {
				continue
			}
			if entries > remaining {
				isExhausted = true
				continue
			}
			remaining -= entries
			plan.add(c.account, group)
		}
		if i == 0 || !isExhausted {
			s.turns.last = c.account
		}
	}
}

// addSamples adds one account for each row group of which the plan reads no rows yet, to find an emptied table.
func (s *sampler) addSamples(plan readPlan, candidates []candidate) {
	isCovered := groupSet{}
	for _, c := range candidates {
		for _, size := range c.groups {
			group := groupOf(size)
			probablyHasRows := size.Count > 0 || (!size.IsCounted && s.samples[group].isCommon())
			if probablyHasRows && plan[c.account][group] {
				isCovered[group] = true
			}
		}
	}

	for group, sample := range s.samples {
		entries := sample.estimateEntries(sample.size)
		if isCovered[group] || !isWorthReading(group, entries) {
			continue
		}
		if rand.N(entries) < maxSampleEntries { // A larger row group is sampled less often.
			plan.add(sample.account, group)
		}
	}
}

// isWorthReading reports whether a row group has rows to lose. Applications have their own check.
func isWorthReading(group cats.Group, entries int) bool {
	return entries > 0 && !isApplicationRows(group)
}

func chooseSamples(candidates []candidate) map[cats.Group]groupSample {
	samples := map[cats.Group]groupSample{}
	for _, c := range candidates {
		for _, size := range c.groups {
			sample, exists := samples[groupOf(size)]
			if !exists || sampleRank(size) < sampleRank(sample.size) {
				sample.account = c.account
				sample.size = size
			}
			if size.Count > 0 {
				sample.withRows++
				sample.entries += size.Count
			} else if size.IsCounted {
				sample.withoutRows++
			}
			samples[groupOf(size)] = sample
		}
	}
	return samples
}

// sampleRank is lowest for a row group that has rows to lose and is cheap to read.
func sampleRank(size link.GroupSize) int {
	switch {
	case size.Count > maxSampleEntries:
		return 1
	case size.Count > 0:
		return 0
	case !size.IsCounted:
		return 2
	default:
		return 3
	}
}

package cachecheck

import (
	"testing"

	"github.com/fairlead/fairlead/proto/link"
)

// sampleTick returns the reads of a tick in which no account is due.
func sampleTick(s *sampler, accounts []string, groupsOf func(account string) []link.GroupSize) readPlan {
	b := defaultIntervals.budgetFor(len(accounts))
	var others []candidate
	for _, account := range s.nextCandidates(accounts, b, 0) {
		others = append(others, candidate{account: account, groups: groupsOf(account)})
	}
	plan := readPlan{}
	s.extend(plan, nil, others, b)
	return plan
}

func TestSampler_CoversEveryAccountAndRareKindAtFixedCost(t *testing.T) {
	const podCount = 4000
	for _, c := range []struct{ accounts, ticksPerRound, maxGroups int }{
		{accounts: 10, ticksPerRound: 1, maxGroups: 11},
		{accounts: 50, ticksPerRound: 3, maxGroups: maxTurnEntries/podCount + 1},
		{accounts: 51, ticksPerRound: 51, maxGroups: 2},
		{accounts: 300, ticksPerRound: 300, maxGroups: 2},
	} {
		accounts := accountNames(c.accounts)
		rare := accounts[9]
		groupsOf := func(account string) []link.GroupSize {
			groups := []link.GroupSize{{Type: "pod", Count: podCount, IsCounted: true}, {Type: "job", IsCounted: true}}
			if account == rare {
				groups[1].Count = 1
			}
			return groups
		}

		var s sampler
		wasRead := map[string]bool{}
		for tick := range c.ticksPerRound {
			plan := sampleTick(&s, accounts, groupsOf)
			groupCount := 0
			for account, groups := range plan {
				groupCount += len(groups)
				if groups[pods] {
					wasRead[account] = true
				}
			}
			if groupCount > c.maxGroups || !plan[rare][jobs] {
				t.Errorf("%+v: tick %d reads %d row groups, and of the rare account %v",
					c, tick, groupCount, plan[rare])
			}
		}
		if len(wasRead) != c.accounts {
			t.Errorf("%+v: a round reads the pods of %d accounts", c, len(wasRead))
		}
	}
}

// Agents reconnect every 30 minutes, and a resumed attach has no counts.
func TestSampler_ReadsUncountedAccountInItsTurn(t *testing.T) {
	accounts := accountNames(100)
	plan := sampleTick(&sampler{}, accounts, func(account string) []link.GroupSize {
		switch account {
		case accounts[0]:
			return []link.GroupSize{{Type: "pod"}, {Type: "job"}}
		case accounts[9]:
			return []link.GroupSize{{Type: "pod", Count: 10, IsCounted: true}, {Type: "job", Count: 1, IsCounted: true}}
		default:
			return []link.GroupSize{{Type: "pod", Count: 10, IsCounted: true}, {Type: "job"}}
		}
	})

	if len(plan) != 2 || len(plan[accounts[0]]) != 2 {
		t.Errorf("got %v, want the whole first account and one other", plan)
	}
	if got := plan[accounts[9]]; len(got) != 1 || !got[jobs] {
		t.Errorf("got %v, want only the rare kind", got)
	}
}

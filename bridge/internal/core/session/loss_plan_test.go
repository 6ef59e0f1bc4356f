package session

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/proto/link"
)

// CheckLossAfterFailures runs a check as if the previous ones had failed.
func (s *Service) CheckLossAfterFailures(ctx context.Context) {
	(&lossChecker{service: s, failingSince: time.Now().Add(-lossCheckFailurePeriod)}).check(ctx)
}

func TestLossPlan_CoversRareKindsAtFixedCost(t *testing.T) {
	const pods = 4000
	for _, c := range []struct {
		accounts      int
		wantsFullRead bool
		wantGroups    int
	}{
		{accounts: 10, wantGroups: 2},
		{accounts: 1000, wantGroups: 2},
		{accounts: 10, wantsFullRead: true, wantGroups: 11},
		{accounts: 1000, wantsFullRead: true, wantGroups: maxFullReadItems/pods + 1},
	} {
		var candidates []lossCandidate
		for i := range c.accounts {
			candidates = append(candidates, lossCandidate{account: fmt.Sprint(i), wantsFullRead: c.wantsFullRead,
				groups: []link.GroupSize{{Type: "pod", Count: pods, IsCounted: true}, {Type: "job", IsCounted: true}}})
		}
		candidates[c.accounts-1].groups[1].Count = 1

		got := 0
		for _, groups := range planLossCheck(candidates, chooseSamples(candidates)) {
			got += len(groups)
		}
		if got != c.wantGroups {
			t.Errorf("%+v: the check reads %d row groups", c, got)
		}
	}
}

func TestSampleCachedAccounts_IsLimited(t *testing.T) {
	s := &Service{cachingSessions: map[string]*session{"a": nil, "b": nil, "c": nil}}
	if got := s.sampleCachedAccounts(2); len(got) != 2 {
		t.Errorf("got %v, want two accounts", got)
	}
}

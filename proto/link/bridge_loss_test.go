package link

import "testing"

func TestLoss_AfterResumeRequiresRestoredItems(t *testing.T) {
	for key, isRequested := range map[rowGroupKey]bool{{typ: "pod"}: true, {typ: "pod", relType: "service"}: false} {
		c := groupComparison{inSync: true, comparisonRequested: isRequested}
		if c.detectLoss(key, 1, 0) || c.hasRestoredItems(0) {
			t.Errorf("%v: an item that cannot be stored counts as lost", key)
		}
		if !c.hasRestoredItems(1) {
			t.Errorf("%v: a restored item does not count as lost", key)
		}
	}
}

func TestIsLoss_RequiresFewerItemsThanWereInSync(t *testing.T) {
	const agentCount = 10
	for name, c := range map[string]struct {
		comparison  groupComparison
		storedCount uint64
		want        bool
	}{
		"fewer":               {groupComparison{inSync: true}, 9, true},
		"equal":               {groupComparison{inSync: true}, 10, false},
		"more":                {groupComparison{inSync: true}, 11, false},
		"rejected":            {groupComparison{inSync: true, hasRejections: true}, 9, false},
		"fewer than compared": {groupComparison{inSync: true, lastComparedDigest: &Rows{Count: 9}}, 8, true},
		"equal to compared":   {groupComparison{inSync: true, lastComparedDigest: &Rows{Count: 9}}, 9, false},
		"out of sync":         {groupComparison{lastComparedDigest: &Rows{Count: 9}}, 8, false},
	} {
		if got := c.comparison.isLoss(agentCount, c.storedCount); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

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

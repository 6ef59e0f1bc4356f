package console

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// behindAttention has one item for each group with members that are or may be behind.
func behindAttention(problems *adminv1.ListGroupProblemsResponse) attentionSection {
	s := attentionSection{ID: "groups-behind", Noun: "out-of-sync group"}
	for _, b := range problems.GetBehind() {
		i := slices.IndexFunc(s.Items, func(item attentionItem) bool { return item.Key == b.GetGroup() })
		if i < 0 {
			i, s.Items = len(s.Items), append(s.Items, attentionItem{Key: b.GetGroup(), Title: b.GetGroup(),
				URL: pagePath("groups", b.GetGroup()), State: "Unknown", CSSClass: "fair"})
		}
		item := &s.Items[i]
		if !b.GetUnknown() {
			item.State = "Behind"
		}
		item.Findings = append(item.Findings, newFinding("fair", rolloutview.DescribeBehind(b), b.GetFix())...)
	}
	s.Count = len(s.Items)
	return s
}

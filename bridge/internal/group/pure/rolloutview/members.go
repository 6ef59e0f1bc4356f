package rolloutview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// MemberSet lists the members that have the same state and reason.
type MemberSet struct {
	State, Reason string
	Changed       bool
	Names         []string
}

// NeedsAttention reports whether the members failed, were skipped or keep the rollout waiting.
func (s MemberSet) NeedsAttention() bool {
	phase := rollout.Phase(s.State)
	return !slices.Contains([]rollout.Phase{rollout.Healthy, rollout.Applied, rollout.Pending}, phase) &&
		(phase != rollout.Soaking || s.Reason != "")
}

// FoldByReason groups members by state and reason, in the order of their first appearance.
func FoldByReason(members []*adminv1.Rollout_Member) []MemberSet {
	return fold(members, (*adminv1.Rollout_Member).GetReason)
}

// FoldBySummary is like FoldByReason, but also groups the members whose reasons differ only in details such as pod
// names. The reason of such a set omits these details.
func FoldBySummary(members []*adminv1.Rollout_Member) []MemberSet {
	return fold(members, func(m *adminv1.Rollout_Member) string { return cmp.Or(m.GetSummary(), m.GetReason()) })
}

func fold(members []*adminv1.Rollout_Member, reasonOf func(*adminv1.Rollout_Member) string) (sets []MemberSet) {
	type status struct {
		state, reason string
		changed       bool
	}
	indexes := map[status]int{}
	for _, m := range members {
		key := status{m.GetState(), reasonOf(m), m.GetChanged()}
		i, found := indexes[key]
		if !found {
			i, indexes[key] = len(sets), len(sets)
			sets = append(sets, MemberSet{State: key.state, Reason: m.GetReason(), Changed: key.changed})
		}
		if sets[i].Reason != m.GetReason() {
			sets[i].Reason = key.reason
		}
		sets[i].Names = append(sets[i].Names, m.GetAccount())
	}
	return sets
}

const maxNamedBehindMembers = 3

// DescribeBehind returns a text such as "2 clusters behind (a, b): missed deployment/shop/web".
func DescribeBehind(b *adminv1.BehindMembers) string {
	if len(b.GetAccounts()) == 0 {
		return b.GetReason()
	}
	return fmt.Sprintf("%s (%s): %s", SummarizeBehind([]*adminv1.BehindMembers{b}),
		english.List(b.GetAccounts(), maxNamedBehindMembers), b.GetReason())
}

// SummarizeBehind returns a text such as "2 clusters behind", or "" if the list is empty.
func SummarizeBehind(list []*adminv1.BehindMembers) string {
	var parts []string
	behind, unknown := 0, 0
	for _, b := range list {
		switch n := len(b.GetAccounts()); {
		case n == 0:
			parts = append(parts, b.GetReason())
		case b.GetUnknown():
			unknown += n
		default:
			behind += n
		}
	}
	if behind > 0 {
		parts = append(parts, english.Pluralize(behind, "cluster")+" behind")
	}
	if unknown > 0 {
		parts = append(parts, english.Pluralize(unknown, "cluster")+" possibly behind")
	}
	return strings.Join(parts, ", ")
}

package session

import (
	"math/rand/v2"

	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file decides what a check for lost rows reads. No limit depends on the size of the fleet.

const (
	// maxSampleItems is the average number of index entries that a check may read for the sample of one row group.
	maxSampleItems = 5000
	// maxFullReadItems limits the index entries of the accounts that a check reads in full.
	maxFullReadItems = 100_000
	// assumedGroupItems is the size of a row group that was not counted yet.
	assumedGroupItems = 250
)

// lossCandidate is an account that a check can read.
type lossCandidate struct {
	account       string
	groups        []link.GroupSize
	wantsFullRead bool
}

// groupSample is the account that represents a row group.
type groupSample struct {
	account string
	size    link.GroupSize
}

func groupOf(size link.GroupSize) cats.Group {
	return cats.Group{Type: cats.Type(size.Type), RelType: cats.Type(size.RelType)}
}

// chooseSamples returns the first of the most suitable accounts for each row group.
func chooseSamples(candidates []lossCandidate) map[cats.Group]groupSample {
	samples := map[cats.Group]groupSample{}
	for _, c := range candidates {
		for _, size := range c.groups {
			best, exists := samples[groupOf(size)]
			if !exists || sampleRank(size) < sampleRank(best.size) {
				samples[groupOf(size)] = groupSample{account: c.account, size: size}
			}
		}
	}
	return samples
}

// sampleRank is lowest for a row group that has rows to lose and is cheap to read.
func sampleRank(size link.GroupSize) int {
	switch {
	case size.Count > maxSampleItems:
		return 1
	case size.Count > 0:
		return 0
	case !size.IsCounted:
		return 2
	default:
		return 3
	}
}

// planLossCheck returns the row groups to read, by account.
func planLossCheck(candidates []lossCandidate, samples map[cats.Group]groupSample) map[string][]*linkv1.Group {
	plan := map[string][]*linkv1.Group{}
	budget := maxFullReadItems
	for _, c := range candidates {
		for _, size := range c.groups {
			group := groupOf(size)
			cost := size.Count
			if !size.IsCounted {
				cost = assumedGroupItems
			}
			if cost == 0 || isApplicationRows(group) { // checkApplicationRows reads the applications.
				continue
			}

			isInBudget := c.wantsFullRead && cost <= budget
			if isInBudget {
				budget -= cost
			}
			isSampled := samples[group].account == c.account && rand.N(cost) < maxSampleItems
			if isInBudget || isSampled {
				plan[c.account] = append(plan[c.account], catslink.RowGroupToProto(group))
			}
		}
	}
	return plan
}

func isApplicationRows(group cats.Group) bool { return group == cats.Group{Type: cats.Applications} }

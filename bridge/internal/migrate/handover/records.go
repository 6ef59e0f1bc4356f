package handover

import (
	"slices"

	"github.com/fairlead/fairlead/internal/english"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Records describes what is known about an Owner that cannot be queried, and that answers from stored data instead. It
// is nil for any other Owner.
type Records struct {
	// HasSameKubeconfig is true if the agent gets the owner's kubeconfig, and therefore its cluster.
	HasSameKubeconfig bool
	// Settings names the settings to compare.
	Settings []string
	// Unchecked and Warnings describe what the stored data lacks. Only Unchecked blocks the account.
	Unchecked []Difference
	Warnings  []string
}

func (r *Records) comparesSetting(name string) bool {
	return r == nil || slices.Contains(r.Settings, name)
}

func (r *Records) clusterRelation() clusterRelation {
	if r != nil && r.HasSameKubeconfig {
		return sameCluster
	}
	return unknownCluster
}

// addGaps adds what the records cannot show.
func (c *Comparison) addGaps(owner Owner, r *Records, declared *linkv1.Account) {
	if r == nil {
		return
	}
	for _, d := range r.Unchecked {
		c.add(SubjectUnchecked, d.Message, d.Fix)
	}
	c.Warnings = append(c.Warnings, r.Warnings...)
	if !r.HasSameKubeconfig {
		c.warn("the default namespace of %s is unknown; the agent uses %q", owner, declared.GetDefaultNamespace())
	}
}

// addOutdatedRecords warns of recorded resources that the agent did not find.
func (c *Comparison) addOutdatedRecords(r *Records, results []*linkv1.DryRunResult) {
	missing := 0
	for _, result := range results {
		if result.GetState() == linkv1.DryRunResult_STATE_NOT_FOUND {
			missing++
		}
	}
	if r != nil && missing > 0 {
		c.warn("the agent did not find %s", english.Pluralize(missing, "cached resource"))
	}
}

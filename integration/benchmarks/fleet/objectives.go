package fleet

import (
	"context"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/integration/internal/measurement"
)

// results holds the latest measurements that have objectives. Zero means that a value was not measured.
type results struct {
	// reference is for referenceAccounts. full and baseline are for all accounts, with and without fastReads.
	reference, full, baseline readTimes
	// refresh is the time of platform's views at Deck's interval, for all accounts. previousPerAccount is their time
	// for each account in the step before the last. With fewer accounts, the fixed cost would hide quadratic growth.
	refresh, previousPerAccount float64
	// heap is in MiB, and the other values are in seconds.
	heap, lag, emptyStage, loadedStage float64
	killStages                         stageResults
}

// objective is an upper limit for a value.
type objective struct {
	name, unit   string
	value, limit float64
	isMeasured   bool
}

func ratioObjective(name string, value, reference, limit float64) objective {
	return objective{name, "times", value / reference, limit, value > 0 && reference > 0}
}

func (r *results) objectives(accounts int) []objective {
	failed := len(r.killStages.errs)
	return []objective{
		ratioObjective("tiny, relative to 20 accounts", r.full.tiny, r.reference.tiny, 1.3),
		ratioObjective("platform, relative to Clouddriver's own reads", r.refresh, r.baseline.platform, 1.0/3),
		ratioObjective("platform per account, relative to the previous step", r.full.platform/float64(accounts),
			r.previousPerAccount, 1),
		{"Clouddriver heap", "MiB", r.heap, 1024, r.heap > 0},
		{"p99 lag", "s", r.lag, 1, r.lag > 0},
		ratioObjective("Deploy stage, relative to an empty installation", r.loadedStage, r.emptyStage, 1.5),
		{"failed stages during a mass reconnect", "stages", float64(failed), 0, failed+len(r.killStages.seconds) > 0},
	}
}

func (b *bench) checkObjectives(context.Context) error {
	return b.check(b.results.objectives(b.accounts))
}

// check prints objectives, and returns an error for each that was missed or not measured.
func (b *bench) check(objectives []objective) error {
	var errs []error
	for _, o := range objectives {
		if !o.isMeasured {
			errs = append(errs, fmt.Errorf("not measured: %s", o.name))
			continue
		}
		b.Record(measurement.Measurement{Description: o.name, Value: o.value, Unit: o.unit,
			Target: fmt.Sprintf("≤ %.4g", o.limit), Met: measurement.AtMost(o.value, o.limit)})
		if o.value > o.limit {
			errs = append(errs, fmt.Errorf("missed: %s", o.name))
		}
	}
	return errors.Join(errs...)
}

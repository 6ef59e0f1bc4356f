package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/internal/measurement"
)

// results holds the latest measurements that have objectives. Zero means that a value was not measured.
type results struct {
	// reference is for referenceAccounts. full and baseline are for all accounts, with and without fastReads.
	reference, full, baseline readTimes
	// refresh is the time of platform's views at Deck's interval, for all accounts. previousPerAccount is their time
	// for each account in the step before the last. With fewer accounts, the fixed cost would hide quadratic growth.
	refresh, previousPerAccount float64
	// previousAccounts is the size of that step.
	previousAccounts int
	// batchRefresh is the time of a batch application's views at Deck's interval, and batchBaseline is their time
	// without fastReads.
	batchRefresh, batchBaseline float64
	// heap and bridgeMemory are in MiB.
	heap, bridgeMemory float64
	// These values are in seconds.
	lag, emptyStage, loadedStage float64
	loadStages, killStages       stageResults
	// failedPages is measured if hasPages is true.
	failedPages int
	hasPages    bool
}

// objective is an upper limit for a value.
type objective struct {
	name, unit   string
	value, limit float64
	isMeasured   bool
	// isRequired is false for a goal, which depends on the machine's speed.
	isRequired bool
}

func (o objective) required() objective {
	o.isRequired = true
	return o
}

func valueObjective(name, unit string, value, limit float64) objective {
	return objective{name: name, unit: unit, value: value, limit: limit, isMeasured: value > 0}
}

func ratioObjective(name string, value, reference, limit float64) objective {
	return objective{name: name, unit: "times", value: value / reference, limit: limit,
		isMeasured: value > 0 && reference > 0}
}

func failedStagesObjective(name string, stages stageResults) objective {
	failed := len(stages.errs)
	return objective{name: name, unit: "stages", value: float64(failed), isMeasured: failed+len(stages.seconds) > 0,
		isRequired: true}
}

func (r *results) objectives(accounts int) []objective {
	return []objective{
		ratioObjective("tiny, relative to 20 accounts", r.full.tiny, r.reference.tiny, 1.3),
		ratioObjective("platform, relative to Clouddriver's own reads", r.refresh, r.baseline.platform, 1.0/3),
		ratioObjective(fmt.Sprintf("platform per account, relative to %d accounts", r.previousAccounts),
			r.full.platform/float64(accounts), r.previousPerAccount, 1),
		ratioObjective("batch, relative to Clouddriver's own reads", r.batchRefresh, r.batchBaseline, 1.0/3),
		valueObjective("bridge memory", "MiB", r.bridgeMemory, setup.BridgeMemoryLimitMiB).required(),
		valueObjective("Clouddriver heap", "MiB", r.heap, 1024).required(),
		valueObjective("p99 lag", "s", r.lag, 1),
		ratioObjective("Deploy stage, relative to an empty installation", r.loadedStage, r.emptyStage, 1.5),
		{name: "failed pages", unit: "pages", value: float64(r.failedPages), isMeasured: r.hasPages, isRequired: true},
		failedStagesObjective("failed stages under load", r.loadStages),
		failedStagesObjective("failed stages during a mass reconnect", r.killStages),
	}
}

// printNewObjectives prints the objectives that the last phase has measured, so that an interrupted run has them too.
func (b *bench) printNewObjectives() {
	current := b.results.objectives(b.accounts)
	for _, o := range current {
		if o.isMeasured && !slices.Contains(b.printedObjectives, o) {
			b.recordObjective(o)
		}
	}
	b.printedObjectives = current
}

func (b *bench) recordObjective(o objective) {
	b.Record(measurement.Measurement{Description: o.name, Value: o.value, Unit: o.unit,
		Target: fmt.Sprintf("≤ %.4g", o.limit), Met: measurement.AtMost(o.value, o.limit)})
}

func (b *bench) checkObjectives(context.Context) error {
	return b.check(b.results.objectives(b.accounts))
}

// check prints objectives. It returns an error for each that was not measured, or that is required and was missed.
func (b *bench) check(objectives []objective) error {
	var errs []error
	for _, o := range objectives {
		if !o.isMeasured {
			errs = append(errs, fmt.Errorf("not measured: %s", o.name))
			continue
		}
		b.recordObjective(o)
		if o.isRequired && o.value > o.limit {
			errs = append(errs, fmt.Errorf("missed: %s", o.name))
		}
	}
	return errors.Join(errs...)
}

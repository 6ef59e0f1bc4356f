package robustness

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// severity is what the faults of a history may cause.
type severity int

const (
	// harmless faults must not fail an operation that a bridge has accepted.
	harmless severity = iota
	// disruptive faults can make an operation fail, but its outcome must be true.
	disruptive
	// damaging faults also make the database lose committed writes, so the cache needs a repair.
	damaging
)

func (s severity) String() string { return [...]string{"harmless", "disruptive", "damaging"}[s] }

const (
	// seedsPerRound is the number of consecutive seeds that include every kind of fault. The gate runs one round.
	seedsPerRound = 6
	// extraFaults is the number of random faults in a history whose faults overlap.
	extraFaults = 4
)

// component is a process or a network path.
type component struct {
	name  string
	index int
}

func (c component) String() string { return fmt.Sprint(c.name, " ", c.index) }

// fault is one planned occurrence of a faultKind.
type fault struct {
	kind   *faultKind
	target component
	// delay follows the start of the previous fault.
	delay, duration time.Duration
}

func (f fault) String() string { return fmt.Sprintf("%s (%s, %s)", f.kind.name, f.target, f.duration) }

// plan is everything that a seed decides, except for the load. The timing of real processes differs in each run.
type plan struct {
	seed     uint64
	severity severity
	faults   []fault
	// previous runs the previous release, unless it is nil.
	previous *component
}

func (p plan) String() string {
	if p.previous == nil {
		return fmt.Sprintf("%s faults", p.severity)
	}
	return fmt.Sprintf("%s faults, with %s of the previous release", p.severity, p.previous)
}

func (p plan) affects(target component) bool {
	return slices.ContainsFunc(p.faults, func(f fault) bool { return f.target == target })
}

func newPlan(seed uint64) plan {
	random := rand.New(rand.NewPCG(seed, 0))
	p := plan{seed: seed, severity: severity(seed % 3)}
	// The period differs from that of the faults, so that each fault eventually meets each release.
	switch seed % (seedsPerRound + 1) {
	case 3:
		p.previous = &component{bridgeProcess, 1}
	case 5:
		p.previous = &component{agentProcess, random.IntN(agentCount)}
	}

	kinds := slices.Clone(dealFaultKinds()[seed%seedsPerRound])
	if p.severity != harmless {
		for range extraFaults {
			kinds = append(kinds, pick(random, faultKindsFor(p.severity)))
		}
	}
	random.Shuffle(len(kinds), func(a, b int) { kinds[a], kinds[b] = kinds[b], kinds[a] })
	for _, kind := range kinds {
		p.faults = append(p.faults, fault{
			kind: kind, target: pick(random, kind.targets),
			delay:    500*time.Millisecond + randomDuration(random, 2500*time.Millisecond),
			duration: kind.minDuration + randomDuration(random, 2*time.Second),
		})
	}
	return p
}

// dealFaultKinds distributes all kinds among the seeds of a round. Each kind goes to the seed with the fewest kinds
// that has the kind's severity, or that allows the kind if it is disruptive.
func dealFaultKinds() (hands [seedsPerRound][]*faultKind) {
	for _, kind := range faultKinds() {
		best := -1
		for slot := range hands {
			slotSeverity := severity(slot % 3)
			isOnlyHarmless := kind.severity == harmless && slotSeverity != harmless
			if isOnlyHarmless || !kind.isAllowedIn(slotSeverity) {
				continue
			}
			if best < 0 || len(hands[slot]) < len(hands[best]) {
				best = slot
			}
		}
		hands[best] = append(hands[best], kind)
	}
	return hands
}

func faultKindsFor(s severity) []*faultKind {
	return slices.DeleteFunc(faultKinds(), func(kind *faultKind) bool { return !kind.isAllowedIn(s) })
}

func pick[T any](random *rand.Rand, choices []T) T { return choices[random.IntN(len(choices))] }

func randomDuration(random *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(limit))).Round(100 * time.Millisecond)
}

func TestPlans_OfTheGateIncludeEveryFault(t *testing.T) {
	planned := map[string]bool{}
	for seed := uint64(1); seed <= seedsPerRound; seed++ {
		p := newPlan(seed)
		if again := newPlan(seed); fmt.Sprint(p.faults) != fmt.Sprint(again.faults) {
			t.Errorf("seed %d has the faults %v and then %v", seed, p.faults, again.faults)
		}
		for _, f := range p.faults {
			planned[f.kind.name] = true
		}
		if p.previous != nil {
			planned[p.previous.name] = true
		}
	}
	for _, kind := range faultKinds() {
		if !planned[kind.name] {
			t.Errorf("no plan has the fault %q", kind.name)
		}
	}
	for _, name := range []string{bridgeProcess, agentProcess} {
		if !planned[name] {
			t.Errorf("no plan has a %s of the previous release", name)
		}
	}
}

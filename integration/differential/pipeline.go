package differential

import (
	"math/rand/v2"
	"time"
)

// These are the statuses of a stage whose failure does not end its pipeline.
const (
	succeeded = "SUCCEEDED"
	failed    = "FAILED_CONTINUE"
)

// target is where a pipeline deploys.
type target struct{ account, namespace, image string }

// step is one stage, with what a user expects of it.
type step struct {
	name  string
	stage object
	want  string
	// difference, if set, is the intended difference that this stage can show.
	difference *difference
	// agentError is text that the agent account's error must contain.
	agentError string
}

// pipeline is a generated pipeline, and the state of its namespace before the first stage.
type pipeline struct {
	target

	scenario string
	steps    []step
	// isLong is true if the pipeline outlasts defaultFailAfter.
	isLong         bool
	hasSlowWebhook bool
	// needsRealNode is true if a result depends on what a container does.
	needsRealNode bool
	// maxPods, if positive, is the namespace's quota. A pod occupies one of them for quotaHeldFor.
	maxPods      int
	quotaHeldFor time.Duration

	random  *rand.Rand
	version int
}

// generate returns the pipeline of a seed. Pipelines of the same seed differ only in their targets.
func generate(seed uint64, t target) *pipeline {
	p := &pipeline{target: t, random: rand.New(rand.NewPCG(seed, 0))}
	p.hasSlowWebhook = p.hasChance(40)
	var weighted []scenario
	for _, s := range scenarios() {
		for range s.weight {
			weighted = append(weighted, s)
		}
	}
	chosen := pick(p, weighted...)
	p.scenario = chosen.name
	chosen.add(p)
	return p
}

func pick[T any](p *pipeline, choices ...T) T { return choices[p.random.IntN(len(choices))] }

func (p *pipeline) hasChance(percent int) bool { return p.random.IntN(100) < percent }

func (p *pipeline) expectSuccess(name string, stage object) {
	p.steps = append(p.steps, step{name: name, stage: stage, want: succeeded})
}

func (p *pipeline) expectFailure(name string, stage object) {
	p.steps = append(p.steps, step{name: name, stage: stage, want: failed})
}

// lastStep returns the step that was added last, so that the caller can refine its expectation.
func (p *pipeline) lastStep() *step { return &p.steps[len(p.steps)-1] }

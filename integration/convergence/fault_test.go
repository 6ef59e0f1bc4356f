package convergence

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
)

// withAPIErrors returns a step in which some reads and dry runs fail. The expected results stay the same.
func withAPIErrors(run step) step {
	const faultCount, maxForwardedReads = 3, 6
	return func(s *sequence) {
		handlers := transientErrors()
		for n, proxy := range s.lane.proxies {
			var faults []http.HandlerFunc
			description := ""
			for range faultCount {
				name := pick(s.random, slices.Sorted(maps.Keys(handlers))...)
				faults = append(faults, make([]http.HandlerFunc, s.random.IntN(maxForwardedReads+1))...)
				faults = append(faults, handlers[name])
				description += fmt.Sprintf(" %d (%s)", len(faults), name)
			}
			s.logStep("in %s, fail the reads%s", s.lane.accounts[n], description)
			proxy.withState(func(state *proxyState) { state.readFaults = faults })
			defer proxy.withState(func(state *proxyState) { state.readFaults = nil })
		}
		run(s)
	}
}

func killAgentBetweenWavesStep(s *sequence) {
	s.addAllMembers()
	r := newRollout(s, s.random.uniqueRelease())
	r.runCanary()
	s.logStep("  after the first wave, kill and start the follower's agent")
	s.admin.killAgent()
	s.admin.startAgent()
	r.complete(rolloutSurvivesKill)
}

// killAgentInWriteStep loses the result of a write. The rollout may fail, but must then count the cluster as changed.
func killAgentInWriteStep(s *sequence) {
	r, h := newRollout(s, s.random.uniqueRelease()), s.lane.proxies[follower].holdNextWrite()
	wait := r.stage.startUntil(h)
	s.refresh()
	s.logStep("  during its first write, kill and start the follower's agent")
	s.admin.killAgent()
	s.admin.startAgent()
	if wait(); r.stage.finish() == nil {
		r.complete(rolloutSurvivesKill)
		return
	}
	r.after = s.live
	r.checkStopped(rolloutSurvivesKill, s.live, canary, follower)
}

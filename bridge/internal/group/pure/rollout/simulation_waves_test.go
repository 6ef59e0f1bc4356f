package rollout

import (
	"slices"
	"time"
)

// This file models soaks (soak.go of package group), and checks the invariants of the settings of waves.

// chooseWaveSettings gives some episodes soak times, concurrency limits and a required second wave.
func (w *world) chooseWaveSettings() {
	if !w.chance(40) {
		return
	}
	for wave := range 3 {
		settings := WaveSettings{MaxConcurrent: oneOf(w, 0, 1, 2), Required: wave == 1 && w.chance(50)}
		if w.cfg.ReadinessTimeout > 0 {
			settings.Soak = oneOf(w, 0, 2*time.Second, 12*time.Second)
		}
		w.waveSettings = append(w.waveSettings, settings)
	}
}

func (w *world) settings(wave int) WaveSettings {
	if wave < 1 || wave > len(w.waveSettings) {
		return WaveSettings{}
	}
	return w.waveSettings[wave-1]
}

func (o *owner) hasWholeWaveFailed(wave int) bool {
	return !slices.ContainsFunc(o.m.state.MemberNamesInWave(wave), func(name string) bool { return !o.failed[name] })
}

// checkCanary runs when a machine starts to change a member, and when its rollout has succeeded.
func (o *owner) checkCanary(s State) {
	for _, m := range s.Members {
		if o.failed[m.Name] && m.Wave <= o.w.canaryWaveCount && m.Wave < s.WaveCount() {
			o.w.violate(ruleCanary, "%s continues, although the canary %s failed", o, m.Name)
		}
	}
}

// soak watches a member for the duration of the check. It sometimes disconnects the agent, because the general faults
// rarely hit a member while it soaks.
func (o *owner) soak(a SoakCheck) {
	w, t := o.w, o.r.targets[a.Member]
	if !w.benign && w.faultsLeft > 0 && w.chance(10) {
		w.faultsLeft--
		t.offlineUntil = w.now + w.randomDuration(90*time.Second)
	}
	start, wasReachable := w.now, o.canReach(t.cluster)
	w.after(a.Duration+w.agentDelay(maxReadDelay), func() {
		if o.ended {
			return
		}
		result := Result{Code: Success}
		switch {
		case !wasReachable || !o.canReach(t.cluster) || t.offlineUntil > start:
			w.reached[soakPaused]++
			result = Result{Code: Unknown, Problem: Problem{Reason: "disconnected"}}
		case t.content != o.r:
			result = Result{Code: Conflict, Problem: Problem{Reason: "no longer has this change"}}
		case t.defect == crashLoops || t.readyAt > start:
			w.reached[soakFailed]++
			result = failure("0 of 1 replicas are ready")
		default:
			t.soaked += a.Duration
		}
		o.deliver(func() {
			o.m.RecordSoakResult(w.clock(), a.Member, result)
			// An unknown result fails the member only after a timeout, which the machine decides.
			if result.Code != Unknown || o.m.state.Members[o.m.indexByName[a.Member]].Phase == Failed {
				o.recordResult(a.Member, result)
			}
		})
	})
}

// checkSoakStart runs when a machine starts a SoakCheck.
func (o *owner) checkSoakStart(a SoakCheck) {
	w, wave := o.w, o.m.state.Members[o.m.indexByName[a.Member]].Wave
	if o.resumedAt == w.now && o.r.targets[a.Member].soaked > 0 {
		w.reached[soakResumed]++
	}
	for _, member := range o.m.state.Members {
		// A replaced owner does not know how far the rollout has come.
		if t := o.r.targets[member.Name]; member.Wave > wave && (t.started || t.replanned) && o.r.owner == o {
			w.violate(ruleSoakOnce, "%s soaks %s, although the rollout has continued with %s", o, a.Member, t.name)
		}
	}
}

// checkWaveSettings runs when a machine starts to change a member.
func (o *owner) checkWaveSettings(a Apply) {
	w, s, target := o.w, o.m.state, o.r.targets[a.Member]
	wave := s.Members[o.m.indexByName[a.Member]].Wave
	checksHealth := w.cfg.ReadinessTimeout > 0
	if wave == s.WaveCount() {
		checksHealth = checksHealth || w.cfg.LastWaveReadinessTimeout > 0
	}
	target.started = true
	started, active := 0, 0
	for _, member := range s.Members {
		t, settings := o.r.targets[member.Name], w.settings(member.Wave)
		if member.Wave == wave && t.started {
			started++
			if done := t.failed || t.healthyAt != 0 || !checksHealth && t.applied; !done {
				active++
			}
		}
		switch {
		case member.Wave >= wave:
		case settings.Required && o.hasWholeWaveFailed(member.Wave):
			w.violate(ruleRequired, "%s applies to %s, although %s failed", o, a.Member, t.name)
		case o.failed[member.Name]:
		case t.soaked < settings.Soak:
			w.violate(ruleSoak, "%s applies to %s, but %s soaked for only %s", o, a.Member, t.name, t.soaked)
		case settings.Soak > 0:
			w.reached[soakCompleted]++
		}
	}
	switch limit := w.settings(wave).MaxConcurrent; {
	case limit == 0 || started <= limit:
	case active > limit:
		w.violate(ruleConcurrency, "%s applies to %s, so %d members are not healthy yet", o, a.Member, active)
	case !w.cfg.ReplanEachWave:
		w.reached[waitedForSlot]++
	case !target.replanned:
		w.violate(rulePlans, "%s applies to %s with the plans of an earlier batch", o, a.Member)
	default:
		w.reached[replannedBatch]++
	}
}

package rollout

import "time"

const (
	maxRollouts = 3
	// maxBenignFaults keeps the outages of a benign episode, even back to back, within the machine's timeouts.
	maxBenignFaults = 3
	maxFaults       = 6
)

// fault is something that goes wrong during the rollout r.
type fault struct {
	name string
	// percent is the share of the episodes that can have the fault. Faults that take long to simulate are rare.
	percent int
	// benign reports that a healthy rollout must succeed despite the fault, unless a newer one supersedes it.
	benign bool
	inject func(w *world, r *request)
}

func allFaults() []fault {
	return []fault{
		{"bridge crash", 50, true, crashBridge},
		{"Clouddriver loss", 15, true, loseClouddriver},
		{"bridge partition", 35, true, partitionBridge},
		{"broken connection", 25, true, breakConnection},
		{"short database outage", 30, true, interruptDatabase},
		{"bridge crash and short database outage", 10, true, func(w *world, r *request) {
			crashBridge(w, r)
			w.outageAtTakeover = true
		}},
		{"Orca restart", 20, true, func(w *world, r *request) {
			r.orcaDownUntil = max(r.orcaDownUntil, w.now+w.randomDuration(oneOf(w, 30*time.Second, time.Minute,
				4*time.Minute)))
		}},
		{"newer rollout", 35, true, startNewerRollout},
		{"bridge partition and newer rollout", 20, true, func(w *world, r *request) {
			partitionBridge(w, r)
			startNewerRollout(w, r)
		}},
		{"bridge crash and agent restarts", 20, false, func(w *world, r *request) {
			crashBridge(w, r)
			w.after(w.randomDuration(time.Second), func() { restartAgents(w, r) })
		}},
		{"long database outage", 6, false, func(w *world, _ *request) {
			w.databaseDownUntil, w.losesReplies = w.now+JournalOutageTimeout+w.randomDuration(time.Minute), w.chance(30)
		}},
		{"cancel", 10, false, func(_ *world, r *request) { r.orcaDownUntil = episodeStart + episodeTimeout }},
		{"end of the stage", 20, false, endStage},
		{"paused pipeline", 8, true, pausePipeline},
		{"long backoff", 15, true, delayPolls},
		{"abort", 20, false, func(w *world, r *request) { w.requestStop(r, abortReason) }},
		{"freeze", 15, false, func(w *world, _ *request) {
			if w.frozenSince == 0 {
				w.frozenSince = w.now
				w.after(w.randomDuration(2*time.Minute), func() { w.frozenSince = 0 })
			}
		}},
		{"agent disconnect", 25, false, func(w *world, _ *request) {
			oneOf(w, w.clusters...).offlineUntil = w.now + w.randomDuration(90*time.Second)
		}},
		{"agent restarts", 15, false, restartAgents},
		{"repair by hand", 20, false, func(w *world, _ *request) { w.earlyCluster().content = nil }},
		{"crash loop", 20, false, func(w *world, r *request) {
			if t := r.targets[w.earlyCluster().name]; t.effects > 0 {
				t.defect = crashLoops
			}
		}},
		{"pods not ready", 25, false, func(w *world, r *request) {
			r.targets[w.earlyCluster().name].readyAt = w.now + w.randomDuration(90*time.Second)
		}},
	}
}

// chooseFaults limits the episode to a few kinds of faults, so that the same kinds coincide often.
func (w *world) chooseFaults() {
	for _, f := range allFaults() {
		if w.chance(f.percent) && (f.benign || !w.benign) {
			w.faults = append(w.faults, f)
		}
	}
	if w.faultsLeft = maxFaults; w.benign {
		w.faultsLeft = maxBenignFaults
	}
}

// maybeInjectFault is called for each action, so that faults hit the short windows in which an action is in flight.
func (w *world) maybeInjectFault(r *request, action Action) {
	percent := 6
	if _, isApply := action.(Apply); isApply {
		percent = 25
	}
	if len(w.faults) == 0 || !w.chance(percent) {
		return
	}
	for n := oneOf(w, 1, 1, 2, 3); n > 0 && w.faultsLeft > 0; n-- {
		w.faultsLeft--
		f := oneOf(w, w.faults...)
		w.after(w.randomDuration(oneOf(w, 10*time.Millisecond, 200*time.Millisecond, 3*time.Second)), func() {
			w.logf("fault during %s: %s", r.id, f.name)
			w.faultCount++
			f.inject(w, r)
		})
	}
}

// earlyCluster returns a cluster, and prefers those of early waves.
func (w *world) earlyCluster() *cluster {
	return w.clusters[w.rng.IntN(1+w.rng.IntN(len(w.clusters)))]
}

func startNewerRollout(w *world, _ *request) {
	if len(w.requests) < maxRollouts {
		w.startRollout()
	}
}

func restartAgents(w *world, _ *request) {
	for _, c := range w.clusters {
		c.process, c.restartedAt = c.process+1, w.now
	}
}

func crashBridge(w *world, r *request) {
	if o := r.owner; o != nil && o.m != nil {
		o.ended, o.crashed = true, true
		w.reconnect(r, oneOf(w, time.Second, 5*time.Second, 2*time.Minute))
	}
}

// loseClouddriver kills the pod of an owner. Another plugin acquires the task, and may do so before Orca reaches it.
func loseClouddriver(w *world, r *request) {
	if o := r.owner; o != nil && o.m != nil {
		outage := oneOf(w, 12*time.Second, 2*time.Minute, OrcaPollTimeout+time.Minute)
		o.ended, o.crashed, o.replacedAt, r.owner, r.plannedWave = true, true, w.now, nil, 0
		r.orcaDownUntil = max(r.orcaDownUntil, w.now+outage+w.randomDuration(30*time.Second))
		w.after(outage, func() { w.call(r) })
	}
}

// partitionBridge cuts an owner off from the plugin and the database, but not from the agents. It keeps running.
func partitionBridge(w *world, r *request) {
	if o := r.owner; o != nil && o.hasSaved {
		o.partitionedUntil = w.now + w.randomDuration(90*time.Second)
		w.reconnect(r, oneOf(w, 100*time.Millisecond, time.Second, 90*time.Second))
	}
}

// breakConnection ends the plugin's call in a way that the owner notices, such as a graceful shutdown.
func breakConnection(w *world, r *request) {
	if o := r.owner; o != nil && o.m != nil {
		o.suspend()
		if r.owner == o {
			w.reconnect(r, oneOf(w, time.Second, 20*time.Second))
		}
	}
}

func interruptDatabase(w *world, _ *request) {
	limit := oneOf(w, 2*time.Second, 30*time.Second, 85*time.Second)
	for _, r := range w.requests {
		if o := r.owner; o != nil && !o.hasSaved && o.resumedAt == 0 {
			limit = min(limit, 5*time.Second) // A new rollout waits only for firstWriteTimeout.
		}
	}
	w.databaseDownUntil, w.losesReplies = max(w.databaseDownUntil, w.now+limit-w.randomDuration(limit/4)), w.chance(40)
}

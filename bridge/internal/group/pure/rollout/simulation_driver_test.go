package rollout

import (
	"fmt"
	"time"
)

// This file models the plugin's calls and the driver of package group (start.go and drive.go).

const suspendTimeout = 10 * time.Second

// owner is one execution of a rollout in a bridge.
type owner struct {
	w    *world
	r    *request
	name string
	// m is nil until the execution has read the journal.
	m           *Machine
	plannedWave int
	resumedAt   time.Duration

	// recorded, ordered and takenOver are as in the driver. hasSaved reports that a Save has succeeded.
	recorded, ordered, takenOver, hasSaved bool
	// writes counts the applies and saves in flight.
	writes         int
	ended, crashed bool
	// replacedAt is when the plugin lost its connection to this owner, which may not notice that.
	replacedAt, suspendedAt time.Duration
	partitionedUntil        time.Duration

	// failed has the members whose failure the owner received or read from the journal.
	failed      map[string]bool
	sawConflict bool
}

func (o *owner) String() string { return o.name }

// call is the plugin's Rollout call. It starts the rollout, takes it over, or returns its result.
func (w *world) call(r *request) {
	r.owners++
	o := &owner{
		w: w, r: r, name: fmt.Sprint(r.id, "/", r.owners), plannedWave: r.plannedWave, failed: map[string]bool{},
	}
	r.owner = o
	cfg := w.cfg
	cfg.PlannedWave = r.plannedWave
	o.takeOver(func(found *row, ok bool) {
		switch {
		case !ok:
			w.reconnect(r, 5*time.Second)
			return
		case found == nil:
			var members []Member
			for _, c := range w.clusters {
				members = append(members, Member{Name: c.name, Phase: Pending})
			}
			o.m = New(w.clock(), cfg, members)
		case found.state.Outcome != Running:
			w.respond(r, found.state)
			return
		default:
			o.m, o.recorded, o.resumedAt = Resume(w.clock(), cfg, found.state), true, w.now
			for _, member := range found.state.Members {
				o.failed[member.Name] = member.Phase == Failed
			}
			if w.outageAtTakeover {
				w.outageAtTakeover = false
				interruptDatabase(w, r)
			}
		}
		w.logf("%s starts from %+v", o, o.m.state)
		o.tick()
	})
}

// reconnect ends the plugin's call and makes a new one within a time.
func (w *world) reconnect(r *request, within time.Duration) {
	r.owner.replacedAt, r.owner = w.now, nil
	w.after(w.randomDuration(within), func() { w.call(r) })
}

func (w *world) respond(r *request, s State) {
	w.logf("%s has the result %+v", r.id, s)
	r.result, r.owner = &s, nil
	w.checkResult(r)
}

func (o *owner) tick() {
	if o.step(); !o.ended {
		o.w.after(TickInterval, o.tick)
	}
}

// deliver reports an event to the machine.
func (o *owner) deliver(report func()) {
	if !o.ended {
		report()
		o.step()
	}
}

// step is one iteration of the driver's loop.
func (o *owner) step() {
	if o.ended {
		return
	}
	if o.takenOver || o.suspendedAt != 0 {
		o.suspend()
		return
	}
	w, started, outcome := o.w, o.m.state.StartedWaveCount, o.m.state.Outcome
	if w.bug != nil {
		w.bug(o)
	}
	actions := o.m.Next(w.clock())
	if o.m.state.StartedWaveCount > started {
		o.checkWaveStart()
	}
	if outcome == Running && o.m.state.Outcome.Succeeded() {
		o.checkNotStopped()
	}
	for _, action := range actions {
		o.start(action)
	}
}

func (o *owner) start(action Action) {
	w, r := o.w, o.r
	if save, ok := action.(Save); !ok || save.StateChanged || !o.hasSaved {
		w.logf("%s: %T%+v", o, action, action)
		w.maybeInjectFault(r, action)
	}
	switch a := action.(type) {
	case DryRun:
		o.dryRun(a)
	case Apply:
		o.checkApply(a)
		o.checkWaveSettings(a)
		o.writes++
		o.apply(a, func(result Result) {
			o.writes--
			o.recordResult(a.Member, result)
			o.m.RecordApplyResult(a.Member, result)
		})
	case HealthCheck:
		o.check(a, w.now+a.Timeout, "")
	case SoakCheck:
		o.checkSoakStart(a)
		o.soak(a)
	case Verify:
		o.startVerification(a)
	case Save:
		o.writes++
		o.save(a, func(signals Signals, ok bool) {
			o.deliver(func() {
				if o.writes--; !ok {
					o.m.RecordSaveFailure(w.clock(), "connection refused")
					return
				}
				o.hasSaved = true
				r.wasPaused = r.wasPaused || signals.SinceLastOrcaPoll > OrcaPollTTL
				o.m.RecordSaveSuccess(signals)
			})
		})
	case Replan:
		if o.ended = true; r.owner == o {
			w.reached[replanned]++
			r.plannedWave = a.Wave
			for _, name := range a.Members {
				r.targets[name].replanned = true
			}
			w.reconnect(r, 2*time.Second)
		}
	case Finish:
		o.checkSuccess(a.State)
		if o.ended = true; r.owner == o {
			w.respond(r, a.State)
		}
	}
}

// recordResult records the result that the owner received for a member.
func (o *owner) recordResult(member string, result Result) {
	o.w.logf("%s: %s answers %+v", o, member, result)
	if result.Code != Success {
		o.failed[member], o.r.targets[member].failed = true, true
		o.sawConflict = o.sawConflict || result.Code == Conflict
	}
}

// suspend lets the writes in flight end and records their results for the next owner.
func (o *owner) suspend() {
	if o.suspendedAt == 0 {
		o.suspendedAt = o.w.now
	}
	if o.writes > 0 && o.w.now-o.suspendedAt < suspendTimeout {
		return
	}
	o.ended = true
	if state := o.m.State(); o.writes == 0 && o.recorded && !o.takenOver && state.WaveCount() > 0 {
		o.w.reached[suspended]++
		o.save(Save{State: state, StateChanged: true}, func(Signals, bool) {})
	}
	if o.r.owner == o {
		o.w.reconnect(o.r, time.Second)
	}
}

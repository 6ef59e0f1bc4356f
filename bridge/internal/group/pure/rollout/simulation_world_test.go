package rollout

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

const (
	// episodeStart is the virtual time at which an episode starts. It is not zero, because zero means "never".
	episodeStart = time.Hour
	// episodeTimeout is longer than all faults of an episode and all timeouts of its rollouts together.
	episodeTimeout = 90 * time.Minute
	pollInterval   = 5 * time.Second
	// maxApplyDelay is how long after an Apply its change can reach the cluster. OwnerHeartbeatTimeout relies on such a
	// limit.
	maxApplyDelay = 30 * time.Second
	maxReadDelay  = 3 * time.Second
)

// world is one episode: a group, the rollouts of one object in it, and the faults that hit them.
type world struct {
	rng   *rand.Rand
	now   time.Duration
	queue eventQueue
	steps int
	// scheduled counts the events, to order those that have the same time.
	scheduled int

	cfg Config
	// waveSettings has the settings of the first waves. Later waves have none.
	waveSettings    []WaveSettings
	canaryWaveCount int
	skipAbsent      bool
	// idempotent reports that a change can be repeated if the live object shows that it did not happen.
	idempotent bool
	// benign reports that the episode has only faults that a rollout must survive.
	benign bool
	// slowPercent is the percentage of the agents' operations that are slow.
	slowPercent     int
	maxQueryDelay   time.Duration
	maxStartupDelay time.Duration

	clusters []*cluster
	// requests are in the order of their age, oldest first.
	requests []*request

	faults                 []fault
	faultsLeft, faultCount int
	databaseDownUntil      time.Duration
	// losesReplies reports that the database still runs statements during the current outage.
	losesReplies bool
	// outageAtTakeover reports that the database fails before the next resumed owner has written to it.
	outageAtTakeover bool
	frozenSince      time.Duration

	// bug, if set, tampers with a machine before each call of Next.
	bug       func(o *owner)
	reached   [situationCount]int
	violated  rule
	violation string
	trace     strings.Builder
}

// cluster is a member and its agent.
type cluster struct {
	name string
	// content is the rollout whose change the object has, or nil. newest is the newest rollout that ever changed it.
	content, newest *request
	// process identifies the agent's process, and so its ledger.
	process                   int
	restartedAt, offlineUntil time.Duration
}

// request is one rollout as the plugin and Orca see it.
type request struct {
	id string
	// index is the position in world.requests.
	index   int
	targets map[string]*target
	// row is nil until the journal has the rollout.
	row *row
	// owner is the execution that the plugin is connected to, or nil.
	owner       *owner
	owners      int
	plannedWave int
	// polledAt is the last poll that the journal has.
	polledAt, orcaDownUntil time.Duration
	stage                   orcaStage
	wasPaused               bool
	result                  *State
}

// defect is how a cluster reacts to one rollout's change.
type defect int

const (
	noDefect defect = iota
	rejectsDryRun
	rejectsApply
	failsHalfway
	changedSinceDryRun
	neverHealthy
	crashLoops
	defectCount
)

// target is what really happens to one rollout's change in one cluster.
type target struct {
	*cluster

	defect          defect
	passed, skipped bool
	// effects counts how often the change took effect.
	effects int
	// waveProcess is the agent's process when the wave started. ledgerProcess is the one that has ledgerResult.
	waveProcess, ledgerProcess int
	ledgerResult               Result
	// applied reports that an Apply succeeded, and healthyAt is when a Check last did.
	applied            bool
	readyAt, healthyAt time.Duration
	// started reports that an owner has sent an Apply, and failed that an owner has received a failure.
	started, failed bool
	// replanned reports that a Replan has named the member.
	replanned bool
	// soaked is how long a SoakCheck has seen the member healthy.
	soaked time.Duration
	job    verificationJob
}

func newWorld(seed uint64) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 0)), now: episodeStart}
	w.benign, w.skipAbsent, w.idempotent = w.chance(35), w.chance(50), w.chance(50)
	w.slowPercent = oneOf(w, 0, 10, 50)
	w.maxQueryDelay = oneOf(w, 5*time.Millisecond, 50*time.Millisecond, 600*time.Millisecond)
	w.maxStartupDelay = oneOf(w, time.Millisecond, 2*time.Second, 20*time.Second)
	waveSize := 1 + w.rng.IntN(4)
	w.cfg = Config{
		MaxFailures: oneOf(w, 0, 0, 1, 2), MaxConcurrent: oneOf(w, 1, 2, 64), ReplanEachWave: w.chance(30),
		ReadinessTimeout: oneOf(w, 0, time.Minute, time.Minute, time.Minute),
	}
	w.cfg.LastWaveReadinessTimeout = oneOf(w, 0, time.Minute, time.Minute)
	for i := range 2 + w.rng.IntN(5) {
		w.clusters = append(w.clusters, &cluster{name: fmt.Sprint("c", i+1), process: 1})
	}
	w.chooseWaveSettings()
	w.chooseVerification()
	w.canaryWaveCount = oneOf(w, 1, 1, 1, 2)
	w.cfg.PlanWaves = func(members []Member) (WavePlan, error) {
		plan, err := canaryThen(waveSize, w.waveSettings...)(members)
		plan.LastCanaryWave = w.canaryWaveCount
		return plan, err
	}
	w.chooseFaults()
	return w
}

// canaryThen plans a wave of one member, followed by waves of size members. The first waves get the settings.
func canaryThen(size int, settings ...WaveSettings) func([]Member) (WavePlan, error) {
	return func(members []Member) (plan WavePlan, _ error) {
		for _, m := range members {
			if m.Phase != Pending {
				continue
			}
			if n := len(plan.Waves); n <= 1 || len(plan.Waves[n-1].Members) == size {
				plan.Waves = append(plan.Waves, PlannedWave{})
			}
			last := &plan.Waves[len(plan.Waves)-1]
			last.Members = append(last.Members, m.Name)
		}
		for i := range min(len(settings), len(plan.Waves)) {
			plan.Waves[i].WaveSettings = settings[i]
		}
		return plan, nil
	}
}

// run simulates the episode until nothing is left to happen or an invariant is violated.
func (w *world) run() {
	w.startRollout()
	for len(w.queue) > 0 && w.violated == "" && w.now < episodeStart+episodeTimeout {
		e := heap.Pop(&w.queue).(event)
		w.now = e.at
		w.steps++
		e.run()
		w.checkJournal()
	}
	w.checkLiveness()
}

func (w *world) startRollout() {
	r := &request{index: len(w.requests), targets: map[string]*target{}}
	r.id = fmt.Sprint("r", r.index+1)
	if w.cfg.ReplanEachWave {
		r.plannedWave = 1
	}
	for _, c := range w.clusters {
		t := &target{cluster: c}
		if !w.benign && w.chance(12) {
			t.defect = defect(w.rng.IntN(int(defectCount)))
		}
		r.targets[c.name] = t
	}
	w.requests = append(w.requests, r)
	if w.chance(60) { // A rollout from the CLI has no task that Orca polls.
		w.after(w.randomDuration(pollInterval), func() { w.poll(r) })
	}
	w.call(r)
}

// poll simulates Orca polling the status of the rollout's task.
func (w *world) poll(r *request) {
	if r.result != nil {
		return
	}
	if w.now >= r.orcaDownUntil && w.now >= w.databaseDownUntil && r.stage.report == nil {
		r.polledAt = w.now
	}
	if r.orcaDownUntil < episodeStart+episodeTimeout {
		w.after(max(pollInterval, r.orcaDownUntil-w.now), func() { w.poll(r) })
	}
}

func (w *world) clock() time.Time { return time.Unix(0, int64(w.now)) }

func (w *world) chance(percent int) bool { return w.rng.IntN(100) < percent }

func (w *world) randomDuration(d time.Duration) time.Duration {
	return 1 + time.Duration(w.rng.Int64N(int64(d)))
}

// agentDelay returns how long an agent takes for an operation.
func (w *world) agentDelay(limit time.Duration) time.Duration {
	if w.chance(w.slowPercent) {
		return w.randomDuration(limit)
	}
	return w.randomDuration(100 * time.Millisecond)
}

func oneOf[T any](w *world, choices ...T) T { return choices[w.rng.IntN(len(choices))] }

func (w *world) logf(format string, args ...any) {
	if *simulationTrace {
		fmt.Fprintf(&w.trace, "%9.3f %s\n", (w.now - episodeStart).Seconds(), fmt.Sprintf(format, args...))
	}
}

func (w *world) after(d time.Duration, run func()) {
	w.scheduled++
	heap.Push(&w.queue, event{at: w.now + d, order: w.scheduled, run: run})
}

type event struct {
	at    time.Duration
	order int
	run   func()
}

type eventQueue []event

func (q eventQueue) Len() int      { return len(q) }
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *eventQueue) Push(e any)   { *q = append(*q, e.(event)) }

func (q eventQueue) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].order < q[j].order
}

func (q *eventQueue) Pop() any {
	e := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return e
}

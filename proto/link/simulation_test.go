package link

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/seed"
)

var (
	simulationSteps = flag.Int("steps", 1_000_000, "steps of the simulation")
	simulationSeed  = flag.Uint64("seed", 0, "first seed of the simulation; 0 picks a new one (default $"+
		seed.EnvVar+")")
)

// firstSimulationSeed returns the seed of the first episode: the -seed flag if it is set, or else the shared test seed.
func firstSimulationSeed(t *testing.T) uint64 {
	t.Helper()
	set := false
	flag.Visit(func(f *flag.Flag) { set = set || f.Name == "seed" })
	switch {
	case !set:
		return seed.Get(t)
	case *simulationSeed == 0:
		return rand.Uint64()
	}
	return *simulationSeed
}

// episodeSteps is the number of steps with faults in an episode. The world must then converge before the next episode
// starts.
const episodeSteps = 3_000

// simulation runs one world with fault injection, and checks the design's invariants after each step. The seed
// determines every step.
type simulation struct {
	*world
	t             *testing.T
	seed          uint64
	steps         int
	failure       string
	faultsStopped bool

	accounts        []string
	objectNames     []string
	backup          map[string]*accountTables
	lastOperationID int
	openOperations  map[string]*bridgeNode
	// committed holds the committed writes, batches the unacknowledged batches, and lastPages the final snapshot pages
	// that agents sent.
	committed map[stepKey]bool
	batches   map[epochKey][]uint64
	lastPages map[stepKey]rowGroupKey
	// reportedNotStarted holds the IDs of the operations whose caller received NOT_STARTED.
	reportedNotStarted map[string]bool

	mutant mutant
	trace  []string
}

type epochKey struct {
	account, instance string
	epoch             uint64
}

type stepKey struct {
	epochKey
	seq uint64
}

// mutant is a deliberately injected bug.
type mutant string

const (
	noBug                 mutant = ""
	acksBeforeCommit      mutant = "the bridge acknowledges a batch before its commit"
	sweepsPartialSnapshot mutant = "an agent calls a snapshot complete after its first page"
	ignoresFence          mutant = "the database ignores fences"
	forgetsOperations     mutant = "an agent forgets its ledger with its session"
	dropsWantFrames       mutant = "an agent ignores what the bridge wants"
	skipsCatchUp          mutant = "an agent skips catching up with its watch"
)

func newSimulation(t *testing.T, seed uint64, m mutant) *simulation {
	s := &simulation{world: newWorld(seed), t: t, seed: seed, mutant: m,
		accounts: []string{"prod", "stage"}, openOperations: map[string]*bridgeNode{}, committed: map[stepKey]bool{},
		batches: map[epochKey][]uint64{}, lastPages: map[stepKey]rowGroupKey{}, reportedNotStarted: map[string]bool{},
		backup: map[string]*accountTables{}}
	s.random = newSeededRand(seed)
	for i := range 9 {
		s.objectNames = append(s.objectNames, string(rune('a'+i%3))+strconv.Itoa(i))
	}
	s.db.ignoreFences, s.db.maxBodyBytes = m == ignoresFence, 100
	s.db.onVersionRegression = func(account, key string, before rowVersion, version int) {
		s.fail("row %s of %s went from version %d back to %d by the same process", key, account, before.version,
			version)
	}
	s.hooks = eventHooks{onWrite: s.checkWrite, onSweep: s.checkSweep, onSend: s.recordInventoryFrame,
		onAck: s.checkAck, onFinished: s.checkFinished}
	for i := range 2 {
		b := s.addBridge("bridge"+strconv.Itoa(i), s.randomBridgeConfig(s.random),
			OperationsConfig{Window: 8 + s.random.IntN(20)})
		b.clockSkew = s.randomSkew()
	}
	for i, accounts := range [][]string{{"prod", "stage"}, {"prod"}, {"stage"}} {
		n := s.addAgent("agent"+strconv.Itoa(i), accounts, s.randomAgentConfig(s.random))
		n.clockSkew, n.waitForPolicy, n.skipCatchUp = s.randomSkew(), i != 1, m == skipsCatchUp
	}
	return s
}

func (s *simulation) randomSkew() time.Duration {
	return time.Duration(s.random.IntN(20*60)-10*60) * time.Second
}

// randomAgentConfig picks small random limits, so that the simulation reaches them.
func (s *simulation) randomAgentConfig(r *rand.Rand) func(*AgentConfig) {
	outbox, batch, page, fetch := 200+r.IntN(2000), 60+r.IntN(400), 1+r.IntN(4), 1+r.IntN(3)
	running, share := 1+r.IntN(3), 1+r.IntN(outbox)
	return func(c *AgentConfig) {
		c.TotalBytes, c.ShareBytes = outbox+share, share
		c.OutboxBytes, c.BatchBytes, c.BatchChanges, c.PageEntries, c.FetchKeys = outbox, batch, 1+batch/40, page, fetch
		c.CheckInterval = time.Minute
		if fetch == 1 {
			c.HelloBytes = 1 // send the accounts after Hello
		}
		c.Ledger = LedgerConfig{Running: running, Waiting: 2, Results: 3}
	}
}

func (s *simulation) randomBridgeConfig(r *rand.Rand) func(*BridgeConfig) {
	window, pipeline, resyncs, backlog := 100+r.IntN(2000), 1+r.IntN(4), 1+r.IntN(2), 4+r.IntN(20)
	return func(c *BridgeConfig) {
		if pipeline == 1 { // vary the agent's share of the window
			calls := 0
			c.Share = func() int {
				if calls++; calls%3 == 0 {
					return window/2 + 1
				}
				return 2 * window
			}
		}
		c.Window, c.Pipeline, c.Resyncs, c.Backlog = window, pipeline, resyncs, backlog
		if backlog%2 == 0 {
			c.AuditInterval = func() time.Duration { return 2 * time.Minute }
		}
		if pipeline > 2 {
			// Otherwise only the database enforces the limit.
			c.MaximumBody = s.db.maxBodyBytes
		}
		c.ResyncWait, c.Age, c.Grace = 20*time.Second, 10*time.Minute, 10*time.Second
	}
}

func (s *simulation) fail(format string, args ...any) {
	if s.failure == "" {
		s.failure = fmt.Sprintf(format, args...)
	}
}

func (s *simulation) log(format string, args ...any) {
	if *simulationStory {
		s.trace = append(s.trace, fmt.Sprintf("%6d ", s.steps)+fmt.Sprintf(format, args...))
	}
}

var simulationStory = flag.Bool("story", false, "print what the simulation did when it fails")

// runEpisode simulates one world. It returns the number of steps and the first failure, if any.
func runEpisode(t *testing.T, seed uint64, m mutant) (steps int, failure string) {
	s := newSimulation(t, seed, m)
	defer func() {
		if r := recover(); r != nil {
			t.Errorf("seed %d, step %d:", seed, s.steps)
			panic(r)
		}
	}()
	for s.failure == "" && s.steps < episodeSteps {
		s.step()
	}
	if s.failure == "" {
		s.converge()
	}
	if s.failure != "" && *simulationStory {
		t.Log("\n" + strings.Join(s.trace, "\n"))
	}
	return s.steps, s.failure
}

func TestSimulationUnderFaults(t *testing.T) {
	invariant.AtMostOnce(t)
	invariant.Fencing(t)
	seed := firstSimulationSeed(t)
	begin, steps := time.Now(), 0
	for i := uint64(0); steps < *simulationSteps; i++ {
		n, failure := runEpisode(t, seed+i, noBug)
		steps += n
		if failure != "" {
			t.Fatalf("after %d steps: %s\nreplay: go test ./proto/link -run Simulation -steps=%d -seed=%d -story",
				steps, failure, episodeSteps, seed+i)
		}
	}
	t.Logf("%d steps from seed %d, %.0f steps/s", steps, seed, float64(steps)/time.Since(begin).Seconds())
}

// TestSimulation_DetectsInjectedBugs verifies the invariant checks, by injecting one bug for each check to detect.
func TestSimulation_DetectsInjectedBugs(t *testing.T) {
	invariant.AtMostOnce(t)
	invariant.Fencing(t)
	for m, wantFailure := range map[mutant]string{
		acksBeforeCommit:      "was acknowledged and not committed",
		sweepsPartialSnapshot: "did not end a complete snapshot",
		ignoresFence:          "was committed while the fence was at",
		forgetsOperations:     "took effect",
		dropsWantFrames:       "after the last fault",
		skipsCatchUp:          "has been there since before the attach",
	} {
		t.Run(string(m), func(t *testing.T) {
			total := 0
			for seed := seed.Get(t); total < 2_000_000; seed++ {
				steps, failure := runEpisode(t, seed, m)
				total += steps
				if strings.Contains(failure, wantFailure) {
					t.Logf("found after %d steps: %s", total, failure)
					return
				}
				if failure != "" {
					t.Logf("seed %d: something else first: %s", seed, failure)
				}
			}
			t.Fatalf("not found in %d steps", total)
		})
	}
}

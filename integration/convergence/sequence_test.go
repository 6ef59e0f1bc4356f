package convergence

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/seed"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// minSteps is the minimum number of random steps before and after a fault.
	minSteps = 3
	// The timeouts only end a sequence that hangs, and allow for an overloaded machine.
	sequenceTimeout, waitTimeout = 20 * time.Minute, 4 * time.Minute
	// maxPollInterval keeps the waiting sequences from slowing down the others.
	maxPollInterval = time.Second
)

// scope is what the clients of one sequence share.
type scope struct {
	t    *testing.T
	ctx  context.Context
	env  *environment
	lane *lane
	// name is the name of the group, the namespace and every resource.
	name string
}

// await polls a condition until it returns nil.
func (sc scope) await(event string, condition func() error) {
	sc.t.Helper()
	deadline := time.Now().Add(waitTimeout)
	for delay := testenv.WaitInterval; ; delay = min(2*delay, maxPollInterval) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(deadline) || sc.ctx.Err() != nil {
			sc.t.Fatalf("waiting for %s: %v", event, err)
		}
		time.Sleep(delay)
	}
}

// sequence is one independent run of random steps.
type sequence struct {
	scope

	random   *generator
	clusters clusterClient
	admin    adminClient
	releases *releaseMonitor

	members []int
	// live is the state after the latest write.
	live    snapshot
	history history
	// edited lists the resources that were edited manually.
	edited []location

	startedAt time.Time
	steps     []string
	violated  map[property]bool
}

// newSequence returns the sequence of seed n. ctx must outlive t, because the cleanup functions use it.
func newSequence(ctx context.Context, t *testing.T, l *lane, n uint64) *sequence {
	ctx, cancel := context.WithTimeout(ctx, sequenceTimeout)
	t.Cleanup(cancel)
	sc := scope{t: t, ctx: ctx, env: l.env, lane: l, name: fmt.Sprint("s", n)}
	g := newGenerator(n, sc.name)
	s := &sequence{scope: sc, random: g, clusters: clusterClient{sc}, violated: map[property]bool{},
		releases: newReleaseMonitor(sc.name), startedAt: time.Now(),
		admin: adminClient{scope: sc, autoRollback: g.chance(50), createdGroups: map[string]bool{}}}
	t.Cleanup(func() {
		t.Logf("seed %d, server-side apply: %t, autoRollback: %t\n%s\nrerun: %s", n, g.serverSide, s.admin.autoRollback,
			strings.Join(s.steps, "\n"), rerunCommand(resourcePrefix, n))
	})
	return s
}

func rerunCommand(prefix string, n uint64) string {
	return "FAIRLEAD_TEST_SETUP=1 " + seed.Only(n) + " go test -count=1 ./integration/convergence -run /" + prefix
}

// run runs the featured episode between random steps.
func (s *sequence) run(featured episode) {
	s.random.isPaused = s.random.isPaused && !featured.needsHealth
	if featured.needsKind != "" {
		s.random.include(featured.needsKind)
	}
	s.start(!featured.needsCurrentAgent && s.random.chance(25))
	s.runRandomSteps()
	s.runSteps(featured.steps...)
	if other := pick(s.random, faultEpisodes()...); s.random.chance(25) && other.canRunIn(s) {
		s.runSteps(other.steps...)
	}
	s.runRandomSteps()
	s.requireState(idleClusterIsUnchanged, s.refresh(), canary, follower)
}

// start creates the group, and runs its first deploy.
func (s *sequence) start(usesPreviousAgent bool) {
	s.admin.checksHealth = !s.random.isPaused || !slices.Contains(s.random.kinds, deployment)
	if usesPreviousAgent {
		s.logStep("use the previous release of the agent of %s", s.lane.accounts[follower])
	}
	s.admin.resetLane(usesPreviousAgent, s.releases.observeWrite)
	s.clusters.createNamespaces(s.random.kinds)
	createExistingResources(s)
	if s.random.chance(80) {
		s.setMembers(canary, follower)
	} else {
		s.setMembers(canary)
	}
	s.runSteps(deployStep)
}

func (s *sequence) runRandomSteps() {
	for done := 0; done < minSteps; {
		done += s.runSteps(pick(s.random, ordinaryEpisodes()...)...)
	}
}

// runSteps checks the invariants after each step, and returns the number of steps that had a target.
func (s *sequence) runSteps(steps ...step) (done int) {
	for _, run := range steps {
		count := len(s.steps)
		if run(s); len(s.steps) > count {
			s.checkReleases()
			checkDrift(s)
			done++
		}
	}
	return done
}

func membershipStep(s *sequence) {
	if len(s.members) < clusterCount {
		s.setMembers(canary, follower)
	} else {
		s.setMembers(pick(s.random, canary, follower))
	}
}

func (s *sequence) addAllMembers() {
	if len(s.members) < clusterCount {
		s.setMembers(canary, follower)
	}
}

func (s *sequence) describeClusters(clusters []int) string {
	if len(clusters) == clusterCount {
		return "all clusters"
	}
	return s.lane.accounts[clusters[0]]
}

func (s *sequence) setMembers(members ...int) {
	s.logStep("set the members to %s", s.describeClusters(members))
	s.members = members
	s.admin.setGroup(s.name, members...)
}

// refresh reads the clusters, and returns their previous state.
func (s *sequence) refresh() (previous snapshot) {
	previous, s.live = s.live, s.clusters.read(s.random.kinds)
	s.releases.observeState(s.live)
	return previous
}

// existsInMembers reports whether every member has the resource.
func (s *sequence) existsInMembers(state snapshot, k kind) bool {
	return !slices.ContainsFunc(s.members, func(n int) bool { return state[n][k] == nil })
}

func (s *sequence) hasDesiredState() bool {
	return slices.ContainsFunc(s.random.kinds, func(k kind) bool { return s.history.desired(k).stated != nil })
}

// mayLose reports whether an apply may fail to set the path. Client-side apply merges ports by number alone.
func (s *sequence) mayLose(path string) bool {
	return !s.random.serverSide && strings.HasPrefix(path, ".spec.ports[443/")
}

func (s *sequence) logStep(format string, args ...any) {
	s.steps = append(s.steps, fmt.Sprintf("%2d. [%3.0fs] %s", len(s.steps)+1, time.Since(s.startedAt).Seconds(),
		fmt.Sprintf(format, args...)))
}

// report records the first violation of a property. The sequence continues.
func (s *sequence) report(p property, format string, args ...any) {
	s.t.Helper()
	if !s.violated[p] {
		s.violated[p] = true
		s.t.Errorf("%s violated in step %d: %s", p, len(s.steps), fmt.Sprintf(format, args...))
	}
}

// fail records a violation after which the history no longer describes the clusters, and ends the sequence.
func (s *sequence) fail(p property, format string, args ...any) {
	s.t.Helper()
	s.report(p, format, args...)
	s.t.FailNow()
}

// requireMatch fails if there are paths in which a live resource does not match want.
func (s *sequence) requireMatch(p property, n int, k kind, want fields, mismatches []string) {
	s.t.Helper()
	if len(mismatches) > 0 {
		s.fail(p, "%s in %s: %s", k, s.lane.accounts[n], s.live[n][k].describe(want, mismatches))
	}
}

// requireState fails unless the given clusters have exactly the state in want.
func (s *sequence) requireState(p property, want snapshot, clusters ...int) {
	s.t.Helper()
	for _, n := range clusters {
		for _, k := range s.random.kinds {
			s.requireMatch(p, n, k, want[n][k], s.live[n][k].differing(want[n][k]))
		}
	}
}

// requireContained fails if a resource was deleted or recreated, or if a cluster other than the members has changed.
func (s *sequence) requireContained(before snapshot, members []int) {
	s.t.Helper()
	for n := range clusterCount {
		if !slices.Contains(members, n) {
			s.requireState(nonMemberIsUnchanged, before, n)
		}
		for k, f := range before[n] {
			s.requireMatch(existingResourceSurvives, n, k, f, s.live[n][k].lacking(fields{uidPath: f[uidPath]}))
		}
	}
}

// requireDroppedKey fails if a resource still has a key that only an earlier manifest states.
func (s *sequence) requireDroppedKey(n int, k kind, stated fields) {
	s.t.Helper()
	if s.live[n][k][optionPath] != stated[optionPath] {
		s.requireMatch(droppedKeyIsRemoved, n, k, stated, []string{optionPath})
	}
}

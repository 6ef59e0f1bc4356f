package convergence

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/seed"
)

const (
	// minSteps is the minimum number of random steps after the first deploy.
	minSteps        = 6
	sequenceTimeout = 3 * time.Minute
)

// scope is what the clients of one sequence share.
type scope struct {
	t   *testing.T
	ctx context.Context
	env *environment
	// name is the name of the group, the namespace and every resource.
	name string
}

// sequence is one independent run of random steps.
type sequence struct {
	scope

	random   *generator
	clusters clusterClient
	admin    adminClient

	members []int
	// live is the state after the latest write.
	live    snapshot
	history history
	// edited lists the resources that were edited manually.
	edited []location

	steps    []string
	violated map[property]bool
}

func newSequence(t *testing.T, env *environment, n uint64) *sequence {
	// The cleanup functions need the context too.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), sequenceTimeout)
	t.Cleanup(cancel)
	sc := scope{t: t, ctx: ctx, env: env, name: fmt.Sprint("s", n)}
	g := newGenerator(n, sc.name)
	s := &sequence{scope: sc, random: g, clusters: clusterClient{sc}, violated: map[property]bool{},
		admin: adminClient{scope: sc, autoRollback: g.chance(50), checksHealth: !slices.Contains(g.kinds, deployment),
			createdGroups: map[string]bool{}}}
	t.Cleanup(func() {
		t.Logf("seed %d, server-side apply: %t, autoRollback: %t\n%s\n"+
			"rerun: %s=%d %s=1 go test -count=1 ./integration/convergence", n, g.serverSide, s.admin.autoRollback,
			strings.Join(s.steps, "\n"), seed.EnvVar, n, sequencesVariable)
	})
	return s
}

func (s *sequence) run() {
	s.clusters.createNamespaces(s.random.kinds)
	createExistingResources(s)
	if s.random.chance(80) {
		s.setMembers(canary, follower)
	} else {
		s.setMembers(canary)
	}
	deployStep(s)
	checkDrift(s)
	for done := 0; done < minSteps; {
		for _, step := range pick(s.random, episodes()...) {
			count := len(s.steps)
			if step(s); len(s.steps) > count { // A step does nothing if it has no target.
				checkDrift(s)
				done++
			}
		}
	}
}

// episodes returns each step alone, and the combinations that independent choices would rarely produce.
func episodes() [][]func(*sequence) {
	return [][]func(*sequence){
		{deployStep}, {updateStep}, {updateStep}, {routineStep}, {editStep}, {membershipStep}, {otherRouteStep},
		{rejectedStep}, {syncStep}, {rollbackStep},
		{deployStep, routineStep, rollbackStep}, {deployStep, routineStep, routineStep, rollbackStep},
		{deployStep, editStep, rollbackStep}, {deployStep, updateStep, rollbackStep},
		{editStep, syncStep}, {membershipStep, syncStep}, {otherRouteStep, syncStep},
	}
}

func membershipStep(s *sequence) {
	if len(s.members) < clusterCount {
		s.setMembers(canary, follower)
	} else {
		s.setMembers(pick(s.random, canary, follower))
	}
}

func (s *sequence) setMembers(members ...int) {
	s.logStep("set the members to %s", textIf(len(members) == 1, s.env.accounts[members[0]])+
		textIf(len(members) > 1, "all clusters"))
	s.members = members
	s.admin.setGroup(s.name, members...)
}

// refresh reads the clusters, and returns their previous state.
func (s *sequence) refresh() (previous snapshot) {
	previous, s.live = s.live, s.clusters.read(s.random.kinds)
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
	s.steps = append(s.steps, fmt.Sprintf("%2d. ", len(s.steps)+1)+fmt.Sprintf(format, args...))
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
		s.fail(p, "%s in %s: %s", k, s.env.accounts[n], s.live[n][k].describe(want, mismatches))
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

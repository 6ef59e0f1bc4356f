package stagetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// episodeCount is the number of random episodes in a sequence.
const episodeCount = 6

// step changes something, and checks the result. It does nothing if it has no target.
type step = func(*sequence)

// sequence is one run of random steps.
type sequence struct {
	t        *testing.T
	env      Environment
	name     string
	accounts []string
	random   *rand.Rand
	// kind is the kind of the workloads.
	kind string

	group Group
	// live is the state after the latest step.
	live snapshot
	// last is the latest stage, or nil after a step that would make its rollback ambiguous.
	last *attempt

	// deployment or versions has the oracle's memory, depending on kind.
	deployment deploymentHistory
	versions   versionHistory

	valueCount int
	startedAt  time.Time
	log        []string
	stepCount  int
}

// Run runs the sequence of a seed. After a failure, it logs the steps and the command in rerun.
//
// Even seeds have a Deployment, and odd seeds have versions. Consecutive seeds of each kind feature consecutive
// episodes, so that a short run has all of them.
func Run(t *testing.T, env Environment, seed uint64, rerun string) {
	s := &sequence{t: t, env: env, name: env.Name(), accounts: env.Accounts(), startedAt: time.Now(),
		random: rand.New(rand.NewPCG(seed, 1))}
	defer func() {
		t.Logf("seed %d, autoRollback: %t\n%s\nrerun: %s", seed, s.group.AutoRollback, strings.Join(s.log, "\n"), rerun)
	}()

	s.kind = deploymentKind
	start, featured, ordinary := startDeployment, featuredDeploymentEpisodes(), ordinaryDeploymentEpisodes()
	if seed%2 == 1 {
		s.kind = replicaSetKind
		start, featured, ordinary = startVersions, featuredVersionEpisodes(), ordinaryVersionEpisodes()
	}

	s.group.AutoRollback = s.chance(30)
	s.refresh()
	s.setMembers(s.allClusters())
	s.deployment.autoscaler = autoscaler(seed / 2 % uint64(autoscalerCount))
	s.runSteps(start)
	s.runSteps(featured[seed/2%uint64(len(featured))]...)
	for range episodeCount {
		s.runSteps(pick(s, slices.Concat(featured, ordinary)...)...)
	}
}

func (s *sequence) runSteps(steps ...step) {
	for _, run := range steps {
		run(s)
	}
}

func pick[T any](s *sequence, choices ...T) T { return choices[s.random.IntN(len(choices))] }

func (s *sequence) chance(percent int) bool { return s.random.IntN(100) < percent }

// uniqueValue returns a value that sorts after all earlier ones with the prefix.
func (s *sequence) uniqueValue(prefix string) string {
	s.valueCount++
	return fmt.Sprintf("%s%02d", prefix, s.valueCount)
}

func (s *sequence) newImage(tag string) string { return s.uniqueValue("app") + tag }

func (s *sequence) logStep(format string, args ...any) {
	s.stepCount++
	s.log = append(s.log, fmt.Sprintf("%2d. [%3.0fs] %s", s.stepCount, time.Since(s.startedAt).Seconds(),
		fmt.Sprintf(format, args...)))
}

func (s *sequence) logDetail(format string, args ...any) {
	s.log = append(s.log, "      "+strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " "))
}

// logResult logs the result of a step, and the state that it has left.
func (s *sequence) logResult(err error) {
	if err != nil {
		s.logDetail("failed: %.400v", err)
	}
	s.logDetail("%v", s.live)
}

// fail ends the sequence, because the oracle's memory no longer describes the clusters.
func (s *sequence) fail(p property, format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("%s violated in step %d: %s", p, s.stepCount, fmt.Sprintf(format, args...))
}

func (s *sequence) allClusters() (clusters []int) {
	for n := range s.accounts {
		clusters = append(clusters, n)
	}
	return clusters
}

func without(clusters []int, n int) []int {
	return slices.DeleteFunc(slices.Clone(clusters), func(other int) bool { return other == n })
}

func (s *sequence) setMembers(members []int) {
	if slices.Equal(members, s.group.Members) {
		return
	}
	s.logStep("set the members to %v", members)
	s.group.Members = members
	s.env.SetGroup(s.group)
	s.noteOutsideChange()
}

// noteOutsideChange records an event after which earlier stages no longer explain the state of all members.
func (s *sequence) noteOutsideChange() {
	s.last = nil
	s.deployment.startPeriod()
	s.versions.doubtPartialStages()
}

func removeMemberStep(s *sequence) {
	s.setMembers(without(s.allClusters(), pick(s, s.allClusters()...)))
}

// keepOneOutStep removes a member only if all clusters are members, so that an empty cluster stays empty.
func keepOneOutStep(s *sequence) {
	if len(s.group.Members) == len(s.accounts) {
		removeMemberStep(s)
	}
}

func addAllMembersStep(s *sequence) { s.setMembers(s.allClusters()) }

// requireOnlyChanged fails if any other cluster has changed.
func (s *sequence) requireOnlyChanged(before snapshot, clusters []int) {
	for _, n := range s.live.changedSince(before) {
		if !slices.Contains(clusters, n) {
			s.fail(nonMemberIsUnchanged, "cluster %d has changed", n)
		}
	}
}

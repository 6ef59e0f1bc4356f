package stagetest

import (
	"fmt"
	"strconv"
)

// featuredVersionEpisodes returns the combinations that independent choices would rarely produce.
func featuredVersionEpisodes() [][]step {
	scaleLargestToZero := func(s *sequence) { runTwice(s, scaleAction(0), largest) }
	deleteLargest := func(s *sequence) { runTwice(s, deleteAction(), largest) }
	deleteSecondNewest := func(s *sequence) { runTargetStage(s, deleteAction(), secondNewest, noFault) }
	enableSecondNewest := func(s *sequence) { runTargetStage(s, trafficAction(true), secondNewest, noFault) }
	disableSecondNewest := func(s *sequence) { runTargetStage(s, trafficAction(false), secondNewest, noFault) }
	return [][]step{
		{versionStep, scaleLargestToZero},
		{versionStep, resizeStep, deleteLargest},
		{crashingVersionStep, versionStep, deleteSecondNewest},
		{partialVersionStep, versionStep, disableSecondNewest, enableSecondNewest},
		{versionStep, rerunStep},
	}
}

func ordinaryVersionEpisodes() [][]step {
	return [][]step{
		{versionStep}, {partialVersionStep}, {crashingVersionStep}, {versionStep, rollbackStep}, {resizeStep},
		{targetStep}, {targetStep}, {targetStep, targetStep}, {targetStep, rollbackStep}, {rerunStep}, {rerunStep},
		{removeMemberStep}, {addAllMembersStep}, {addAllMembersStep, syncVersionsStep}, {laterRerunStep},
	}
}

func startVersions(s *sequence) {
	s.versions = versionHistory{failedImages: map[string]bool{}, partial: map[string]*partialStage{}}
	if s.chance(20) {
		removeMemberStep(s)
	}
	versionStep(s)
}

func versionStep(s *sequence) { deployVersion(s, s.newImage(healthyTag), noFault) }

func partialVersionStep(s *sequence) { deployVersion(s, s.newImage(healthyTag), s.anyFault()) }

func crashingVersionStep(s *sequence) { deployVersion(s, s.newImage(crashingTag), noFault) }

func deployVersion(s *sequence, image string, f fault) {
	replicas := pick(s, 1, 2, 3)
	st := stage{verb: deployVerb, description: fmt.Sprintf("deploy a version with %s, replicas: %d", image, replicas),
		plan: planVersion(image, replicas), hasSharedPlan: true}
	a := s.run(st, f)
	s.checkDeploy(a, image, unambiguousStageSucceeds)

	h := &s.versions
	h.failedImages[image] = a.err != nil
	h.doubtPartialStages()
	a.onRollback = func() { h.failedImages[image] = true }
}

// planVersion returns the plan of one deploy. Like the plugin, it reads the merged list only once.
func planVersion(image string, replicas int) func(planner) ([]*command, error) {
	var commands []*command
	return func(p planner) ([]*command, error) {
		if commands != nil {
			return commands, nil
		}
		versions, err := listVersions(p)
		if err != nil {
			return nil, err
		}
		next := 0
		for _, o := range versions {
			number, err := strconv.Atoi(o.Metadata.Annotations["moniker.spinnaker.io/sequence"])
			if err != nil {
				return nil, err
			}
			next = max(next, number+1)
		}
		commands = []*command{applyCommand(renderVersion(p.env.Name(), next, image, replicas))}
		return commands, nil
	}
}

// resizeStep scales one version in one member directly.
func resizeStep(s *sequence) {
	n := pick(s, s.group.Members...)
	if len(s.live[n]) == 0 {
		return
	}
	s.patchDirectly(n, scalePatch(replicaSetKind, pick(s, s.live[n].names()...), "kubectl", pick(s, 0, 1, 4)))
	s.last = nil
}

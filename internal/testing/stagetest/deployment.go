package stagetest

import (
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// featuredDeploymentEpisodes returns the combinations that independent choices would rarely produce.
func featuredDeploymentEpisodes() [][]step {
	return [][]step{
		{deployStep, crashingDeployStep, deployStep, undoStep},
		{deployStep, autoscaledDeployStep, partialUndoStep, undoStep},
		{deployStep, autoscaledDeployStep, rollbackStep, redeployStep, undoStep},
		{keepOneOutStep, patchStep, deployStep, addAllMembersStep, syncStep},
		{partialDeployStep, deployStep, undoStep, undoStep},
		{deployStep, crashingDeployStep, undoInSamePipelineStep, undoStep},
		{keepOneOutStep, deployStep, deployStep, addAllMembersStep, syncStep, undoStep},
		{deployStep, hotfixStep, undoStep, undoInSamePipelineStep},
	}
}

func ordinaryDeploymentEpisodes() [][]step {
	return [][]step{
		{deployStep}, {deployStep}, {partialDeployStep}, {crashingDeployStep}, {redeployStep}, {autoscaledDeployStep},
		{patchStep}, {routineStep}, {editStep}, {undoStep}, {partialUndoStep}, {revisionUndoStep}, {syncStep},
		{removeMemberStep}, {addAllMembersStep}, {addAllMembersStep, syncStep},
		{deployStep, rollbackStep}, {patchStep, rollbackStep}, {partialDeployStep, redeployStep},
		{crashingDeployStep, undoStep}, {deployStep, routineStep, undoStep}, {patchStep, deployStep, syncStep},
		{hotfixStep}, {hotfixStep, deployStep, undoStep}, {partialDeployStep, undoInSamePipelineStep},
	}
}

// startDeployment often leaves one cluster empty, so that it can join as a new member.
func startDeployment(s *sequence) {
	createAutoscalers(s)
	if s.chance(60) {
		removeMemberStep(s)
	}
	deployStep(s)
}

func deployStep(s *sequence) { deployImage(s, s.newImage(healthyTag), noFault) }

func partialDeployStep(s *sequence) { deployImage(s, s.newImage(healthyTag), s.anyFault()) }

func crashingDeployStep(s *sequence) { deployImage(s, s.newImage(crashingTag), noFault) }

// redeployStep deploys one of the last healthy images again, as a rerun or a reverted commit does.
func redeployStep(s *sequence) {
	images := s.deployment.images
	deployImage(s, pick(s, images[max(0, len(images)-2):]...), s.rareFault())
}

func deployImage(s *sequence, image string, f fault) {
	a := s.run(newDeployStage(s, image), f)
	s.checkDeploy(a, image, unambiguousStageSucceeds)
	s.deployment.recordDeploy(a, image)
	checkDrift(s)
}

func newDeployStage(s *sequence, image string) stage {
	replicas := 2
	if s.deployment.autoscaler != noAutoscaler && s.chance(70) {
		replicas = 0
	}
	manifest := renderWorkload(deploymentKind, s.name, deploymentName, image, replicas)
	return newFixedStage(deployVerb, fmt.Sprintf("deploy %s, replicas: %d", image, replicas), applyCommand(manifest))
}

func (s *sequence) allMembersHaveDeployment() bool {
	return !slices.ContainsFunc(s.group.Members, func(n int) bool { return len(s.live[n]) == 0 })
}

// runUpdate runs a stage that keeps the image, and that must therefore succeed unless a container crashes.
func runUpdate(s *sequence, verb, arguments string, f fault) *attempt {
	a := s.run(newFixedStage(verb, arguments, namespacedCommand(s.name, arguments)), f)
	if !a.failsInCrashingMember() {
		s.requireSuccess(unambiguousStageSucceeds, a)
	}
	return a
}

// patchStep sets a variable that no manifest has, so that later deploys keep it.
func patchStep(s *sequence) {
	if !s.allMembersHaveDeployment() {
		return
	}
	setting := s.uniqueValue("setting")
	patch := containerPatch(fmt.Sprintf(`"env":[{"name":%q,"value":%q}]`, settingVariable, setting))
	a := runUpdate(s, "Patch", "patch deployment "+deploymentName+" --type strategic --patch "+patch, s.rareFault())
	for _, n := range a.connected {
		if a.err == nil && a.after[n].template().setting != setting {
			s.fail(unambiguousStageSucceeds, "cluster %d lacks %s", n, setting)
		}
	}
	s.deployment.recordPatch(a, setting)
	checkDrift(s)
}

// routineStep restarts or scales, neither of which is a release.
func routineStep(s *sequence) {
	if !s.allMembersHaveDeployment() {
		return
	}
	if s.chance(50) {
		runUpdate(s, "Scale", fmt.Sprintf("scale deployment/%s --replicas=%d", deploymentName, pick(s, 1, 3)), noFault)
		return
	}
	time.Sleep(time.Second) // kubectl rejects a second restart within the same second.
	runUpdate(s, "RollingRestart", "rollout restart deployment/"+deploymentName, noFault)
}

// editStep changes the image in one member directly.
func editStep(s *sequence) {
	n := pick(s, s.group.Members...)
	if len(s.live[n]) == 0 {
		return
	}
	body := containerPatch(fmt.Sprintf(`"image":%q`, s.uniqueValue("edit")+healthyTag))
	s.patchDirectly(n, Patch{Kind: deploymentKind, Name: deploymentName, Manager: "kubectl-edit", Body: body})
	s.noteOutsideChange()
}

// hotfixStep gives all members the same new image directly, if they run the same template.
func hotfixStep(s *sequence) {
	current := s.live[s.group.Members[0]].template()
	differs := func(n int) bool { return s.live[n].template() != current }
	if !s.allMembersHaveDeployment() || slices.ContainsFunc(s.group.Members, differs) {
		return
	}
	body := containerPatch(fmt.Sprintf(`"image":%q`, s.uniqueValue("hotfix")+healthyTag))
	for _, n := range s.group.Members {
		s.patchDirectly(n, Patch{Kind: deploymentKind, Name: deploymentName, Manager: "kubectl-set", Body: body})
	}
	s.awaitRevisions()
	s.last = nil
	s.deployment.recordHotfix(s.live, s.group.Members)
}

// awaitRevisions waits until the controller of each member has created the revision of its current template.
func (s *sequence) awaitRevisions() {
	for _, n := range s.group.Members {
		hasCurrent := func() bool { return s.hasRevision(n, s.live[n].template()) }
		must.Eventually(s.t, time.Minute, "the current revision", hasCurrent)
	}
}

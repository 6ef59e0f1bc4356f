package convergence

import "slices"

// step changes something, and checks the result. It does nothing if it has no target.
type step = func(*sequence)

// ordinaryEpisodes returns each quick step alone, and the combinations that independent choices would rarely produce.
func ordinaryEpisodes() [][]step {
	return [][]step{
		{deployStep}, {updateStep}, {updateStep}, {routineStep}, {editStep}, {membershipStep}, {otherRouteStep},
		{rejectedStep}, {syncStep}, {rollbackStep},
		{deployStep, routineStep, rollbackStep}, {deployStep, routineStep, routineStep, rollbackStep},
		{deployStep, editStep, rollbackStep}, {deployStep, updateStep, rollbackStep},
		{editStep, syncStep}, {membershipStep, syncStep}, {otherRouteStep, syncStep}, {deleteStep, syncStep},
		{updateStep, editStep, syncStep}, {updateStep, deployStep, syncStep},
	}
}

// episode is a series of steps that creates its own targets, whatever the earlier steps did.
type episode struct {
	steps []step
	// needsKind is a resource that the sequence must have, if any.
	needsKind                      kind
	needsHealth, needsCurrentAgent bool
}

func (e episode) canRunIn(s *sequence) bool {
	return (e.needsKind == "" || slices.Contains(s.random.kinds, e.needsKind)) &&
		(!e.needsHealth || s.admin.checksHealth) && (!e.needsCurrentAgent || !s.lane.usesPreviousAgent)
}

// faultEpisodes returns the episodes that wait for the bridge's polls or for Kubernetes' controllers. The default run
// must have an independent sequence for each.
func faultEpisodes() []episode {
	afterDeploy := func(steps ...step) []step { return append([]step{deployEverywhereStep}, steps...) }
	return []episode{
		{steps: afterDeploy(missedReleaseStep), needsHealth: true},
		{steps: []step{withdrawnReleaseStep, syncStep}, needsHealth: true},
		{steps: afterDeploy(withdrawnReleaseStep), needsHealth: true},
		{steps: afterDeploy(redeployManifestsStep)},
		{steps: afterDeploy(redeployCustomResourceStep), needsKind: widget},
		{steps: afterDeploy(fixDuringRollbackStep), needsKind: configMap, needsHealth: true},
		{steps: afterDeploy(resumedRollbackStep, supersededDeployStep)},
		{steps: []step{verifiedDeployStep, failedVerificationStep}, needsHealth: true},
		{steps: []step{hookJobStep}, needsHealth: true, needsCurrentAgent: true},
		{steps: afterDeploy(deletedPreviewStep, keptPatchStep)},
		{steps: afterDeploy(rejectedPreviewStep, keptPatchStep, deleteNamespaceDirectlyStep)},
		{steps: []step{deleteNamespaceStep, deployStep, syncStep}},
		{steps: []step{withAPIErrors(deployEverywhereStep), withAPIErrors(updateStep), withAPIErrors(rollbackStep),
			editStep, withAPIErrors(syncStep)}, needsCurrentAgent: true},
		{steps: []step{killAgentBetweenWavesStep, killAgentInWriteStep}},
		{steps: afterDeploy(duringDeploy((*generator).scale)), needsKind: deployment},
		{steps: afterDeploy(duringDeploy((*generator).restart)), needsKind: deployment, needsHealth: true},
	}
}

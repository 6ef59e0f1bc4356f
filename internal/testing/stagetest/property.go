package stagetest

// property names a guarantee of the product. Each failure starts with the property that does not hold.
type property string

const (
	// A stage with only one meaning succeeds, and has that effect in every connected member.
	unambiguousStageSucceeds property = "UnambiguousStageSucceeds"
	// A stage that fails without an abort or a crashing container has changed nothing.
	refusalChangesNothing property = "RefusalChangesNothing"
	// A stage changes only connected members.
	nonMemberIsUnchanged property = "NonMemberIsUnchanged"
	// A stage that runs again after a partial rollout leaves the finished members alone.
	rerunKeepsFinishedMembers property = "RerunKeepsFinishedMembers"
	// A deploy with a crashing container fails, even if an autoscaler empties the canary.
	badReleaseFails property = "BadReleaseFails"
	// A successful rollback brings back the earlier pod templates.
	rollbackRestores property = "RollbackRestores"

	// No undo or sync gives a member a release that failed or was withdrawn.
	withdrawnReleaseStaysOut property = "WithdrawnReleaseStaysOut"
	// The members that an undo changes run the same release.
	undoKeepsGroupTogether property = "UndoKeepsGroupTogether"
	// An undo succeeds without a change only in the pipeline whose stage has failed or has already undone the release,
	// or if it finishes an incomplete undo.
	idleUndoFails property = "IdleUndoFails"
	// After a successful undo, only a member without the earlier revision has the latest release. A warning names it.
	undoRemovesLatestRelease property = "UndoRemovesLatestRelease"

	// A sync gives a new member, and any member that it changes, what its peers run, including their patches.
	syncedMemberMatchesPeers property = "SyncedMemberMatchesPeers"
	// The group does not report "no drift" while a member lacks a release or a patch.
	driftIsReported property = "DriftIsReported"
	// An autoscaler neither fails a good release nor causes drift.
	autoscalingIsHarmless property = "AutoscalingIsHarmless"

	// No member loses its last version with replicas while another member keeps one.
	lastRunningVersionSurvives property = "LastRunningVersionSurvives"
	// A successful stage has changed the version that its criteria select in each up-to-date member, and no other.
	targetIsReached property = "TargetIsReached"
	// Going back to the second newest version selects the same version everywhere, and not that of a failed deploy.
	previousVersionIsGood property = "PreviousVersionIsGood"
)

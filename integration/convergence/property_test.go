package convergence

// property names a guarantee of the product. Each failure starts with the property that does not hold.
type property string

const (
	validChangeSucceeds      property = "ValidChangeSucceeds"
	changeReachesMembers     property = "ChangeReachesMembers"
	droppedKeyIsRemoved      property = "DroppedKeyIsRemoved"
	patchedFieldStays        property = "PatchedFieldStays"
	nonMemberIsUnchanged     property = "NonMemberIsUnchanged"
	abortStopsRollout        property = "AbortStopsRollout"
	retryChangesOnce         property = "RetryChangesOnce"
	rejectionChangesNothing  property = "RejectionChangesNothing"
	existingResourceSurvives property = "ExistingResourceSurvives"

	withdrawnReleaseStaysOut property = "WithdrawnReleaseStaysOut"
	newerDeployStays         property = "NewerDeployStays"
	routineChangeKeepsDeploy property = "RoutineChangeKeepsDeploy"
	deletedResourceStaysOut  property = "DeletedResourceStaysOut"
	idleClusterIsUnchanged   property = "IdleClusterIsUnchanged"
	rolloutSurvivesKill      property = "RolloutSurvivesKill"
	restoreChangesNothing    property = "RestoreChangesNothing"

	finishedJobSucceeds      property = "FinishedJobSucceeds"
	verificationRunsOnce     property = "VerificationRunsOnce"
	verificationStopsRollout property = "VerificationStopsRollout"

	diffIsEmptyAfterDeploy property = "DiffIsEmptyAfterDeploy"
	driftIsReported        property = "DriftIsReported"
	driftIsReal            property = "DriftIsReal"
	driftIsChecked         property = "DriftIsChecked"

	automaticSyncCatchesUp property = "AutomaticSyncCatchesUp"
	behindIsReported       property = "BehindIsReported"
	syncIsolatesRejection  property = "SyncIsolatesRejection"
	syncSucceeds           property = "SyncSucceeds"
	syncSuccessIsTrue      property = "SyncSuccessIsTrue"
	syncKeepsNewerDeploy   property = "SyncKeepsNewerDeploy"

	rollbackSucceeds       property = "RollbackSucceeds"
	rollbackRestores       property = "RollbackRestores"
	rollbackRefusesEdits   property = "RollbackRefusesEdits"
	rollbackIsAllOrNothing property = "RollbackIsAllOrNothing"
	rollbackResultIsTrue   property = "RollbackResultIsTrue"
	dryRunPredictsRollback property = "DryRunPredictsRollback"
	dryRunChangesNothing   property = "DryRunChangesNothing"
)

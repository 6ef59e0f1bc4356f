package reasoncode

// These codes describe a rollout.
const (
	// Progressing means that the rollout is running.
	Progressing Code = "Progressing"
	// WaitingForRollout means that an older rollout of the same resources has to end first.
	WaitingForRollout Code = "WaitingForRollout"
	// StageWaiting means that the waves have ended, and Orca is waiting for a resource to be healthy.
	StageWaiting Code = "StageWaiting"
	// Stalled means that the rollout's bridge, its Clouddriver or Fiat makes no progress.
	Stalled Code = "Stalled"
	// Stopping means that a stop was requested, and changes in progress are finishing.
	Stopping Code = "Stopping"
	// PartiallySucceeded means that the rollout succeeded, but some members failed or were skipped.
	PartiallySucceeded Code = "PartiallySucceeded"
	// PreflightFailed means that a member rejected the change before anything was changed.
	PreflightFailed Code = "PreflightFailed"
	// MembersFailed means that more members failed than the group allows.
	MembersFailed Code = "MembersFailed"
	// NoMemberAvailable means that the group or a wave has no member left to deploy to.
	NoMemberAvailable Code = "NoMemberAvailable"
	// Aborted means that a user aborted the rollout.
	Aborted Code = "Aborted"
	// Canceled means that the command that started the rollout was canceled.
	Canceled Code = "Canceled"
	// Superseded means that a newer change affects the same resources.
	Superseded Code = "Superseded"
	// EarlierStageRolledBack means that an earlier stage of the pipeline was rolled back.
	EarlierStageRolledBack Code = "EarlierStageRolledBack"
	// PipelineCanceled means that a user canceled the pipeline.
	PipelineCanceled Code = "PipelineCanceled"
	// StageTimedOut means that the stage exceeded its timeout in Orca.
	StageTimedOut Code = "StageTimedOut"
	// StageEnded means that the stage was restarted, or ended for another reason.
	StageEnded Code = "StageEnded"
	// StageAbandoned means that Orca stopped polling, and the stage's status is unknown.
	StageAbandoned Code = "StageAbandoned"
	// Interrupted means that the process that ran the rollout or check stopped.
	Interrupted Code = "Interrupted"
	// CircuitBreakerOpen means that recent changes failed in too many accounts.
	CircuitBreakerOpen Code = "CircuitBreakerOpen"
	// DatabaseUnavailable means that the bridge cannot use its database.
	DatabaseUnavailable Code = "DatabaseUnavailable"
	// RollbackIncomplete means that a rollback has not restored every cluster.
	RollbackIncomplete Code = "RollbackIncomplete"
	// SoakTooLong means that the soak times of the rollout exceed the command's timeout.
	SoakTooLong Code = "SoakTooLong"
)

// These codes describe a member of a rollout, a sync or a diff.
const (
	// PlanningFailed means that Clouddriver could not plan the stage for the member.
	PlanningFailed Code = "PlanningFailed"
	// SubstitutionFailed means that a placeholder is invalid or has no value.
	SubstitutionFailed Code = "SubstitutionFailed"
	// OutOfScope means that the member does not allow the namespace.
	OutOfScope Code = "OutOfScope"
	// VersionConflict means that a versioned resource needs a new version, which the next deploy creates.
	VersionConflict Code = "VersionConflict"
	// ConcurrentChange means that someone else changed the resource or account.
	ConcurrentChange Code = "ConcurrentChange"
	// OutcomeUnknown means that the change may or may not have been applied.
	OutcomeUnknown Code = "OutcomeUnknown"
	// FailedEarlier means that the member failed in an earlier stage of the pipeline.
	FailedEarlier Code = "FailedEarlier"
	// SkippedEarlier means that an earlier stage of the pipeline skipped the member.
	SkippedEarlier Code = "SkippedEarlier"
	// NotStarted means that the work was not started.
	NotStarted Code = "NotStarted"
	// Blocked means that another resource of the same release failed or was skipped.
	Blocked Code = "Blocked"
	// NoDryRunResult means that no dry run could confirm the result.
	NoDryRunResult Code = "NoDryRunResult"
)

// These codes describe a member that missed a change of its group.
const (
	// Behind means that the member missed a deploy, or joined after it.
	Behind Code = "Behind"
	// NotDeleted means that the member still has a resource that the group deleted.
	NotDeleted Code = "NotDeleted"
	// RolledBack means that a sync of the member was rolled back, or an undo found a release already withdrawn.
	RolledBack Code = "RolledBack"
	// MembersDisagree means that another member no longer runs the release that the member missed.
	MembersDisagree Code = "MembersDisagree"
	// ValuesNotDeployed means that the member's values are not known to have been part of a deploy.
	ValuesNotDeployed Code = "ValuesNotDeployed"
	// ReleaseFailed means that the release that the member missed has failed its verification in the other members.
	ReleaseFailed Code = "ReleaseFailed"
	// FailedInOtherGroup means that the release that the member missed has failed its verification in another group.
	FailedInOtherGroup Code = "FailedInOtherGroup"
	// DatabaseRestored means that the database was restored from a backup.
	DatabaseRestored Code = "DatabaseRestored"
)

// These codes describe the verification of a member.
const (
	// Verifying means that a verification Job is running.
	Verifying Code = "Verifying"
	// Verified means that all verification Jobs succeeded.
	Verified Code = "Verified"
	// NotVerified means that the rollout stopped before the verification ended, or that its Jobs are not stored.
	NotVerified Code = "NotVerified"
	// VerificationFailed means that a verification Job failed.
	VerificationFailed Code = "VerificationFailed"
	// VerificationTimeout means that a verification Job did not finish in time.
	VerificationTimeout Code = "VerificationTimeout"
)

// These codes describe a resource that is not healthy.
const (
	// NotReady means that the resource is not ready, without a more specific cause.
	NotReady Code = "NotReady"
	// Unhealthy means that the resource has failed, without a more specific cause.
	Unhealthy Code = "Unhealthy"
	// ImagePullFailed means that an image cannot be pulled.
	ImagePullFailed Code = "ImagePullFailed"
	// CrashLoop means that a container keeps exiting.
	CrashLoop Code = "CrashLoop"
	// OutOfMemory means that a container exceeded its memory limit.
	OutOfMemory Code = "OutOfMemory"
	// MissingConfig means that a required ConfigMap or Secret does not exist.
	MissingConfig Code = "MissingConfig"
	// Unschedulable means that no node fits a pod.
	Unschedulable Code = "Unschedulable"
	// ProbeFailed means that a container's probe fails.
	ProbeFailed Code = "ProbeFailed"
	// CreationDenied means that a quota or an admission check denied the creation of pods.
	CreationDenied Code = "CreationDenied"
	// UnboundClaim means that a volume claim is not bound.
	UnboundClaim Code = "UnboundClaim"
	// ContainerError means that a container cannot be created or started.
	ContainerError Code = "ContainerError"
	// ContainerRestarted means that a container restarted after the workload was healthy.
	ContainerRestarted Code = "ContainerRestarted"
	// Evicted means that a pod was evicted for exceeding its own storage limit.
	Evicted Code = "Evicted"
	// PodsReplaced means that all pods were replaced during the soak.
	PodsReplaced Code = "PodsReplaced"
)

// These codes describe a member or a resource of a rollback.
const (
	// PreviousStateMissing means that the previous state was not stored, has expired or cannot be read.
	PreviousStateMissing Code = "PreviousStateMissing"
	// RollbackStopped means that the rollback was stopped before it ended.
	RollbackStopped Code = "RollbackStopped"
	// NotRestorable means that the previous state can no longer be applied.
	NotRestorable Code = "NotRestorable"
	// InUse means that another resource needs the resource.
	InUse Code = "InUse"
	// HoldsData means that the resource can hold data, so it is neither deleted nor recreated.
	HoldsData Code = "HoldsData"
	// RunsOnce means that the resource is a Job or Pod that must not run again.
	RunsOnce Code = "RunsOnce"
	// Terminating means that the resource or account is being deleted.
	Terminating Code = "Terminating"
	// Dependent means that the resource belongs to another resource.
	Dependent Code = "Dependent"
	// BlockingPod means that a broken pod blocked its StatefulSet.
	BlockingPod Code = "BlockingPod"
	// Unverified means that Fairlead could not confirm that the action is safe or complete.
	Unverified Code = "Unverified"
)

// These codes describe a group.
const (
	// NoMembers means that no account matches the group.
	NoMembers Code = "NoMembers"
	// NoCommonRole means that no role has permission on every member.
	NoCommonRole Code = "NoCommonRole"
	// NoCommonScope means that the members have no namespace in common.
	NoCommonScope Code = "NoCommonScope"
	// UnnamedOwners means that agents of several owners can join by label or zone, and the group does not name them.
	UnnamedOwners Code = "UnnamedOwners"
	// UnmatchedSelector means that a wave or an override matches no member.
	UnmatchedSelector Code = "UnmatchedSelector"
)

package link

import "github.com/fairlead/fairlead/internal/limits"

// Capability is the feature level of an agent or a bridge. It only increases. Each line lists a level, its date, and
// the feature that it added.
//
//	1 2026-12 accounts from the agent configuration; never released
//	2 2026-12 agents accept dynamic accounts (Assign, Withdraw); released in 0.1.0
//	3 2026-12 agents generate tokens for dynamic accounts on EKS, GKE and AKS
//	4 2026-12 agents dry-run operations (Rehearsal)
//	5 2026-12 agents list resources again for a resync (Relist), and delete with preconditions
//	6 2027-01 agents check an account before a handover (HandoverCheck), and accept defaultNamespace and Audit
type Capability uint32

const (
	// Current is this build's capability.
	Current Capability = 6
	// Dynamic is the level that an agent needs to serve dynamic accounts. Every supported agent has it.
	Dynamic Capability = 2
	// CloudTokens is the level that an agent needs to serve a dynamic account whose kubeconfig has an exec section.
	CloudTokens Capability = 3
	// Relists is the level that an agent needs to list resources again when the bridge asks.
	Relists Capability = 5
	// DeletePreconditions is the level that an agent needs to honor the UID and the resourceVersion of a delete.
	DeletePreconditions Capability = 5
	// HandoverChecks is the level that an agent needs to respond to a HandoverCheck.
	HandoverChecks Capability = 6
	// Audits is the level that an agent needs to compare the digests of an Audit frame with its records.
	Audits Capability = 6
	// omitsRepeatedPermissions is the level that a bridge needs to read AccessReport.same_permissions.
	omitsRepeatedPermissions Capability = 6
	// Oldest is the lowest peer capability that this build supports. It is the level of the first release, 0.1.0.
	Oldest Capability = 2
)

// MaxFrameBytes is the frame size that a transport must support. Most frames are far smaller, but a frame with one
// large change set or row body may approach this size.
const MaxFrameBytes = limits.FrameBytes

package link

import "github.com/fairlead/fairlead/internal/limits"

// Capability is what an agent or a bridge can do. It only grows; each line says what the number added, and when.
//
//	1  2026-12  accounts of the agent's own configuration; never released
//	2  2026-12  agents take dynamic accounts (Assign, Withdraw); what 0.1.0 has
//	3  2026-12  agents make tokens for dynamic accounts of EKS, GKE and AKS
//	4  2026-12  agents rehearse operations (Rehearsal)
type Capability uint32

const (
	// Current is this build's capability.
	Current Capability = 4
	// Dynamic is what an agent needs to take dynamic accounts. Every supported agent has it.
	Dynamic Capability = 2
	// CloudTokens is what an agent needs to take a dynamic account whose kubeconfig has an exec section.
	CloudTokens Capability = 3
	// Oldest is the oldest capability of a peer that this build works with: that of the first release, 0.1.0.
	Oldest Capability = 2
)

// MaxFrameBytes is what a transport must be able to carry in one frame. Batches are cut far below it; a single change
// set or body may come near.
const MaxFrameBytes = limits.FrameBytes

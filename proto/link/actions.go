package link

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Action is work that a state machine requests from the host program, the code that owns the state machine and performs
// its I/O. The structs in this file implement Action.
type Action interface{ action() }

// The following actions are emitted by an Agent.

// OpenStreams asks the host program to open the session's inventory and operations streams. Both streams must send
// Secret in their "fairlead-session" header.
type OpenStreams struct{ Secret string }

// StartOperation asks the host program to run an operation and to respond with Agent.Output and Agent.Finish.
type StartOperation struct {
	ID        string
	Account   string
	Operation *linkv1.Operation
	Mutation  bool
	// Timeout is the time remaining until the caller's deadline.
	Timeout time.Duration
}

// CancelOperation asks the host program to stop a running operation. The host program must still call Agent.Finish.
type CancelOperation struct {
	ID     string
	Reason string
}

// Fetch asks the host program to read objects from the API server. The host program must render their rows
// (cats.Inventory.Render) and pass them to Agent.Put, even if they are unchanged. It must then call Agent.FetchDone.
// Each account has at most one Fetch in progress.
type Fetch struct {
	Account string
	// Type is the type of the row group. Keys are Entry keys (scope "/" name).
	Type string
	Keys []string
	// Left is the number of keys in the same row group that later Fetch actions will request. If Left is large, the
	// host program should consider listing the whole kind, which is cheaper than reading each object.
	Left int
}

// CatchUp asks the host program to update the agent's index (Records) of a type until it reflects the cluster at time
// Since or later. The host program must then call Agent.CaughtUp. This prevents an agent with a lagging watch from
// deleting newer rows that another agent process wrote.
type CatchUp struct {
	Account string
	Type    string
	Since   time.Time
}

// StartRelist asks the host program to list an account's resources from the API server again, and to respond with
// Agent.Relisted.
type StartRelist struct{ Request *linkv1.Relist }

// StartHandoverCheck asks the host program to check how it would serve an account, and to respond with
// Agent.FinishHandoverCheck.
type StartHandoverCheck struct{ Check *linkv1.HandoverCheck }

// Configure passes an account's settings from the bridge configuration to the host program. Settings is never nil. The
// action is emitted each time the bridge accepts the account, even if the settings have not changed.
type Configure struct {
	Account  string
	Settings *linkv1.AccountSettings
	// Inherited holds the values of the account's unset settings. If it is nil, the account keeps its values.
	Inherited *linkv1.Account
}

// CacheBy passes an account's cache policy, which selects the kinds to cache, from the bridge configuration to the host
// program. The action is emitted each time the bridge accepts the account, even if the policy has not changed.
type CacheBy struct {
	Account string
	// Policy is never nil.
	Policy *linkv1.CachePolicy
}

// TakeAccount delivers a dynamic account that the bridge assigned to the agent. To accept the account, the host program
// adds it with Agent.SetAccounts. To reject the account, it calls Agent.RejectAssignment.
type TakeAccount struct{ Assign *linkv1.Assign }

// DropAccount asks the host program to stop serving a dynamic account. The account remains in Clouddriver.
type DropAccount struct{ Account string }

// Committed reports that the bridge has committed change sets. Waits holds the latency of each set, from the time the
// set was read from the cluster (Agent.PutRead) until the bridge acknowledged it.
type Committed struct {
	Account string
	Waits   []time.Duration
}

// Disconnect asks the host program to end the session. The host program sends the remaining frames from
// Agent.NextSession and closes the connection. It then calls Agent.Lost, unless it has already done so.
type Disconnect struct {
	Code   linkv1.Close_Code
	Reason string
	// RetryAfter is the minimum delay before reconnecting. If it is zero, the host program uses its own backoff.
	RetryAfter time.Duration
	// Addresses lists the bridges to try first, in order of preference.
	Addresses []string
	// Final is true if reconnecting cannot succeed until a user fixes the cause. The host program then reports the
	// error and retries infrequently.
	Final bool
}

// The following actions are emitted by a Bridge.

// Declare asks the host program to register the agent's accounts with the bridge's account registry, and to respond
// with Bridge.DeclareDone. Accounts is always the agent's complete list.
type Declare struct {
	Agent    *linkv1.Agent
	Accounts []*linkv1.Account
	// Removed lists the accounts to remove from Clouddriver. Each of them also needs a linkv1.AccountVerdict, because
	// the agent repeats a removal until the bridge confirms it.
	Removed []string
}

// Unassigned reports why the agent rejected a dynamic account that was assigned to it.
type Unassigned struct{ Assigned *linkv1.Assigned }

// RelistDone delivers the agent's response to Bridge.Relist. The host program must ignore a response whose ID it is not
// waiting for.
type RelistDone struct{ Response *linkv1.Relisted }

// HandoverCheckDone delivers the agent's response to Bridge.CheckHandover. The host program must ignore a result whose
// ID it is not waiting for.
type HandoverCheckDone struct{ Result *linkv1.HandoverCheckResult }

// StoreFacts asks the host program to store the cluster information that the agent reported for an accepted account.
type StoreFacts struct{ Facts *linkv1.Facts }

// Attach asks the host program to attach an account to this session and to respond with Bridge.AttachDone.
//
// The host program updates the account's fence, the database row that names the only agent process that may write. It
// stores Instance and a new epoch there. The new epoch must exceed both the stored epoch and ResumeEpoch, because a
// restored database may hold an old epoch and a process must never receive the same epoch twice.
//
// If the fence held exactly Instance and ResumeEpoch, no other process has written in the meantime. The host program
// then sets AttachResult.Continues.
type Attach struct {
	Account     string
	Instance    string
	ResumeEpoch uint64
}

// Write asks the host program to commit changes in one transaction and to respond with Bridge.WriteDone.
//
// The write may commit only while the account's fence holds both Instance and Epoch. The epoch alone is not enough,
// because another agent process may have the same epoch after a database restore. An account's writes are emitted in
// Seq order and must be applied in that order.
type Write struct {
	Account  string
	Instance string
	Epoch    uint64
	Seq      uint64
	Changes  []*linkv1.Change
	Bytes    int
}

// ReadDigest asks the host program to read a row group's digest from the database and to respond with
// Bridge.DigestDone. First is true if the group has not been in sync since the attach.
type ReadDigest struct {
	Account string
	Epoch   uint64
	Seq     uint64
	Group   *linkv1.Group
	First   bool
	// Verify is true if the digest must be computed from the rows' contents (Bridge.RequestVerification).
	Verify bool
}

// ReadEntries asks the host program to read all entries of a row group and to respond with Bridge.EntriesDone.
type ReadEntries struct {
	Account string
	Epoch   uint64
	Seq     uint64
	Group   *linkv1.Group
}

// ReadGroups asks the host program to list the row groups in which the account has rows, and to respond with
// Bridge.GroupsDone. The agent compares every listed group, so rows of kinds that it no longer watches are found and
// deleted.
type ReadGroups struct {
	Account string
	Epoch   uint64
}

// Sweep asks the host program to delete rows that are missing from a complete snapshot, and to respond with
// Bridge.SweepDone. Like a Write, it is valid only while the account's fence equals Instance and Epoch.
type Sweep struct {
	Account  string
	Instance string
	Epoch    uint64
	Seq      uint64
	Group    *linkv1.Group
	Keys     []string
}

// Hangup asks the host program to send the remaining frames from NextSession and then close the session's streams.
type Hangup struct {
	Code   linkv1.Close_Code
	Reason string
}

// The following action is emitted by both Agent and Bridge.

// Note is an event that the host program uses for routing, logs and metrics. It needs no response.
type Note struct {
	What    NoteKind
	Account string
	Epoch   uint64
	Group   *linkv1.Group
	Key     string
	Reason  string
	// Agreed is true if the row group was in sync in an earlier session. It is set only if What is NoteRemembered.
	Agreed bool
	// IsUnexpected is true if a difference suggests that another program changed the rows. Only Bridge sets it, and
	// only if What is NoteDiffers.
	IsUnexpected bool
	// IsLoss is true if a difference shows that another program deleted rows. It is set like IsUnexpected, or
	// with NoteAgreed if only the resync could show the loss.
	IsLoss bool
	// IsWaiting is true if a NoteRefused is for an account that only waits for its handover.
	IsWaiting bool
	// PendingTypes is set only if What is NoteProgress.
	PendingTypes []string
}

// NoteKind is the type of event that a Note reports. Both Agent and Bridge emit each kind, unless stated otherwise.
type NoteKind int

const (
	// NoteAccepted means that the bridge accepted the account, so operations may be routed to this session.
	NoteAccepted NoteKind = iota + 1
	// NoteRefused means that the account was rejected. Reason holds the cause.
	NoteRefused
	// NoteWithdrawn means that the agent no longer serves the account in this session. Only Bridge emits it.
	NoteWithdrawn
	// NoteAttached means that the session starts caching the account at Epoch. Every row group is then compared with
	// the database.
	NoteAttached
	// NoteContinued means that caching resumes at Epoch, and only unacknowledged changes are resent.
	NoteContinued
	// NoteDetached means that the session stopped caching the account. The session still serves the account and may
	// attach it again.
	NoteDetached
	// NoteStandby means that another agent caches the account.
	NoteStandby
	// NoteRejected means that a row or link cannot be stored. Key identifies the row or link, and Reason holds the
	// cause.
	NoteRejected
	// NoteAgreed means that a row group is in sync.
	NoteAgreed
	// NoteDiffers means that a row group is out of sync and will be compared item by item.
	NoteDiffers
	// NoteGaveUp means that a row group is still out of sync after repeated resyncs. It is retried later.
	NoteGaveUp
	// NoteSwept means that the bridge deleted the rows that were missing from a complete snapshot. Key holds the number
	// of deleted rows. Only Bridge emits it.
	NoteSwept
	// NoteDiscarded means that a frame was ignored because its epoch is stale or its account is not attached. Only
	// Bridge emits it.
	NoteDiscarded
	// NoteChecked means that a comparison requested by Bridge.Recheck has finished. Reason is "agreed" if the row group
	// is in sync, and "gave up" otherwise. Only Bridge emits it.
	NoteChecked
	// NoteRemembered reports whether a row group was in sync when the agent last compared it, in an earlier session.
	// Only Bridge emits it.
	NoteRemembered
	// NoteDraining means that the session no longer accepts new operations.
	NoteDraining
	// NoteProgress reports the types that the agent is still listing or comparing. Only Bridge emits it.
	NoteProgress
)

// String returns the name of the kind as it appears in logs.
func (k NoteKind) String() string {
	names := [...]string{
		NoteAccepted:   "accepted",
		NoteRefused:    "refused",
		NoteWithdrawn:  "withdrawn",
		NoteAttached:   "attached",
		NoteContinued:  "continued",
		NoteDetached:   "detached",
		NoteStandby:    "standby",
		NoteRejected:   "rejected",
		NoteAgreed:     "agreed",
		NoteDiffers:    "differs",
		NoteGaveUp:     "gave up",
		NoteSwept:      "swept",
		NoteDiscarded:  "discarded",
		NoteChecked:    "checked",
		NoteRemembered: "remembered",
		NoteDraining:   "draining",
		NoteProgress:   "progress",
	}
	if k > 0 && int(k) < len(names) {
		return names[k]
	}
	return "unknown"
}

func (OpenStreams) action()     {}
func (StartOperation) action()  {}
func (CancelOperation) action() {}
func (Fetch) action()           {}
func (CatchUp) action()         {}
func (StartRelist) action()     {}
func (RelistDone) action()      {}
func (Configure) action()       {}
func (CacheBy) action()         {}
func (Committed) action()       {}
func (TakeAccount) action()     {}
func (DropAccount) action()     {}
func (Disconnect) action()      {}
func (Declare) action()         {}
func (StoreFacts) action()      {}
func (Unassigned) action()      {}
func (Attach) action()          {}
func (Write) action()           {}
func (ReadDigest) action()      {}
func (ReadEntries) action()     {}
func (ReadGroups) action()      {}
func (Sweep) action()           {}
func (Hangup) action()          {}
func (Note) action()            {}

func (StartHandoverCheck) action() {}
func (HandoverCheckDone) action()  {}

package link

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Room calls HasOutboxSpace.
//
// Deprecated: Use [Agent.HasOutboxSpace].
func (a *Agent) Room(account string) bool {
	return a.HasOutboxSpace(account)
}

// OutputRoom calls OutputCapacity.
//
// Deprecated: Use [Agent.OutputCapacity].
func (a *Agent) OutputRoom(id string) int {
	return a.OutputCapacity(id)
}

// Refuse calls RejectAssignment.
//
// Deprecated: Use [Agent.RejectAssignment].
func (a *Agent) Refuse(now time.Time, why *linkv1.Assigned) {
	a.RejectAssignment(now, why)
}

// Heard calls RecordActivity.
//
// Deprecated: Use [Bridge.RecordActivity].
func (b *Bridge) Heard(now time.Time) {
	b.RecordActivity(now)
}

// Ask calls RequestComparison.
//
// Deprecated: Use [Bridge.RequestComparison].
func (b *Bridge) Ask(now time.Time, account string, g *linkv1.Group) {
	b.RequestComparison(now, account, g)
}

// Settled calls LastComparedDigest.
//
// Deprecated: Use [Bridge.LastComparedDigest].
func (b *Bridge) Settled(account string, g *linkv1.Group) *Rows {
	return b.LastComparedDigest(account, g)
}

// Knows calls HasOperation.
//
// Deprecated: Use [Operations.HasOperation].
func (o *Operations) Knows(wire string) bool {
	return o.HasOperation(wire)
}

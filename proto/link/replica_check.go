package link

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// CheckReplicas sends a check to the agent, unless the session has ended. An agent that finds a copy of its cluster
// responds by declaring its accounts again.
func (b *Bridge) CheckReplicas(now time.Time, check *linkv1.ReplicaCheck) {
	b.advanceClock(now)
	if !b.ended {
		b.sendSession(&linkv1.SessionDown{Frame: &linkv1.SessionDown_ReplicaCheck{ReplicaCheck: check}})
	}
}

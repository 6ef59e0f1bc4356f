package session

import (
	"sync/atomic"
	"time"
)

// streamActivity records when a stream last carried a frame. If a load balancer cuts the stream, these times show
// which of its timeouts expired.
type streamActivity struct {
	name     string
	openedAt time.Time
	// lastSent and lastReceived are durations since openedAt.
	lastSent, lastReceived atomic.Int64
}

func newStreamActivity(name string) *streamActivity {
	return &streamActivity{name: name, openedAt: time.Now()}
}

func (a *streamActivity) recordSent() { a.lastSent.Store(int64(time.Since(a.openedAt))) }

func (a *streamActivity) recordReceived() { a.lastReceived.Store(int64(time.Since(a.openedAt))) }

// explainInterruption explains err if the network ended the stream, and otherwise returns "". It reports the idle time
// of the quieter direction, because nginx has a separate timeout for each.
func (a *streamActivity) explainInterruption(err error) string {
	age := time.Since(a.openedAt)
	return explainInterruption(err, a.name, age, age-time.Duration(min(a.lastSent.Load(), a.lastReceived.Load())))
}

// Package wake notifies a goroutine of pending work. The channel has a buffer of one, so repeated notifications are
// coalesced and the sender never blocks.
package wake

// New returns a channel for Notify. After each receive, the receiver must process all pending work.
func New() chan struct{} { return make(chan struct{}, 1) }

// Notify signals c without blocking.
func Notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Package wake tells a goroutine that there is something to do. The channel has room for one value, so that many calls
// before the goroutine looks are one, and whoever calls never waits.
package wake

// New makes a channel for Up. A goroutine that receives from it looks at everything that there is to do.
func New() chan struct{} { return make(chan struct{}, 1) }

// Up has the goroutine look (again).
func Notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

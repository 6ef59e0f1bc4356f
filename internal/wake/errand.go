package wake

import "sync"

// Errand is work that comes now and then: a goroutine does it and ends, so that whoever has nothing to do costs
// nothing.
type Worker struct {
	// Do does everything that there is to do.
	Do func()

	mu                        sync.Mutex
	running, pending, stopped bool
	wg                        sync.WaitGroup
}

// Up has everything done that there is to do. It does not wait.
func (w *Worker) Notify() {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.stopped:
	case w.running:
		w.pending = true
	default:
		w.running = true
		w.wg.Go(w.run)
	}
}

func (w *Worker) run() {
	for {
		w.Do()
		w.mu.Lock()
		if !w.pending {
			w.running = false
			w.mu.Unlock()
			return
		}
		w.pending = false
		w.mu.Unlock()
	}
}

// End waits until what was begun is done. Nothing is done from then on.
func (w *Worker) Stop() {
	w.mu.Lock()
	w.stopped = true
	w.mu.Unlock()
	w.wg.Wait()
}

package robustness

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
)

// holdPoint is where an apiProxy stops a request.
type holdPoint int

const (
	holdRequest holdPoint = iota
	// holdResponse applies only to writes.
	holdResponse
)

// maxHoldSignals exceeds the number of requests that any test sends while they are held.
const maxHoldSignals = 1000

// hold delays matching requests or responses until it is released.
type hold struct {
	point        holdPoint
	method, path string
	// arrived receives a value for each held request, and canceled for each request that its sender abandons.
	arrived, canceled chan struct{}
	released          chan struct{}
	release           func()
}

// hold holds the requests with a method and a path substring, or their responses, at most until the test ends.
func (p *apiProxy) hold(t *testing.T, point holdPoint, method, path string) *hold {
	h := &hold{point: point, method: method, path: path, released: make(chan struct{}),
		arrived: make(chan struct{}, maxHoldSignals), canceled: make(chan struct{}, maxHoldSignals)}
	h.release = sync.OnceFunc(func() {
		close(h.released)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.holds = slices.DeleteFunc(p.holds, func(other *hold) bool { return other == h })
	})
	t.Cleanup(h.release)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.holds = append(p.holds, h)
	return h
}

func (p *apiProxy) findHold(r *http.Request, point holdPoint) *hold {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, h := range p.holds {
		if h.point == point && h.method == r.Method && strings.Contains(r.URL.Path, h.path) {
			return h
		}
	}
	return nil
}

// wait blocks until the hold is released. It returns false if the sender cancels first.
func (h *hold) wait(ctx context.Context) bool {
	h.arrived <- struct{}{}
	select {
	case <-h.released:
		return true
	case <-ctx.Done():
		h.canceled <- struct{}{}
		return false
	}
}

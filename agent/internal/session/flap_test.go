package session

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
)

// disconnectCount is how often the connection breaks, each time at a random stage of the session.
const disconnectCount = 1_000

func TestSession_SurvivesFlappingWithoutLeaks(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, nil)
	sink := watchPods(t, a)
	// Objects keep changing during the test.
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	rounds := make(chan int, disconnectCount)
	wg.Go(func() {
		for i := range rounds {
			for name := range 50 {
				_ = sink.Put(ctx, newPod(fmt.Sprint("p", name), fmt.Sprint(i))) // Put fails only when the test ends.
			}
		}
	})
	r := seed.Rand(t)
	var before runtime.MemStats
	var goroutines int
	slowest := time.Duration(0)
	for i := range disconnectCount {
		rounds <- i
		start := time.Now()
		p := must.Receive(t, waitTimeout, "the agent's next session", b.newSessions)
		slowest = max(slowest, time.Since(start))
		switch r.IntN(4) {
		case 0: // Disconnect before any frame is exchanged.
		case 1:
			p.receiveHello()
		case 2:
			p.sendWelcome(1 << 16)
		case 3:
			p.sendWelcome(1 << 16)
			p.sendAttached(uint64(i) + 1)
			must.Receive(t, waitTimeout, "the inventory stream", p.inventory)
		}
		p.end()
		b.removeSession(p)
		if i == disconnectCount/10 {
			before, goroutines = resourceUsage()
		}
	}
	after, goroutinesAfter := resourceUsage()
	stop()
	close(rounds)
	wg.Wait()
	if grown := int64(after.HeapAlloc) - int64(before.HeapAlloc); grown > 16<<20 || goroutinesAfter > goroutines+50 {
		t.Errorf("%d bytes and %d goroutines more after %d further breaks", grown, goroutinesAfter-goroutines, disconnectCount*9/10)
	}
	a.mu.Lock()
	_, bytes := a.stateMachine.Outbox("a")
	a.mu.Unlock()
	if bytes > 32<<20 {
		t.Errorf("%d bytes are in the outbox", bytes)
	}
	t.Logf("the slowest of %d registrations came after %s", disconnectCount, slowest.Round(time.Millisecond))
}

func resourceUsage() (m runtime.MemStats, goroutines int) {
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m, runtime.NumGoroutine()
}

package transport

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestConcurrencyLimiter_AdmitsInArrivalOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewConcurrencyLimiter()
		g.SetLimit(1)
		entered := make(chan int, 10)
		enter := func(ctx context.Context, n int) {
			go func() {
				if _, err := g.acquire(ctx, false); err == nil {
					entered <- n
				}
			}()
			synctest.Wait()
		}
		canceledCtx, cancel := context.WithCancel(t.Context())
		enter(t.Context(), 1)
		enter(canceledCtx, 2)
		enter(t.Context(), 3)
		enter(t.Context(), 4)
		cancel()
		synctest.Wait()
		if n := <-entered; n != 1 || len(entered) != 0 || g.inFlightCount != 1 {
			t.Fatalf("%d entered, %d more, %d inside", n, len(entered), g.inFlightCount)
		}
		g.release(ticket{})
		if n := <-entered; n != 3 {
			t.Errorf("%d entered after the first; want 3, because 2 was canceled", n)
		}
		g.SetLimit(2) // A higher limit admits a waiter immediately.
		if n := <-entered; n != 4 {
			t.Errorf("%d entered", n)
		}
		g.release(ticket{})
		g.release(ticket{})
		if g.inFlightCount != 0 || len(g.queue) != 0 {
			t.Errorf("%d inside, %d wait", g.inFlightCount, len(g.queue))
		}
	})
}

func TestConcurrencyLimiter_LeavesRoomForChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewConcurrencyLimiter()
		g.SetLimit(4)
		admitted := make(chan ticket, 10)
		request := func(isRead bool) {
			go func() {
				if slot, err := g.acquire(t.Context(), isRead); err == nil {
					admitted <- slot
				}
			}()
			synctest.Wait()
		}

		for range 5 {
			request(true)
		}
		if len(admitted) != 3 {
			t.Fatalf("%d reads are in flight, want 3", len(admitted))
		}
		request(false)
		if len(admitted) != 4 {
			t.Fatal("the change waits for reads")
		}
		g.release(<-admitted)
		synctest.Wait()
		if len(admitted) != 4 {
			t.Error("no read has taken the slot of the finished read")
		}
	})
}

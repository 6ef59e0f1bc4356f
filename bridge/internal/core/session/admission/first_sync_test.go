package admission

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestFirstSyncGate_WaitsForBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := NewFirstSyncGate(1000)
		gate.AddBacklog(1001)
		var started atomic.Int64
		for range 100 {
			go func() {
				gate.Wait(t.Context())
				started.Add(1)
			}()
		}

		time.Sleep(firstSyncTimeout * 3 / 2)
		if n := started.Load(); n != 1 {
			t.Errorf("%d first syncs started during the backlog, want 1", n)
		}
		gate.AddBacklog(-1)
		time.Sleep(2 * time.Second)
		if n := started.Load(); n != 100 {
			t.Errorf("%d first syncs started after the backlog, want 100", n)
		}
	})
}

func TestFirstSyncGate_KeepsPaceDuringLongBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := NewFirstSyncGate(1000)
		gate.AddBacklog(1001)
		var started atomic.Int64
		for range 1000 {
			go func() {
				gate.Wait(t.Context())
				started.Add(1)
			}()
		}

		const turns = 200
		time.Sleep(turns*firstSyncTimeout + time.Second)
		if n := started.Load(); n != turns {
			t.Errorf("%d first syncs started during the backlog, want %d", n, turns)
		}
	})
}

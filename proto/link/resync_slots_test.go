package link

import (
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// A detached account also has the epoch 0.
func TestBridge_DropsQueuedResyncAfterDetachAtEpochZero(t *testing.T) {
	b := newTestBridge(t, func(c *BridgeConfig) { c.Resyncs = 1 })
	acceptProd(b)
	b.AttachDone(startTime, AttachResult{Account: "prod", Epoch: 0})
	for i, typ := range []string{"pod", "svc"} {
		seq := uint64(i + 1)
		digest := &linkv1.Digest{Group: &linkv1.Group{Type: typ}, Count: 1}
		b.ReceivedInventory(startTime, &linkv1.InventoryUp{Account: "prod", Seq: seq,
			Step: &linkv1.InventoryUp_Digest{Digest: digest}})
		b.DigestDone(startTime, DigestResult{Account: "prod", Seq: seq})
	}
	if queued := b.resyncSlotQueue.len(); queued != 1 {
		t.Fatalf("%d resyncs are queued, want 1", queued)
	}

	b.Fenced(startTime, "prod", 0)
	b.Tick(startTime)
	if remaining := b.activeResyncs + b.resyncSlotQueue.len(); remaining != 0 {
		t.Errorf("%d resyncs remain after the detach", remaining)
	}
}

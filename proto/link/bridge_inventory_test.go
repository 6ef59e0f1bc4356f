package link

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func digestFrame(seq uint64, group rowGroupKey, count uint64) *linkv1.InventoryUp {
	return &linkv1.InventoryUp{Account: "prod", Epoch: 1, Seq: seq,
		Step: &linkv1.InventoryUp_Digest{Digest: &linkv1.Digest{Group: group.toProto(), Count: count}}}
}

// compareCounts runs a comparison of digests that differ at most in their counts.
func compareCounts(b *Bridge, group rowGroupKey, agentCount, storedCount uint64) {
	seq := b.accounts["prod"].nextSeq
	b.ReceivedInventory(startTime, digestFrame(seq, group, agentCount))
	b.DigestDone(startTime, DigestResult{Account: "prod", Epoch: 1, Seq: seq, Count: storedCount})
}

// startSnapshot sends an empty snapshot of pods as step 2, so that the bridge reads the stored rows.
func startSnapshot(b *Bridge) {
	compareCounts(b, podGroup, 0, 1)
	b.ReceivedInventory(startTime, pageFrame(2, true, true))
}

// startSweep is like startSnapshot, but also reports a stored row, so that the bridge deletes that row.
func startSweep(b *Bridge) {
	startSnapshot(b)
	b.EntriesDone(startTime, EntriesResult{Account: "prod", Epoch: 1, Seq: 2, Entries: []*linkv1.Entry{{Key: "ns/a"}}})
}

func drainInventoryFrames(b *Bridge) (frames []*linkv1.InventoryDown) {
	for f := b.NextInventory(); f != nil; f = b.NextInventory() {
		frames = append(frames, f)
	}
	return frames
}

func TestBridge_IgnoresDigestOfOtherEpochOrStep(t *testing.T) {
	invariant.Fencing(t)
	b := newTestBridge(t, nil)
	attachProd(b)
	b.ReceivedInventory(startTime, digestFrame(1, podGroup, 0))
	for _, r := range []DigestResult{{Account: "prod", Epoch: 2, Seq: 1}, {Account: "prod", Epoch: 1, Seq: 2}} {
		b.DigestDone(startTime, r)
		if frames := drainInventoryFrames(b); len(frames) > 0 {
			t.Errorf("%+v caused %v", r, frames)
		}
	}
}

func TestBridge_DoesNotSweepLinkThatChangedDuringSnapshot(t *testing.T) {
	b := newTestBridge(t, nil)
	attachProd(b)
	compareCounts(b, linkGroup, 0, 2)
	first, last := pageFrame(2, true, false), pageFrame(4, false, true)
	first.GetPage().Group = linkGroup.toProto()
	last.GetPage().Group = linkGroup.toProto()
	added := modelLink("a", 1)

	b.ReceivedInventory(startTime, first)
	b.EntriesDone(startTime, EntriesResult{Account: "prod", Epoch: 1, Seq: 2,
		Entries: []*linkv1.Entry{{Key: modelLinkID("prod", added)}, {Key: "stale"}}})
	b.ReceivedInventory(startTime, batchFrame(3, putLink(added)))
	b.WriteDone(startTime, WriteResult{Account: "prod", Epoch: 1, Seq: 3})
	b.ReceivedInventory(startTime, last)

	sweeps := actionsOfType[Sweep](drainBridgeActions(b))
	if len(sweeps) != 1 || !slices.Equal(sweeps[0].Keys, []string{"stale"}) {
		t.Errorf("got the sweeps %v, want only the stale link", sweeps)
	}
}

func TestBridge_RequestsComparisonsOnlyForAttachedAccount(t *testing.T) {
	b := newTestBridge(t, nil)
	acceptProd(b)
	pods := podGroup.toProto()
	stored := []*linkv1.Digest{{Group: pods, Count: 1}}
	for _, account := range []string{"prod", "undeclared"} {
		b.Audit(startTime, account, stored)
		b.AuditForLoss(startTime, account, stored)
		b.RequestComparison(startTime, account, pods)
		b.RequestVerification(startTime, account, pods)
		groups := len(b.Recheck(startTime, account, "")) + len(b.GroupsInSync(account)) + len(b.GroupSizes(account))
		frames := drainInventoryFrames(b)
		if len(frames) > 0 || groups > 0 || b.LastComparedDigest(account, pods) != nil {
			t.Errorf("%s: got %d groups and the frames %v", account, groups, frames)
		}
	}
}

func TestBridge_HasNoEffectAfterClose(t *testing.T) {
	invariant.Fencing(t)
	b := newTestBridge(t, nil)
	attachProd(b)
	b.ReceivedInventory(startTime, batchFrame(1, putRow(podType, "a", nil)))
	b.Close(startTime, linkv1.Close_CODE_REFUSED, "the token was revoked", 0)
	drainBridgeActions(b)
	for b.NextSession() != nil {
	}

	declareAccounts(b, "prod")
	attachProd(b)
	b.ReceivedInventory(startTime, batchFrame(2, putRow(podType, "a", nil)))
	b.Drain(startTime, nil, "the bridge stops")
	b.Tick(startTime.Add(time.Hour))
	b.Close(startTime, linkv1.Close_CODE_RETRY, "again", 0)
	b.CheckHandover(startTime, &linkv1.HandoverCheck{})
	if actions, frame := drainBridgeActions(b), b.NextSession(); len(actions) > 0 || frame != nil {
		t.Errorf("got the actions %v and the frame %v", actions, frame)
	}
	if bytes := b.UnprocessedBytes(); bytes > 0 {
		t.Errorf("%d bytes still count against the bridge's memory", bytes)
	}
}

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

func TestBridge_RechecksOnlyGroupsOfType(t *testing.T) {
	b := newTestBridge(t, nil)
	attachProd(b)
	for _, group := range []rowGroupKey{{"a", ""}, {"a", "b"}, {"b", ""}, {"c", "a"}} {
		compareCounts(b, group, 1, 1)
	}
	var got []string
	for _, g := range b.Recheck(startTime, "prod", "a") {
		got = append(got, groupText(g))
	}
	if want := []string{"a", "a>b", "c>a"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAuditForLoss_AuditsOnlyGroupsThatChangedSinceMatch(t *testing.T) {
	b := newTestBridge(t, nil)
	attachProd(b)
	compareCounts(b, podGroup, 2, 2)
	compareCounts(b, linkGroup, 2, 1)
	drainInventoryFrames(b)

	for _, c := range []struct {
		group rowGroupKey
		count uint64
		want  int
	}{{podGroup, 2, 0}, {podGroup, 1, 1}, {linkGroup, 0, 0}, {appGroup, 0, 0}} {
		b.AuditForLoss(startTime, "prod", []*linkv1.Digest{{Group: c.group.toProto(), Count: c.count}})
		if frames := drainInventoryFrames(b); len(frames) != c.want {
			t.Errorf("%+v: sent %v", c, frames)
		}
	}
}

func TestBridge_ReportsOnlyUnexplainedDifferenceAsUnexpected(t *testing.T) {
	for _, c := range []struct {
		wasInSync, isRequested bool
		storedCount            uint64
		want                   bool
	}{
		{storedCount: 0},
		{wasInSync: true, storedCount: 9, want: true},
		{wasInSync: true, isRequested: true, storedCount: 9},
		{wasInSync: true, isRequested: true, storedCount: 4, want: true},
	} {
		b := newTestBridge(t, nil)
		attachProd(b)
		if c.wasInSync {
			compareCounts(b, podGroup, 10, 10)
		}
		if c.isRequested {
			b.RequestComparison(startTime, "prod", podGroup.toProto())
		}
		drainBridgeActions(b)

		compareCounts(b, podGroup, 10, c.storedCount)
		notes := actionsOfType[Note](drainBridgeActions(b))
		if len(notes) != 1 || notes[0].IsUnexpected != c.want || notes[0].IsLoss != c.wasInSync {
			t.Errorf("%+v: got %+v", c, notes)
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

func TestBridge_ClosesDrainedSessionAfterGracePeriod(t *testing.T) {
	b := newTestBridge(t, nil)
	b.Drain(startTime, nil, "the bridge stops")
	deadline := startTime.Add(b.cfg.Grace)
	b.RecordActivity(deadline)
	b.Drain(deadline, nil, "again")

	tickIfDue(b, deadline)
	if h := actionsOfType[Hangup](drainBridgeActions(b)); len(h) != 1 || h[0].Code != linkv1.Close_CODE_DRAINED {
		t.Errorf("got %+v", h)
	}
}

// A Detached frame without an epoch tells the agent that another agent caches the account.
func TestBridge_DoesNotDetachAccountThatWasNeverAttached(t *testing.T) {
	b := newTestBridge(t, nil)
	b.DeclareDone(startTime, []*linkv1.AccountVerdict{{Account: "prod", Reason: "not allowed"}}, nil)
	for f := b.NextSession(); f != nil; f = b.NextSession() {
		if f.GetDetached() != nil {
			t.Errorf("sent %v", f)
		}
	}
}

func TestBridge_QueuesFewFramesForAgentThatDoesNotRead(t *testing.T) {
	b := newTestBridge(t, func(c *BridgeConfig) { c.Window = 1000 })
	for seq := range uint64(100) { // The account is not attached, so the bridge only returns the credit.
		b.ReceivedInventory(startTime, batchFrame(seq+1, putRow(podType, "a", make([]byte, 600))))
	}
	if frames := drainInventoryFrames(b); len(frames) != 1 {
		t.Errorf("queued %d frames, want one with all credit", len(frames))
	}
}

package link

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newAttachedAgent returns an agent that caches "prod" at epoch 1, and awaits the response to its digest of pods.
func newAttachedAgent(t *testing.T) *Agent {
	t.Helper()
	a, now := newConnectedAgent(t, LedgerConfig{})
	a.ReceivedSession(now, &linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{
		Attached: &linkv1.Attached{Account: "prod", Epoch: 1}}})
	a.Live(now, "prod", podType)
	if f := a.NextInventory(); f.GetDigest() == nil {
		t.Fatalf("sent %v, want a digest", f)
	}
	drainAgentActions(a)
	return a
}

func digestVerdictFrame(epoch uint64, isEqual bool) *linkv1.InventoryDown {
	return &linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{
		Verdict: &linkv1.Verdict{Account: "prod", Epoch: epoch, Seq: 1, Equal: isEqual}}}
}

func ackFrame(epoch, seq uint64) *linkv1.InventoryDown {
	return &linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Ack{
		Ack: &linkv1.Ack{Account: "prod", Epoch: epoch, Seq: seq}}}
}

func accountVerdictFrame(v *linkv1.AccountVerdict) *linkv1.SessionDown {
	return &linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{Verdict: v}}
}

func putPod(a *Agent) { a.Put("prod", []*linkv1.Change{putRow(podType, "a", []byte("{}"))}) }

// A snapshot of an incomplete list would delete the rows of existing objects.
func TestAgent_SendsNoSnapshotIfWatchFailsAfterDigest(t *testing.T) {
	a := newAttachedAgent(t)
	a.NotLive("prod", podType)
	a.ReceivedInventory(startTime, digestVerdictFrame(1, false))
	if f := a.NextInventory(); f != nil {
		t.Errorf("sent %v", f)
	}

	a.Live(startTime, "prod", podType)
	if f := a.NextInventory(); f.GetDigest() == nil {
		t.Errorf("sent %v after the list, want a digest", f)
	}
}

func TestAgent_KeepsChangesUntilCurrentEpochCommits(t *testing.T) {
	invariant.Fencing(t)
	a := newAttachedAgent(t)
	putPod(a)
	seq := a.NextInventory().GetSeq()
	a.ReceivedInventory(startTime, ackFrame(2, seq))
	if changes, _ := a.Outbox("prod"); changes != 1 {
		t.Errorf("%d changes remain after the acknowledgment of another epoch", changes)
	}

	putPod(a)
	a.ReceivedSession(startTime, detachedFrame("prod", 1, "the write failed"))
	a.ReceivedInventory(startTime, ackFrame(1, seq))
	if f := a.NextInventory(); f != nil {
		t.Errorf("a detached account sent %v", f)
	}
	if changes, _ := a.Outbox("prod"); changes != 2 {
		t.Errorf("%d changes remain for the next attach, want 2", changes)
	}
}

func TestAgent_SplitsBatchesAtLimits(t *testing.T) {
	for name, limit := range map[string]func(*AgentConfig){
		"bytes":   func(c *AgentConfig) { c.BatchBytes = 1 },
		"changes": func(c *AgentConfig) { c.BatchChanges = 1 },
	} {
		a := newAttachedAgent(t)
		limit(&a.cfg)
		putPod(a)
		a.Put("prod", []*linkv1.Change{deleteRow(podType, "b")})
		if changes := a.NextInventory().GetBatch().GetChanges(); len(changes) != 1 {
			t.Errorf("%s: the first batch has %d changes, want 1", name, len(changes))
		}
	}
}

func TestAgent_ReportsRejectedLinkUntilLinksChange(t *testing.T) {
	s := newAuditScript(t, "links")
	a := s.agent("agent").core
	key := modelLinkID("prod", modelLink("a", 1))
	a.ReceivedInventory(s.now, &linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Rejected{
		Rejected: &linkv1.Rejected{Account: "prod", Epoch: 1, Group: linkGroup.toProto(), Key: key}}})
	if status, _ := a.CacheStatus("prod"); status.FirstRejected.GetKey() != key {
		t.Errorf("got %+v, want the rejected link", status)
	}

	s.do("cluster put a", "run")
	if status, _ := a.CacheStatus("prod"); status.FirstRejected != nil {
		t.Errorf("got %+v after the link was replaced", status)
	}
}

func TestAgent_ReportsCacheStatusOnlyWhileCaching(t *testing.T) {
	a := newAttachedAgent(t)
	a.ReceivedInventory(startTime, &linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{
		Verdict: &linkv1.Verdict{Account: "prod", Epoch: 1, Seq: 1, GiveUp: true}}})
	expectFailedGroups := func(want int) {
		t.Helper()
		status, isCaching := a.CacheStatus("prod")
		if groups, _ := a.Unsettled(); groups != want || len(status.FailedTypes) != want || isCaching != (want > 0) {
			t.Errorf("got %d groups and %+v (caching: %t), want %d failed groups", groups, status, isCaching, want)
		}
	}
	expectFailedGroups(1)

	a.ReceivedSession(startTime, detachedFrame("prod", 0, "another agent caches the account"))
	expectFailedGroups(0)
}

func TestAgent_IgnoresUnknownAccountsAndGroups(t *testing.T) {
	a := newAttachedAgent(t)
	a.CaughtUp(startTime, "removed", podType, time.Time{})
	unknown := &linkv1.Group{Type: "unknown"}
	for _, f := range []*linkv1.InventoryDown{
		{Frame: &linkv1.InventoryDown_Rejected{Rejected: &linkv1.Rejected{Account: "prod", Epoch: 1, Group: unknown}}},
		{Frame: &linkv1.InventoryDown_Audit{Audit: &linkv1.Audit{Account: "prod", Epoch: 1,
			Stored: []*linkv1.Digest{{Group: unknown}}}}},
		{Frame: &linkv1.InventoryDown_Want{Want: &linkv1.Want{Account: "prod", Epoch: 1, Keys: []string{"ns/a"}}}},
	} {
		a.ReceivedInventory(startTime, f)
		if actions, sent := drainAgentActions(a), a.NextInventory(); len(actions) > 0 || sent != nil {
			t.Errorf("%v caused the actions %v and the frame %v", f, actions, sent)
		}
	}
}

func TestAgent_AppliesChangedPolicyImmediately(t *testing.T) {
	a, now := newConnectedAgent(t, LedgerConfig{})
	a.ReceivedSession(now, accountVerdictFrame(&linkv1.AccountVerdict{Account: "prod", Accepted: true}))
	a.Tick(now.Add(a.cfg.SurveyWait))
	drainAgentActions(a)

	a.ReceivedSession(now, accountVerdictFrame(&linkv1.AccountVerdict{Account: "prod", Accepted: true,
		Cache: &linkv1.CachePolicy{All: true}}))
	if got := actionsOfType[CacheBy](drainAgentActions(a)); len(got) != 1 || !got[0].Policy.GetAll() {
		t.Errorf("got the policies %v, want the changed policy", got)
	}
}

// A repeated removal would remove an account that another agent has registered since.
func TestAgent_DoesNotRepeatConfirmedRemoval(t *testing.T) {
	a, now := newConnectedAgent(t, LedgerConfig{})
	a.SetAccounts(now, nil, []string{"prod"})
	a.ReceivedSession(now, accountVerdictFrame(&linkv1.AccountVerdict{Account: "prod", Accepted: true, Removed: true}))

	a.Lost(now, "")
	a.Connected(now)
	a.NextSession()
	a.ReceivedSession(now, welcomeFrame(&linkv1.Welcome{}))
	if frames, _ := drainSessionFrames(a); len(frames) > 0 {
		t.Errorf("sent %v", frames)
	}
}

func TestAgent_DrainWaitsForUnfinishedWork(t *testing.T) {
	drain := &linkv1.SessionDown{Frame: &linkv1.SessionDown_Drain{Drain: &linkv1.Drain{GraceMs: 30_000}}}
	start := func(a *Agent) { a.ReceivedOperation(startTime, newStartFrame("op", true, 0, 100)) }
	finish := func(a *Agent) { a.Finish(startTime, "op", &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}) }
	receive := func(a *Agent) { a.ReceivedOperation(startTime, receivedFrame("op")) }
	send := func(a *Agent) {
		putPod(a)
		a.NextInventory()
	}
	commit := func(a *Agent) { a.ReceivedInventory(startTime, ackFrame(1, 2)) }
	drainAgain := func(a *Agent) { a.ReceivedSession(startTime.Add(20*time.Second), drain) }
	expire := func(a *Agent) { a.Tick(startTime.Add(30 * time.Second)) }

	for name, c := range map[string]struct {
		before func(*Agent)
		after  []func(*Agent)
	}{
		"operation":    {start, []func(*Agent){finish, receive}},
		"change":       {send, []func(*Agent){commit}},
		"grace period": {start, []func(*Agent){drainAgain, expire}},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAttachedAgent(t)
			a.ReceivedInventory(startTime, digestVerdictFrame(1, true))
			c.before(a)
			a.ReceivedSession(startTime, drain)
			for i, step := range c.after {
				if len(actionsOfType[Disconnect](drainAgentActions(a))) > 0 {
					t.Fatalf("the agent disconnected before step %d", i)
				}
				step(a)
			}
			if d := requireDisconnect(t, a); d.Code != linkv1.Close_CODE_DRAINED {
				t.Errorf("got %+v", d)
			}
		})
	}
}

package peer_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRelay_BetweenBridges(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for _, test := range []struct {
		name string
		run  func(t *testing.T, local, remote *testBridge)
	}{
		{"forwards an operation to another bridge's agent", testForwardsOperation},
		{"forwards the causes of a diagnosis", testForwardsCauses},
		{"records the caller and the group of a forwarded operation", testRecordsForwardedOperation},
		{"retries with the same ID when the agent moves to another bridge", testAgentMoves},
		{"reopens a broken relay and gets the result", testRelayBreaks},
		{"does not repeat an operation that finished while the relay was down", testFinishesWhileRelayIsDown},
		{"forwards a cancellation to the agent", testCancellation},
		{"follows an account that moves to another agent", testAccountMoves},
		{"resumes mutations as the agent's accounts attach one by one", testAccountsAttachOneByOne},
		{"draining session gets no new operations", testDrainingSession},
		{"in-flight operations complete while an agent drains under load", testInFlightOperationSurvivesDrain},
		{"a change that is in transit when the session ends runs on the next agent", testSessionEndsDuringStart},
		{"stale directory entry reports a disconnected agent", testStaleDirectoryEntry},
		{"rejects frames for the relaying bridge's own operations", testRejectsForeignID},
		{"ends an invalid or stuck relay with a status", testServerEndsRelay},
		{"uses agents of all bridges only in distributed mode", testDistributedMode},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			d, k := server.NewMigratedDatabase(t), newKey(t)
			test.run(t, newTestBridge(t, d, k, "here", time.Hour), newTestBridge(t, d, k, "there", time.Hour))
		})
	}
	t.Run("finds an agent that moves during a database outage", func(t *testing.T) {
		t.Parallel()
		d, k := server.NewMigratedDatabase(t), newKey(t)
		testAgentMovesDuringDatabaseOutage(t, d, newTestBridge(t, d, k, "here", time.Hour), newTestBridge(t, d, k,
			"there", time.Hour),
			newTestBridge(t, d, k, "beyond", time.Hour))
	})
	t.Run("authenticates both bridges", func(t *testing.T) {
		t.Parallel()
		testMutualTLS(t, server)
	})
}

func testRecordsForwardedOperation(t *testing.T, local, remote *testBridge) {
	a := remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known here", func() bool {
		_, found := local.registry.Get("a")
		return found
	})
	ctx := call.WithCaller(t.Context(), call.Caller{Execution: "01X:deploy:1", Application: "shop"})
	resultCh := local.runAsync(ctx, call.Options{IsMutation: true, Group: "prod"}, io.Discard)
	id, _ := a.expectStart("the operation")
	a.complete(id)
	expectSuccess(t, "the operation", resultCh)
	must.Eventually(t, waitTimeout, "the other bridge finds the operation", func() bool {
		list, err := remote.store.Operations(t.Context(), store.OperationFilter{
			Execution: "01X", Application: "shop", Group: "prod", Outcome: "succeeded", Limit: 2})
		return err == nil && len(list) == 1
	})
}

func testForwardsCauses(t *testing.T, local, remote *testBridge) {
	a := remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known here", func() bool { _, found := local.registry.Get("a"); return found })
	resultCh := local.runAsync(t.Context(), asRead, io.Discard)
	id, _ := a.expectStart("the operation")
	want := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Causes: []*linkv1.Cause{{
		Type: linkv1.Cause_TYPE_CRASH_LOOP, Pod: "web", Message: "crash loop", AgeMs: 30_000,
		LogLines: []string{"panic"},
	}}}
	a.send(&linkv1.OperationUp{Id: id, Frame: &linkv1.OperationUp_Outcome{Outcome: proto.CloneOf(want)}})
	if got := must.Receive(t, waitTimeout, "the outcome", resultCh); got.err != nil || !proto.Equal(got.outcome, want) {
		t.Errorf("got %v, %v, want %v", got.outcome, got.err, want)
	}
}

func testForwardsOperation(t *testing.T, local, remote *testBridge) {
	a := remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known here", func() bool { _, found := local.registry.Get("a"); return found })
	for _, mutation := range []bool{false, true, true} {
		var output bytes.Buffer
		resultCh := local.runAsync(t.Context(), call.Options{IsMutation: mutation}, &output)
		id, start := a.expectStart("the operation")
		if start.GetAccount() != "a" || start.GetMutation() != mutation ||
			start.GetOperation().GetGet().GetName() != "x" || start.GetDeadlineMs() == 0 {
			t.Errorf("started as %v", start)
		}
		text := strings.Repeat("output ", 10_000)
		a.sendOutput(id, 0, text[:1000])
		a.sendOutput(id, 1000, text[1000:])
		a.complete(id)
		expectSuccess(t, "the operation", resultCh)
		if output.String() != text {
			t.Errorf("%d bytes of output arrived, want %d", output.Len(), len(text))
		}
	}
	// Output is limited by the caller's flow control credit.
	var output bytes.Buffer
	resultCh := local.runAsync(t.Context(), asRead, &output)
	id, start := a.expectStart("the operation")
	chunk := strings.Repeat("x", 1<<20)
	credit := start.GetOutputCredit()
	for sent := uint64(0); sent < 12<<20; sent += 1 << 20 {
		for credit < sent+1<<20 {
			f := a.nextFrame("credit")
			credit += f.GetOutputCredit()
		}
		a.sendOutput(id, sent, chunk)
	}
	a.complete(id)
	expectSuccess(t, "the long output", resultCh)
	if output.Len() != 12<<20 {
		t.Errorf("%d bytes arrived", output.Len())
	}
}

func testDistributedMode(t *testing.T, local, remote *testBridge) {
	localAgent, remoteAgent := local.connect("near", "i"), remote.connect("far", "j")
	must.Eventually(t, waitTimeout, "the other bridge's session is known here", func() bool {
		a, _ := local.registry.Get("a")
		return len(a.OtherBridges) == 1
	})
	for range 3 {
		resultCh := local.runAsync(t.Context(), asMutation, io.Discard)
		id, _ := localAgent.expectStart("a change that is not shared")
		localAgent.complete(id)
		expectSuccess(t, "the change", resultCh)
	}
	local.distributed.Store(true)
	// The first operations trigger the peer lookup. After that, each goes to the least busy agent.
	first := local.runAsync(t.Context(), asMutation, io.Discard)
	id, _ := localAgent.expectStart("the first change")
	for reachedRemote, timeout := false, time.After(waitTimeout); !reachedRemote; {
		resultCh := local.runAsync(t.Context(), asMutation, io.Discard)
		for responded := false; !responded; {
			for _, a := range []fakeAgent{localAgent, remoteAgent} {
				if f := a.NextFrame(); f.GetStart() != nil {
					a.complete(f.GetId())
					responded, reachedRemote = true, a.Stream == remoteAgent.Stream
				}
			}
			if responded {
				break
			}
			select {
			case <-localAgent.FrameReady:
			case <-remoteAgent.FrameReady:
			case <-timeout:
				t.Fatal("timed out waiting for a change at the other bridge's agent")
			}
		}
		expectSuccess(t, "a change", resultCh)
	}
	localAgent.complete(id)
	expectSuccess(t, "the first change", first)
}

func testAgentMoves(t *testing.T, local, remote *testBridge) {
	invariant.AtMostOnce(t)
	a := remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known here", func() bool { _, found := local.registry.Get("a"); return found })
	var output bytes.Buffer
	resultCh := local.runAsync(t.Context(), asMutation, &output)
	id, _ := a.expectStart("the change")
	a.sendOutput(id, 0, "begun, ")
	must.Eventually(t, waitTimeout, "output arrived", func() bool { return local.router.IsBusy("there/s") })
	a.disconnect()
	b := local.connect("s2", "i")
	retriedID, start := b.expectStart("the change, again")
	if retriedID != id || start.GetOutputOffset() > 7 {
		t.Fatalf("asked again as %s from %d", retriedID, start.GetOutputOffset())
	}
	b.sendOutput(id, start.GetOutputOffset(), "begun, "[start.GetOutputOffset():])
	b.sendOutput(id, 7, "done")
	b.complete(id)
	expectSuccess(t, "the change", resultCh)
	if output.String() != "begun, done" {
		t.Errorf("output %q", output.String())
	}
}

func testAgentMovesDuringDatabaseOutage(t *testing.T, d *storetest.DB, local, remote, third *testBridge) {
	invariant.AtMostOnce(t)
	a := remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known everywhere", func() bool {
		_, found := local.registry.Get("a")
		_, foundOnThird := third.registry.Get("a")
		return found && foundOnThird
	})
	must.Eventually(t, waitTimeout, "the other bridges are known here", func() bool {
		return len(local.directory.OtherBridges()) == 2
	})
	must.Eventually(t, waitTimeout, "the session is known here", func() bool { return len(local.directory.RemoteSessions("a")) == 1 })
	resultCh := local.runAsync(t.Context(), asMutation, io.Discard)
	id, _ := a.expectStart("the change")
	d.Exec(t, "RENAME TABLE fairlead_session TO away")
	a.disconnect()
	b := third.openSession("s2", "i")
	retriedID, _ := b.expectStart("the change, again")
	if retriedID != id {
		t.Errorf("retried as %s, want %s", retriedID, id)
	}
	b.complete(id)
	expectSuccess(t, "the change", resultCh)
	// An unresponsive bridge does not block operations.
	b.disconnect()
	remote.stopServer()
	c := third.openSession("s3", "i")
	resultCh = local.runAsync(t.Context(), asRead, io.Discard)
	id, _ = c.expectStart("a read")
	c.complete(id)
	expectSuccess(t, "the read", resultCh)
	// The last known sessions of an unresponsive bridge are kept, and used when it is reachable again.
	c.disconnect()
	remote.listen(remote.address)
	e := remote.openSession("s", "i")
	resultCh = local.runAsync(t.Context(), asRead, io.Discard)
	id, _ = e.expectStart("another read")
	e.complete(id)
	expectSuccess(t, "the other read", resultCh)
}

func testRelayBreaks(t *testing.T, local, remote *testBridge) {
	invariant.AtMostOnce(t)
	a := remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known here", func() bool { _, found := local.registry.Get("a"); return found })
	resultCh := local.runAsync(t.Context(), asMutation, io.Discard)
	id, _ := a.expectStart("the change")
	remote.stopServer()
	must.Eventually(t, waitTimeout, "the relay is lost", func() bool { return !local.router.IsBusy("there/s") })
	remote.listen(remote.address)
	retriedID, _ := a.expectStart("the change, again")
	if retriedID != id {
		t.Errorf("retried as %s, want %s", retriedID, id)
	}
	a.complete(id)
	expectSuccess(t, "the change", resultCh)
}

func testFinishesWhileRelayIsDown(t *testing.T, local, remote *testBridge) {
	invariant.AtMostOnce(t)
	a := remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known here", func() bool { _, found := local.registry.Get("a"); return found })
	resultCh := local.runAsync(t.Context(), asMutation, io.Discard)
	id, _ := a.expectStart("the change")
	remote.stopServer()
	must.Eventually(t, waitTimeout, "the relay is lost", func() bool { return !local.router.IsBusy("there/s") })
	a.send(&linkv1.OperationUp{Id: id,
		Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}})
	if f := a.NextFrame(); f != nil {
		t.Fatalf("an undelivered result was acknowledged with %v, so the agent would discard it", f)
	}
	remote.listen(remote.address)
	if retriedID, _ := a.expectStart("the change, again"); retriedID != id {
		t.Errorf("retried as %s, want %s", retriedID, id)
	}
	a.complete(id)
	expectSuccess(t, "the change", resultCh)
}

func testCancellation(t *testing.T, local, remote *testBridge) {
	a := remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known here", func() bool { _, found := local.registry.Get("a"); return found })
	ctx, cancel := context.WithCancel(t.Context())
	resultCh := local.runAsync(ctx, asMutation, io.Discard)
	id, _ := a.expectStart("the change")
	cancel()
	if f := a.nextFrame("the cancellation"); f.GetId() != id || f.GetCancel() == nil {
		t.Errorf("got %v", f)
	}
	a.send(&linkv1.OperationUp{Id: id,
		Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED}}})
	if r := must.Receive(t, waitTimeout, "the end", resultCh); r.outcome.GetState() != linkv1.Outcome_STATE_CANCELLED {
		t.Errorf("%v, %v", r.outcome, r.err)
	}
}

func testAccountMoves(t *testing.T, local, remote *testBridge) {
	invariant.AtMostOnce(t)
	a := remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known here", func() bool { _, found := local.registry.Get("a"); return found })
	resultCh := local.runAsync(t.Context(), asMutation, io.Discard)
	id, _ := a.expectStart("the first change")
	a.complete(id)
	expectSuccess(t, "the first change", resultCh)
	remote.router.RemoveRoute("s", "a")
	remote.directory.RemoveSessionAccount("s", "a")
	b := remote.connect("s2", "j")
	// A lookup that still finds the first session would keep its route for the third change.
	must.Eventually(t, waitTimeout, "the directory has only the second session", func() bool {
		found, err := remote.store.AgentsForAccounts(t.Context(), []string{"a"})
		return err == nil && len(found) == 1
	})
	resultCh = local.runAsync(t.Context(), asMutation, io.Discard)
	// The relay to the first agent is still open. That agent receives only the operation's ID, to check its ledger.
	id, start := a.expectStart("the ledger query for the second change")
	if start.GetOperation() != nil {
		t.Errorf("an agent that does not serve the account got %v", start)
	}
	a.send(&linkv1.OperationUp{Id: id,
		Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_NOT_STARTED,
			Leaving: true}}})
	retriedID, _ := b.expectStart("the second change")
	if retriedID != id {
		t.Errorf("retried as %s, want %s", retriedID, id)
	}
	b.complete(id)
	expectSuccess(t, "the second change", resultCh)
	if f := a.nextFrame("received"); f.GetReceived() == nil {
		t.Errorf("the first agent got %v", f)
	}
	resultCh = local.runAsync(t.Context(), asMutation, io.Discard)
	id, _ = b.expectStart("the third change")
	b.complete(id)
	expectSuccess(t, "the third change", resultCh)
	if f := a.NextFrame(); f != nil {
		t.Errorf("the first agent got %v", f)
	}
}

func testAccountsAttachOneByOne(t *testing.T, local, remote *testBridge) {
	invariant.AtMostOnce(t)
	a := remote.connect("s", "i", "a", "b")
	must.Eventually(t, waitTimeout, "the accounts are known here", func() bool {
		_, foundA := local.registry.Get("a")
		_, foundB := local.registry.Get("b")
		return foundA && foundB
	})
	resultCh, startedIDs := map[string]<-chan runResult{}, map[string]string{}
	for _, account := range []string{"a", "b"} {
		resultCh[account] = local.runAsyncOn(t.Context(), account, asMutation, io.Discard)
		startedIDs[account], _ = a.expectStart("the change of " + account)
	}
	a.disconnect()
	a = remote.connect("s2", "i", "a")
	if id, _ := a.expectStart("the change of a, again"); id != startedIDs["a"] {
		t.Errorf("asked again as %s", id)
	}
	a.serve("b")
	if id, start := a.expectStart("the change of b, again"); id != startedIDs["b"] || start.GetOperation() == nil {
		t.Errorf("asked again as %s, %v", id, start)
	}
	for _, account := range []string{"a", "b"} {
		a.complete(startedIDs[account])
		expectSuccess(t, "the change of "+account, resultCh[account])
	}
}

func testDrainingSession(t *testing.T, local, remote *testBridge) {
	invariant.AtMostOnce(t)
	a := remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known here", func() bool { _, found := local.registry.Get("a"); return found })
	first := local.runAsync(t.Context(), asMutation, io.Discard)
	id, _ := a.expectStart("the change before")
	remote.router.Drain("s")
	a.complete(id)
	expectSuccess(t, "the change before", first)
	second := local.runAsync(t.Context(), asMutation, io.Discard)
	// The agent reconnects to the other bridge and receives the operation there.
	a.disconnect()
	b := local.connect("s2", "i")
	id, _ = b.expectStart("the change after")
	b.complete(id)
	expectSuccess(t, "the change after", second)
	if f := a.NextFrame(); f != nil {
		t.Errorf("the session that drains got %v", f)
	}
}

func testInFlightOperationSurvivesDrain(t *testing.T, local, remote *testBridge) {
	invariant.AtMostOnce(t)
	a := remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known here", func() bool { _, found := local.registry.Get("a"); return found })
	first := local.runAsync(t.Context(), asMutation, io.Discard)
	id, _ := a.expectStart("the change before")
	remote.router.Drain("s")
	second, third := local.runAsync(t.Context(), asMutation, io.Discard),
		local.runAsync(t.Context(), asRead, io.Discard)
	must.Eventually(t, waitTimeout, "the later operations are returned", func() bool {
		return len(local.router.AccountsNeedingPeerLookup()) > 0
	})
	if !remote.router.IsBusy("s") {
		t.Error("the session is not busy, so its agent would exit during the first change")
	}
	a.complete(id)
	expectSuccess(t, "the change before", first)
	if remote.router.IsBusy("s") {
		t.Error("the session is busy with an operation that it never received")
	}
	a.disconnect()
	// Another process can run the operations that were never sent to the first process.
	b := remote.connect("s2", "j")
	secondID, _ := b.expectStart("the second operation")
	thirdID, _ := b.expectStart("the third operation")
	b.complete(secondID)
	b.complete(thirdID)
	expectSuccess(t, "the change after", second)
	expectSuccess(t, "the read after", third)
	if f := a.NextFrame(); f != nil {
		t.Errorf("the session that drains got %v", f)
	}
}

func testStaleDirectoryEntry(t *testing.T, local, remote *testBridge) {
	remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known here", func() bool { _, found := local.registry.Get("a"); return found })
	remote.router.CloseStream("s") // The directory still lists the session.
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	var disconnected *operations.DisconnectedError
	if r := must.Receive(t, waitTimeout, "the error", local.runAsync(ctx, asMutation, io.Discard)); !errors.As(r.err,
		&disconnected) ||
		!disconnected.NotStarted() {
		t.Errorf("%v, %v", r.outcome, r.err)
	}
}

func testRejectsForeignID(t *testing.T, _, remote *testBridge) {
	a := remote.connect("s", "i")
	resultCh := remote.runAsync(t.Context(), asMutation, io.Discard)
	id, _ := a.expectStart("its own change")
	relay, err := remote.router.OpenRelay("s")
	if err != nil {
		t.Fatal(err)
	}
	defer relay.Close()
	if err := relay.HandleFrame(&linkv1.OperationDown{Id: id,
		Frame: &linkv1.OperationDown_Cancel{Cancel: &linkv1.Cancel{}}}); err == nil {
		t.Error("another bridge cancelled an operation of this one")
	}
	a.complete(id)
	expectSuccess(t, "its own change", resultCh)
}

func testMutualTLS(t *testing.T, server *storetest.Server) {
	d := server.NewMigratedDatabase(t)
	k := newKey(t)
	remote := newTestBridge(t, d, k, "there", time.Second)
	dial := func(config *tls.Config) error {
		conn, err := (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", remote.address)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		// With TLS 1.3, the server's rejection arrives with the first read.
		_ = conn.SetReadDeadline(time.Now().Add(waitTimeout))
		_, err = conn.Read(make([]byte, 1))
		return err
	}
	if err := dial(remote.authority.PeerClientConfig("here", "there")); err != nil {
		t.Errorf("a bridge is refused: %v", err)
	}
	if err := dial(remote.authority.PeerClientConfig("here", "another")); err == nil ||
		!strings.Contains(err.Error(), `bridge "there", not "another"`) {
		t.Errorf("the bridge of another name is called: %v", err)
	}
	anonymous := remote.authority.PeerClientConfig("here", "there")
	anonymous.GetClientCertificate = nil
	if err := dial(anonymous); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("a caller without a certificate: %v", err)
	}
	agents := identity.AgentTLSConfig(remote.authority.ServerCertificate([]string{"localhost"}))
	notABridge := remote.authority.PeerClientConfig("here", "there")
	notABridge.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return agents.GetCertificate(nil)
	}
	if err := dial(notABridge); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("a caller with another certificate of the authority: %v", err)
	}
	other := newTestBridge(t, server.NewMigratedDatabase(t), newKey(t), "there", time.Second)
	if err := dial(other.authority.PeerClientConfig("here", "there")); err == nil {
		t.Error("a bridge of another authority is trusted")
	}
}

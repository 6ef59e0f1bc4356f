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

	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestOperationsBetweenBridges(t *testing.T) {
	server := storetest.Start(t)
	for _, test := range []struct {
		name string
		run  func(t *testing.T, here, there *node)
	}{
		{"forwards an operation to another bridge's agent", forwarded},
		{"retries with the same ID when the agent moves to another bridge", agentMoves},
		{"reopens a broken relay and gets the result", relayBreaks},
		{"does not repeat an operation that finished while the relay was down", endedWhileCut},
		{"forwards a cancellation to the agent", cancelled},
		{"follows an account that moves to another agent", accountMoves},
		{"resumes mutations as the agent's accounts attach one by one", accountsComeLater},
		{"draining session gets no new operations", draining},
		{"what was under way when an agent said goodbye is answered though more comes", goodbye},
		{"stale directory entry reports a disconnected agent", stale},
		{"rejects frames for the relaying bridge's own operations", foreignID},
		{"uses agents of all bridges only in distributed mode", shared},
	} {
		t.Run(test.name, func(t *testing.T) {
			d, k := server.Database(t), key(t)
			test.run(t, newNode(t, d, k, "here", time.Hour), newNode(t, d, k, "there", time.Hour))
		})
	}
	t.Run("an agent that moves while the database is away is found by asking its bridge", func(t *testing.T) {
		d, k := server.Database(t), key(t)
		movesUnseen(t, d, newNode(t, d, k, "here", time.Hour), newNode(t, d, k, "there", time.Hour),
			newNode(t, d, k, "beyond", time.Hour))
	})
	t.Run("authenticates both bridges",
		func(t *testing.T) { strangers(t, server) })
}

func forwarded(t *testing.T, here, there *node) {
	a := there.connect("s", "i")
	must.Eventually(t, patience, "the account is known here", func() bool { _, known := here.registry.Get("a"); return known })
	for _, mutation := range []bool{false, true, true} {
		var output bytes.Buffer
		ended := here.begin(t.Context(), mutation, &output)
		id, start := a.started("the operation")
		if start.GetAccount() != "a" || start.GetMutation() != mutation ||
			start.GetOperation().GetGet().GetName() != "x" || start.GetDeadlineMs() == 0 {
			t.Errorf("started as %v", start)
		}
		text := strings.Repeat("output ", 10_000)
		a.output(id, 0, text[:1000])
		a.output(id, 1000, text[1000:])
		a.done(id)
		succeeded(t, "the operation", ended)
		if output.String() != text {
			t.Errorf("%d bytes of output arrived, want %d", output.Len(), len(text))
		}
	}
	// Output flows by the caller's credit.
	var output bytes.Buffer
	ended := here.begin(t.Context(), false, &output)
	id, start := a.started("the operation")
	piece := strings.Repeat("x", 1<<20)
	credit := start.GetOutputCredit()
	for sent := uint64(0); sent < 12<<20; sent += 1 << 20 {
		for credit < sent+1<<20 {
			f := a.next("credit")
			credit += f.GetOutputCredit()
		}
		a.output(id, sent, piece)
	}
	a.done(id)
	succeeded(t, "the long output", ended)
	if output.Len() != 12<<20 {
		t.Errorf("%d bytes arrived", output.Len())
	}
}

func shared(t *testing.T, here, there *node) {
	near, far := here.connect("near", "i"), there.connect("far", "j")
	must.Eventually(t, patience, "the other bridge's session is known here", func() bool {
		a, _ := here.registry.Get("a")
		return len(a.OtherBridges) == 1
	})
	for range 3 {
		ended := here.begin(t.Context(), true, io.Discard)
		id, _ := near.started("a change that is not shared")
		near.done(id)
		succeeded(t, "the change", ended)
	}
	here.spread.Store(true)
	// The first ones find the way; from then on each goes to the agent that has the fewest.
	first := here.begin(t.Context(), true, io.Discard)
	id, _ := near.started("the first change")
	for shared, late := false, time.After(patience); !shared; {
		ended := here.begin(t.Context(), true, io.Discard)
		for answered := false; !answered; {
			for _, a := range []agent{near, far} {
				if f := a.Next(); f.GetStart() != nil {
					a.done(f.GetId())
					answered, shared = true, a.Stream == far.Stream
				}
			}
			if answered {
				break
			}
			select {
			case <-near.Wake:
			case <-far.Wake:
			case <-late:
				t.Fatal("timed out waiting for a change at the other bridge's agent")
			}
		}
		succeeded(t, "a change", ended)
	}
	near.done(id)
	succeeded(t, "the first change", first)
}

func agentMoves(t *testing.T, here, there *node) {
	invariant.AtMostOnce(t)
	a := there.connect("s", "i")
	must.Eventually(t, patience, "the account is known here", func() bool { _, known := here.registry.Get("a"); return known })
	var output bytes.Buffer
	ended := here.begin(t.Context(), true, &output)
	id, _ := a.started("the change")
	a.output(id, 0, "begun, ")
	must.Eventually(t, patience, "output arrived", func() bool { return here.router.IsBusy("there/s") })
	a.disconnect()
	b := here.connect("s2", "i")
	again, start := b.started("the change, again")
	if again != id || start.GetOutputOffset() > 7 {
		t.Fatalf("asked again as %s from %d", again, start.GetOutputOffset())
	}
	b.output(id, start.GetOutputOffset(), "begun, "[start.GetOutputOffset():])
	b.output(id, 7, "done")
	b.done(id)
	succeeded(t, "the change", ended)
	if output.String() != "begun, done" {
		t.Errorf("output %q", output.String())
	}
}

func movesUnseen(t *testing.T, d *storetest.DB, here, there, beyond *node) {
	invariant.AtMostOnce(t)
	a := there.connect("s", "i")
	must.Eventually(t, patience, "the account is known everywhere", func() bool {
		_, known := here.registry.Get("a")
		_, too := beyond.registry.Get("a")
		return known && too
	})
	must.Eventually(t, patience, "the other bridges are known here", func() bool {
		return len(here.directory.OtherBridges()) == 2
	})
	must.Eventually(t, patience, "the session is known here", func() bool { return len(here.directory.RemoteSessions("a")) == 1 })
	ended := here.begin(t.Context(), true, io.Discard)
	id, _ := a.started("the change")
	d.Exec(t, "RENAME TABLE fairlead_session TO away")
	a.disconnect()
	b := beyond.open("s2", "i")
	again, _ := b.started("the change, again")
	if again != id {
		t.Errorf("retried as %s, want %s", again, id)
	}
	b.done(id)
	succeeded(t, "the change", ended)
	// A bridge that does not answer holds up nobody.
	b.disconnect()
	there.hangUp()
	c := beyond.open("s3", "i")
	ended = here.begin(t.Context(), false, io.Discard)
	id, _ = c.started("a read")
	c.done(id)
	succeeded(t, "the read", ended)
	// What is known of one that does not answer is what was known last: it is asked when it is there again.
	c.disconnect()
	there.listen(there.address)
	e := there.open("s", "i")
	ended = here.begin(t.Context(), false, io.Discard)
	id, _ = e.started("another read")
	e.done(id)
	succeeded(t, "the other read", ended)
}

func relayBreaks(t *testing.T, here, there *node) {
	invariant.AtMostOnce(t)
	a := there.connect("s", "i")
	must.Eventually(t, patience, "the account is known here", func() bool { _, known := here.registry.Get("a"); return known })
	ended := here.begin(t.Context(), true, io.Discard)
	id, _ := a.started("the change")
	there.hangUp()
	must.Eventually(t, patience, "the relay is lost", func() bool { return !here.router.IsBusy("there/s") })
	there.listen(there.address)
	again, _ := a.started("the change, again")
	if again != id {
		t.Errorf("retried as %s, want %s", again, id)
	}
	a.done(id)
	succeeded(t, "the change", ended)
}

func endedWhileCut(t *testing.T, here, there *node) {
	invariant.AtMostOnce(t)
	a := there.connect("s", "i")
	must.Eventually(t, patience, "the account is known here", func() bool { _, known := here.registry.Get("a"); return known })
	ended := here.begin(t.Context(), true, io.Discard)
	id, _ := a.started("the change")
	there.hangUp()
	must.Eventually(t, patience, "the relay is lost", func() bool { return !here.router.IsBusy("there/s") })
	a.say(&linkv1.OperationUp{Id: id,
		Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}})
	if f := a.Next(); f != nil {
		t.Fatalf("an undelivered result was acknowledged with %v, so the agent would discard it", f)
	}
	there.listen(there.address)
	if again, _ := a.started("the change, again"); again != id {
		t.Errorf("retried as %s, want %s", again, id)
	}
	a.done(id)
	succeeded(t, "the change", ended)
}

func cancelled(t *testing.T, here, there *node) {
	a := there.connect("s", "i")
	must.Eventually(t, patience, "the account is known here", func() bool { _, known := here.registry.Get("a"); return known })
	ctx, cancel := context.WithCancel(t.Context())
	ended := here.begin(ctx, true, io.Discard)
	id, _ := a.started("the change")
	cancel()
	if f := a.next("the cancellation"); f.GetId() != id || f.GetCancel() == nil {
		t.Errorf("got %v", f)
	}
	a.say(&linkv1.OperationUp{Id: id,
		Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED}}})
	if r := must.Receive(t, patience, "the end", ended); r.outcome.GetState() != linkv1.Outcome_STATE_CANCELLED {
		t.Errorf("%v, %v", r.outcome, r.err)
	}
}

func accountMoves(t *testing.T, here, there *node) {
	invariant.AtMostOnce(t)
	a := there.connect("s", "i")
	must.Eventually(t, patience, "the account is known here", func() bool { _, known := here.registry.Get("a"); return known })
	ended := here.begin(t.Context(), true, io.Discard)
	id, _ := a.started("the first change")
	a.done(id)
	succeeded(t, "the first change", ended)
	there.router.Withdraw("s", "a")
	there.directory.Withdraw("s", "a")
	b := there.connect("s2", "j")
	ended = here.begin(t.Context(), true, io.Discard)
	// The way to the first agent is still open. It is asked whether it has the operation, and does not learn what that
	// is.
	id, start := a.started("the ledger query for the second change")
	if start.GetOperation() != nil {
		t.Errorf("an agent that does not serve the account got %v", start)
	}
	a.say(&linkv1.OperationUp{Id: id,
		Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_NOT_STARTED,
			Leaving: true}}})
	again, _ := b.started("the second change")
	if again != id {
		t.Errorf("retried as %s, want %s", again, id)
	}
	b.done(id)
	succeeded(t, "the second change", ended)
	if f := a.next("received"); f.GetReceived() == nil {
		t.Errorf("the first agent got %v", f)
	}
	ended = here.begin(t.Context(), true, io.Discard)
	id, _ = b.started("the third change")
	b.done(id)
	succeeded(t, "the third change", ended)
	if f := a.Next(); f != nil {
		t.Errorf("the first agent got %v", f)
	}
}

func accountsComeLater(t *testing.T, here, there *node) {
	invariant.AtMostOnce(t)
	a := there.connect("s", "i", "a", "b")
	must.Eventually(t, patience, "the accounts are known here", func() bool {
		_, one := here.registry.Get("a")
		_, two := here.registry.Get("b")
		return one && two
	})
	ended, begun := map[string]<-chan result{}, map[string]string{}
	for _, account := range []string{"a", "b"} {
		ended[account] = here.beginAt(t.Context(), account, true, io.Discard)
		begun[account], _ = a.started("the change of " + account)
	}
	a.disconnect()
	a = there.connect("s2", "i", "a")
	if id, _ := a.started("the change of a, again"); id != begun["a"] {
		t.Errorf("asked again as %s", id)
	}
	a.serve("b")
	if id, start := a.started("the change of b, again"); id != begun["b"] || start.GetOperation() == nil {
		t.Errorf("asked again as %s, %v", id, start)
	}
	for _, account := range []string{"a", "b"} {
		a.done(begun[account])
		succeeded(t, "the change of "+account, ended[account])
	}
}

func draining(t *testing.T, here, there *node) {
	invariant.AtMostOnce(t)
	a := there.connect("s", "i")
	must.Eventually(t, patience, "the account is known here", func() bool { _, known := here.registry.Get("a"); return known })
	first := here.begin(t.Context(), true, io.Discard)
	id, _ := a.started("the change before")
	there.router.Drain("s")
	a.done(id)
	succeeded(t, "the change before", first)
	second := here.begin(t.Context(), true, io.Discard)
	// The agent goes where it was told, and gets it there.
	a.disconnect()
	b := here.connect("s2", "i")
	id, _ = b.started("the change after")
	b.done(id)
	succeeded(t, "the change after", second)
	if f := a.Next(); f != nil {
		t.Errorf("the session that drains got %v", f)
	}
}

func goodbye(t *testing.T, here, there *node) {
	invariant.AtMostOnce(t)
	a := there.connect("s", "i")
	must.Eventually(t, patience, "the account is known here", func() bool { _, known := here.registry.Get("a"); return known })
	first := here.begin(t.Context(), true, io.Discard)
	id, _ := a.started("the change before")
	there.router.Drain("s")
	second, third := here.begin(t.Context(), true, io.Discard), here.begin(t.Context(), false, io.Discard)
	must.Eventually(t, patience, "the later operations are returned", func() bool {
		return len(here.router.UnservedAccounts()) > 0
	})
	if !there.router.IsBusy("s") {
		t.Error("the session is not busy, so its agent would exit during the first change")
	}
	a.done(id)
	succeeded(t, "the change before", first)
	if there.router.IsBusy("s") {
		t.Error("the session is busy with an operation that it never received")
	}
	a.disconnect()
	// Another process may do what the one that went was never given.
	b := there.connect("s2", "j")
	one, _ := b.started("the second operation")
	other, _ := b.started("the third operation")
	b.done(one)
	b.done(other)
	succeeded(t, "the change after", second)
	succeeded(t, "the read after", third)
	if f := a.Next(); f != nil {
		t.Errorf("the session that drains got %v", f)
	}
}

func stale(t *testing.T, here, there *node) {
	there.connect("s", "i")
	must.Eventually(t, patience, "the account is known here", func() bool { _, known := here.registry.Get("a"); return known })
	there.router.CloseStream("s") // the directory still has it
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	var absent *operations.DisconnectedError
	if r := must.Receive(t, patience, "the error", here.begin(ctx, true, io.Discard)); !errors.As(r.err, &absent) ||
		!absent.NotStarted() {
		t.Errorf("%v, %v", r.outcome, r.err)
	}
}

func foreignID(t *testing.T, _, there *node) {
	a := there.connect("s", "i")
	ended := there.begin(t.Context(), true, io.Discard)
	id, _ := a.started("its own change")
	relay, err := there.router.OpenRelay("s")
	if err != nil {
		t.Fatal(err)
	}
	defer relay.Close()
	if err := relay.HandleFrame(&linkv1.OperationDown{Id: id,
		Frame: &linkv1.OperationDown_Cancel{Cancel: &linkv1.Cancel{}}}); err == nil {
		t.Error("another bridge cancelled an operation of this one")
	}
	a.done(id)
	succeeded(t, "its own change", ended)
}

func strangers(t *testing.T, server *storetest.Server) {
	d := server.Database(t)
	k := key(t)
	there := newNode(t, d, k, "there", time.Second)
	dial := func(config *tls.Config) error {
		conn, err := (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", there.address)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		// With TLS 1.3 the server's refusal comes with the first read.
		_ = conn.SetReadDeadline(time.Now().Add(patience))
		_, err = conn.Read(make([]byte, 1))
		return err
	}
	if err := dial(there.authority.PeerClientConfig("here", "there")); err != nil {
		t.Errorf("a bridge is refused: %v", err)
	}
	if err := dial(there.authority.PeerClientConfig("here", "another")); err == nil ||
		!strings.Contains(err.Error(), `bridge "there", not "another"`) {
		t.Errorf("the bridge of another name is called: %v", err)
	}
	anonymous := there.authority.PeerClientConfig("here", "there")
	anonymous.GetClientCertificate = nil
	if err := dial(anonymous); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("a caller without a certificate: %v", err)
	}
	agents := identity.AgentTLSConfig(there.authority.ServerCertificate([]string{"localhost"}))
	notABridge := there.authority.PeerClientConfig("here", "there")
	notABridge.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return agents.GetCertificate(nil)
	}
	if err := dial(notABridge); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("a caller with another certificate of the authority: %v", err)
	}
	other := newNode(t, server.Database(t), key(t), "there", time.Second)
	if err := dial(other.authority.PeerClientConfig("here", "there")); err == nil {
		t.Error("a bridge of another authority is trusted")
	}
}

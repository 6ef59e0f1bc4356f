package session_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/testdb"
)

func TestSession_WithDatabase(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T, *storetest.DB)
	}{
		{"rejects invalid tokens", testRejectsInvalidTokens},
		{"rejects streams without a session and duplicate streams", testRejectsInvalidStreams},
		{"stores acknowledged batches and closes on a sequence gap", testStoresAcknowledgedBatches},
		{"closes on protocol violations", testClosesOnProtocolViolation},
		{"a new session of the same process replaces and resumes the old one", testNewSessionReplacesOld},
		{"restores the sync state when an agent resumes after a bridge restart", testResumeRestoresSyncState},
		{"a standby takes over whenever the holder disconnects", testStandbyTakesOver},
		{"a takeover needs the current epoch of the holder", testOutdatedTakeover},
		{"another key of a shared token cannot continue a process", testSharedTokenCannotContinueProcess},
		{"two bridges do not keep displacing each other", testTakeoverAcrossBridges},
		{"replicas on two bridges share accounts with minimal moves", testReplicasShareAccounts},
		{"a process keeps its accounts when it moves to another bridge", testProcessMovesToAnotherBridge},
		{"an account that is withdrawn is handed over and no longer routed", testWithdrawnAccountHandover},
		{"a revoked token ends its sessions", testRevocationEndsSession},
		{"a manager's agent loses an account that joins a foreign group", testManagerLosesAccountToForeignGroup},
		{"a draining bridge redirects agents and rejects new sessions", testDrain},
		{"counts drained and lost sessions separately", testCloseCodeMetrics},
		{"rate limits new sessions", testSessionRateLimit},
		{"stores facts in order and retries after a database failure", testStoresFactsInOrder},
		{"reports the list failures of the attached replica", testListFailuresFollowAttachedReplica},
		{"an agent that does not read blocks nothing", testAgentThatDoesNotRead},
		{"periodic checks repair emptied or edited tables", testRepairsDamagedTables},
		{"repairs evicted applications regardless of the check interval", testRepairsEvictedApplications},
		{"repairs a restored database and fences stale writers", testRepairsRestoredDatabase},
		{"after a restore, readmits a connected agent", testReadmitsConnectedAgent},
		{"after a restore, readmits an agent that reconnects", testReadmitsReconnectingAgent},
		{"after a restore, a restarted bridge readmits an agent", testReadmitsAfterBridgeRestart},
		{"after a restore, protects a built-in account", testRestoreProtectsBuiltInAccount},
		{"deletes polled rows after the snapshot and after a late poll", testDeletesPolledRows},
		{"leaves a released account to polling until it is resumed", testReleasedAccount},
		{"a resumed account goes to the session that had it", testResumedAccount},
		{"restores a removed account that its agent still serves", testRemovedAccountReturns},
		{"a manual resync verifies bodies and waits for completion", testManualResync},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			test.run(t, server.NewMigratedDatabase(t))
		})
	}
	// This test pauses the shared server, so it must not be parallel. It ends before the parallel tests start.
	t.Run("routing and session cleanup continue while the database is stalled",
		func(t *testing.T) { testStalledDatabase(t, server.NewMigratedDatabase(t), server.PID) })
}

func testRejectsInvalidTokens(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	for name, authorization := range map[string]string{
		"no token": "", "another scheme": "Basic " + w.token, "an empty token": "Bearer ",
		"a wrong token": "Bearer flt_wrong", "a token of another make": "Bearer x",
	} {
		a := w.open(authorization)
		a.listen()
		if err := a.awaitEnd(); status.Code(err) != codes.Unauthenticated {
			t.Errorf("with %s: %v", name, err)
		}
	}
	_, scopedToken, err := w.tokens.Create(t.Context(), []string{"prod-*"}, 0, "narrow")
	if err != nil {
		t.Fatal(err)
	}
	a := w.open("Bearer " + scopedToken)
	a.listen()
	a.mustSend(helloFrame("i", nil, "prod-eu", "stage"))
	verdicts := map[string]bool{}
	for len(verdicts) < 2 {
		v := a.awaitFrame("a verdict", func(f *linkv1.SessionDown) bool { return f.GetVerdict() != nil }).GetVerdict()
		verdicts[v.GetAccount()] = v.GetAccepted()
	}
	if !verdicts["prod-eu"] || verdicts["stage"] {
		t.Errorf("verdicts %v", verdicts)
	}
}

func testRejectsInvalidStreams(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	a := w.connect("i", "a")
	epoch := a.awaitAttached("a").GetEpoch()
	secret := a.secret
	for what, wrong := range map[string]string{"another secret": "0123", "none": ""} {
		a.secret = wrong
		_, open := <-a.openInventory().down
		_, opened := <-a.openOperations().down
		if open || opened {
			t.Errorf("a stream with %s is open", what)
		}
	}
	a.secret = secret
	first := a.openInventory()
	first.mustSend(podBatch("a", epoch, 1, "p", 10))
	must.ReceiveFirst(t, waitTimeout, "the acknowledgement", first.down, isAckFor(1))
	if _, open := <-a.openInventory().down; open {
		t.Error("a second inventory stream is open")
	}
	first.mustSend(podBatch("a", epoch, 2, "q", 10))
	must.ReceiveFirst(t, waitTimeout, "the acknowledgement, although somebody tried a second stream", first.down, isAckFor(2))
	list := w.service.Sessions()
	if len(list) != 1 || list[0].Agent.GetInstance() != "i" || len(list[0].Accounts) != 1 || list[0].RemoteAddr == "" {
		t.Errorf("sessions %+v", list)
	}
}

func testStoresAcknowledgedBatches(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	a := w.connect("i", "a")
	epoch := a.awaitAttached("a").GetEpoch()
	inv := a.openInventory()
	const steps = 50
	for seq := range uint64(steps) {
		inv.mustSend(podBatch("a", epoch, seq+1, fmt.Sprint("p", seq), 100))
	}
	must.ReceiveFirst(t, waitTimeout, "the last acknowledgement", inv.down, isAckFor(steps))
	if n := d.CountRows(t, "cats_v1_pod", "TRUE"); n != steps {
		t.Errorf("%d rows of %d that were acknowledged", n, steps)
	}
	inv.mustSend(podBatch("a", epoch, steps+7, "gap", 10))
	a.awaitClose(linkv1.Close_CODE_PROTOCOL)
	w.waitFor("the account is seen as gone", func() bool {
		entry, _ := w.registry.Get("a")
		return len(entry.LocalSessionIDs) == 0
	})
}

func testResumeRestoresSyncState(t *testing.T, d *storetest.DB) {
	epoch := newFixture(t, d, "b", cache.Options{}).connect("i", "a").awaitAttached("a").GetEpoch()
	var policy atomic.Pointer[linkv1.CachePolicy]
	w := newFixture(t, d, "b", cache.Options{PolicyForAccount: func(string) *linkv1.CachePolicy {
		return policy.Load()
	}})
	a := w.resume("i", []*linkv1.Resume{{Account: "a", Epoch: epoch}}, "a")
	at := a.awaitAttached("a")
	if !at.GetContinues() {
		t.Fatalf("%v does not continue", at)
	}
	a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Compared{Compared: &linkv1.Compared{Account: "a",
		Epoch: at.GetEpoch(),
		Agreed: []*linkv1.Group{{Type: "pod"}, {Type: "service"}, {Type: "service", RelType: "pod"},
			{Type: "applications"}},
		Open: []*linkv1.Group{{Type: "pod", RelType: "service"}, {Type: "deployment"}}}}})
	w.waitFor("the kinds are known although nothing was compared", func() bool {
		live, pending := w.service.KindStatus("a")
		return slices.Equal(live, []string{"applications", "service"}) &&
			slices.Equal(pending, []string{"clusters", "deployment", "pod"})
	})
	policy.Store(&linkv1.CachePolicy{Kinds: []string{"deployment"}})
	live, pending := w.service.KindStatus("a")
	if !slices.Equal(live, []string{"applications"}) || !slices.Equal(pending, []string{"clusters", "deployment"}) {
		t.Errorf("kinds %v and %v, though only deployments are to be cached now", live, pending)
	}
}

func testClosesOnProtocolViolation(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	a := w.open("Bearer " + w.token)
	a.listen()
	a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Heartbeat{Heartbeat: &linkv1.Heartbeat{}}})
	a.awaitClose(linkv1.Close_CODE_PROTOCOL)

	a = w.connect("i", "a")
	a.mustSend(helloFrame("i", nil, "a"))
	a.awaitClose(linkv1.Close_CODE_PROTOCOL)

	a = w.connect("i", "a")
	a.awaitAttached("a")
	ops := a.openOperations()
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), waitTimeout)
		defer cancel()
		if _, err := w.router.Run(ctx,
			"a", &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: &linkv1.Get{Kind: "pod", Name: "x"}}}, call.Options{},
			discardWriter{}); err != nil {
			t.Logf("the operation: %v", err)
		}
	}()
	started := must.ReceiveFirst(t, waitTimeout, "the operation", ops.down,
		func(f *linkv1.OperationDown) bool { return f.GetStart() != nil })
	ops.mustSend(&linkv1.OperationUp{Id: started.GetId(),
		Frame: &linkv1.OperationUp_Output{Output: &linkv1.Output{Offset: 5, Data: []byte("not the beginning")}}})
	a.awaitClose(linkv1.Close_CODE_PROTOCOL)
	// The read can be retried on another agent, and must complete there.
	other := w.connect("other", "a")
	otherOps := other.openOperations()
	started = must.ReceiveFirst(t, waitTimeout, "the operation at another agent", otherOps.down,
		func(f *linkv1.OperationDown) bool {
			return f.GetStart() != nil
		})
	otherOps.mustSend(&linkv1.OperationUp{Id: started.GetId(),
		Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}})
	<-done
}

type discardWriter struct{}

func (discardWriter) Write(p []byte) (int, error) { return len(p), nil }

func testNewSessionReplacesOld(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	w := newFixture(t, d, "b", cache.Options{})
	first := w.connect("i", "a")
	epoch := first.awaitAttached("a").GetEpoch()
	second := w.resume("i", []*linkv1.Resume{{Account: "a", Epoch: epoch}}, "a")
	first.awaitClose(linkv1.Close_CODE_REPLACED)
	if got := second.awaitAttached("a"); got.GetEpoch() <= epoch || !got.GetContinues() {
		t.Errorf("attached %v after epoch %d", got, epoch)
	}
	inv := second.openInventory()
	inv.mustSend(podBatch("a", epoch+1, 1, "p", 10))
	must.ReceiveFirst(t, waitTimeout, "the acknowledgement", inv.down, isAckFor(1))
	// The cleanup of the older session must not affect the newer one.
	w.waitFor("one session is left", func() bool {
		entry, _ := w.registry.Get("a")
		return len(w.service.Sessions()) == 1 && len(entry.LocalSessionIDs) == 1
	})
	if n := w.rejectionCount(t, "process"); n != 0 {
		t.Errorf("%v sessions of the process count as instance ID conflicts", n)
	}
}

func testRevocationEndsSession(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	a := w.connect("i", "a")
	a.awaitAttached("a")
	if err := w.tokens.Revoke(t.Context(), w.tokenID); err != nil {
		t.Fatal(err)
	}
	if reason := a.awaitClose(linkv1.Close_CODE_REFUSED); reason == "" {
		t.Error("no reason")
	}
	retry := w.open("Bearer " + w.token)
	retry.listen()
	if err := retry.awaitEnd(); status.Code(err) != codes.Unauthenticated {
		t.Errorf("with a revoked token: %v", err)
	}
}

func testDrain(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	// Only one of the two other bridges advertises its own address for agents.
	for _, other := range []store.Bridge{{Name: "c", AgentAddress: "c.example:9091"}, {Name: "d"}} {
		if err := w.store.RegisterBridge(t.Context(), other); err != nil {
			t.Fatal(err)
		}
	}
	cooperative, unresponsive := w.connect("polite", "a"), w.connect("stubborn", "b")
	cooperative.awaitAttached("a")
	unresponsive.awaitAttached("b")
	w.waitFor("the other bridges are known", func() bool { return len(w.directory.OtherBridges()) == 2 })
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.service.Drain(ctx, "the bridge stops")
	}()
	for _, a := range []*fakeAgent{cooperative, unresponsive} {
		f := a.awaitFrame("drain", func(f *linkv1.SessionDown) bool { return f.GetDrain() != nil })
		if f.GetDrain().GetReason() == "" || f.GetDrain().GetGraceMs() == 0 {
			t.Errorf("%v", f)
		}
		if to := f.GetDrain().GetAddresses(); !slices.Equal(to, []string{"c.example:9091"}) {
			t.Errorf("an agent is sent to %v", to)
		}
	}
	late := w.open("Bearer " + w.token)
	late.listen()
	if err := late.awaitEnd(); status.Code(err) != codes.Unavailable {
		t.Errorf("a session while the bridge drains: %v", err)
	}
	cooperative.mustSend(
		&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{Reason: "drained"}}})
	cooperative.awaitClose(linkv1.Close_CODE_DRAINED)
	stop()
	<-done
	_ = unresponsive.awaitEnd()
}

func testCloseCodeMetrics(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	want := func(code string) {
		t.Helper()
		w.waitFor("a session is "+code, func() bool {
			return w.counterValue(t, "fairlead_bridge_sessions_ended_total", code) == 1
		})
	}
	broken := w.connect("broken", "b")
	broken.awaitAttached("b")
	broken.disconnect()
	want("lost")
	m := newSimulatedAgent(w, "a", allKinds()...)
	m.put(newWorkload("web", 1)...) // An empty cache would be in sync before the agent has connected.
	m.waitForSync("at the start")
	w.service.Drain(t.Context(), "the bridge stops")
	want("drained")
	if n := w.counterValue(t, "fairlead_bridge_sessions_ended_total", "retry"); n != 0 {
		t.Errorf("%v sessions count as broken", n)
	}
}

func testStoresFactsInOrder(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	a := w.connect("i", "a")
	a.awaitAttached("a")
	sendFacts := func(namespace string) {
		a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "a",
			Namespaces: []string{namespace}}}})
	}
	stored := func(namespace string) func() bool {
		return func() bool { return d.CountRows(t, "fairlead_account", "facts LIKE ?", "%\""+namespace+"\"%") == 1 }
	}
	const last = 200
	for i := range last + 1 {
		sendFacts(fmt.Sprint("n", i))
	}
	w.waitFor("the last facts are stored", stored(fmt.Sprint("n", last)))
	w.waitFor("they are what is known", func() bool {
		entry, _ := w.registry.Get("a")
		return slices.Equal(entry.Facts.GetNamespaces(), []string{fmt.Sprint("n", last)})
	})
	d.Exec(t, "RENAME TABLE fairlead_account TO away")
	sendFacts("lost")
	sendFacts("kept")
	w.waitFor("it is said that they could not be stored", func() bool {
		return w.log.Contains("failed to store cluster information")
	})
	d.Exec(t, "RENAME TABLE away TO fairlead_account")
	w.waitFor("they are stored", stored("kept"))
}

func testAgentThatDoesNotRead(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	_, scopedToken, err := w.tokens.Create(t.Context(), []string{"nothing"}, 0, "narrow")
	if err != nil {
		t.Fatal(err)
	}
	list, err := w.tokens.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	a := w.open("Bearer " + scopedToken)
	// The rejections exceed the stream's buffer while the agent is not reading.
	names := make([]string, 4000)
	for i := range names {
		names[i] = fmt.Sprint("account-", i)
	}
	a.mustSend(helloFrame("deaf", nil, names...))
	w.waitFor("the agent was refused all its accounts", func() bool {
		return w.counterValue(t, "fairlead_bridge_agents_refused_total", "account") == float64(len(names))
	})
	for _, token := range list {
		if token.Description == "narrow" {
			if err := w.tokens.Revoke(t.Context(), token.ID); err != nil {
				t.Fatal(err)
			}
		}
	}
	w.waitFor("its session is over", func() bool { return len(w.service.Sessions()) == 0 })
}

func testStalledDatabase(t *testing.T, d *storetest.DB, pid int) {
	if pid == 0 {
		t.Skip("the database server is not the test's to stop")
	}
	w := newFixture(t, d, "b", cache.Options{MaxQueueBytes: 1000})
	a := w.connect("i", "a", "b")
	epoch := a.awaitAttached("a").GetEpoch()
	a.awaitAttached("b")
	inv := a.openInventory()
	w.waitFor("both accounts are routed", func() bool {
		entry, _ := w.registry.Get("b")
		return len(entry.LocalSessionIDs) == 1
	})
	if err := testdb.Signal(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	resume := func() {
		if err := testdb.Signal(pid, syscall.SIGCONT); err != nil {
			t.Error(err)
		}
	}
	defer resume()
	// The first batch fills the cache queue, the second blocks, and the rest wait behind it.
	for seq := range uint64(4) {
		inv.mustSend(podBatch("a", epoch, seq+1, fmt.Sprint("p", seq), 2000))
	}
	w.waitFor("the cache is full", func() bool { return w.cache.OldestWriteAge() > 0 })
	a.mustSend(&linkv1.SessionUp{
		Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Accounts: []*linkv1.Account{{Name: "a"}}}}})
	w.waitFor("the account that left is no longer routed", func() bool {
		entry, _ := w.registry.Get("b")
		return len(entry.LocalSessionIDs) == 0
	})
	a.mustSend(helloFrame("i", nil, "a"))
	a.awaitClose(linkv1.Close_CODE_PROTOCOL)
	w.waitFor("the session is over", func() bool { return len(w.service.Sessions()) == 0 })
}

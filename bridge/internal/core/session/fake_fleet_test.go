//go:build !race

package session

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// maxFakeAgents is the number of agents among which a fake fleet divides its accounts.
const maxFakeAgents = 20

// fakeFleet is one bridge with idle, synced agents. The service and both state machines are real. The database, the
// streams and the clusters are fakes, so the fleet needs a synctest bubble.
type fakeFleet struct {
	t        *testing.T
	accounts []string
	database *fakeDatabase
}

// startFakeFleet starts a fleet with the default settings, except for the interval of the most frequent check. It
// returns after the checks that follow a first sync.
func startFakeFleet(t *testing.T, size int, tickInterval time.Duration) *fakeFleet {
	f := &fakeFleet{t: t}
	for i := range size {
		f.accounts = append(f.accounts, fmt.Sprintf("cluster-%04d", i))
	}
	f.database = newFakeDatabase(f.accounts)

	log := slog.New(slog.DiscardHandler)
	service := New(Config{
		BridgeName:        "bridge",
		Accounts:          accounts.New(accounts.Options{}),
		Directory:         directory.New(directory.Options{Log: log}),
		Cache:             f.database,
		Fences:            f.database,
		DatabaseMarks:     f.database,
		FleetSize:         func() int { return size },
		CacheTickInterval: tickInterval,
		HeartbeatInterval: 7 * 24 * time.Hour,
		MaxSessionAge:     -1,
		Log:               log,
	})
	service.ticker.tokenRevision = func() uint64 { return 0 }

	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		wg.Wait()
	})
	wg.Go(func() { service.repairer.Run(ctx) })
	f.wait(time.Millisecond) // Loops that wake at the same simulated instant would run in a random order.
	wg.Go(func() { service.CacheChecks.Run(ctx) })
	for first := range min(size, maxFakeAgents) {
		var served []string
		for i := first; i < size; i += maxFakeAgents {
			served = append(served, f.accounts[i])
		}
		agent := f.connect(ctx, service, first, served)
		wg.Go(func() { agent.run(ctx, tickInterval) })
	}

	f.wait(10 * time.Minute)
	synced := len(checkedSessions{service}.CachedAccounts())
	if synced != size {
		t.Fatalf("%d of %d accounts are attached", synced, size)
	}
	return f
}

func (f *fakeFleet) wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// fakeSessionStream only has a context, because fakeFleetAgent moves the frames.
type fakeSessionStream struct {
	agentv1.AgentService_SessionServer

	context func() context.Context
}

func (s fakeSessionStream) Context() context.Context { return s.context() }

// fakeFleetAgent connects an agent's state machine to a session.
type fakeFleetAgent struct {
	session *session
	machine *link.Agent
	// changed is notified when the session has a frame or an action.
	changed chan struct{}
}

func (f *fakeFleet) connect(ctx context.Context, service *Service, number int, names []string) *fakeFleetAgent {
	name := fmt.Sprint("agent-", number)
	machine, err := link.NewAgent(link.AgentConfig{Agent: &linkv1.Agent{Instance: name, Name: name},
		Format: cats.Format, Rand: rand.New(rand.NewPCG(1, uint64(number)))})
	must.NoError(f.t, err)
	var served []link.Served
	for _, account := range names {
		served = append(served, link.Served{Account: &linkv1.Account{Name: account}, Records: fakeRecords(account)})
	}
	machine.SetAccounts(time.Now(), served, nil)
	for _, account := range names {
		machine.Watches(account, fakeTypes())
		for _, t := range fakeTypes() {
			machine.Live(time.Now(), account, t)
		}
	}
	machine.Connected(time.Now())

	stream := fakeSessionStream{context: func() context.Context { return ctx }}
	sess, err := newSession(service, stream, identity.Identity{Name: name})
	must.NoError(f.t, err)
	a := &fakeFleetAgent{session: sess, machine: machine, changed: make(chan struct{}, 1)}
	worker := &wake.Worker{ProcessPending: func() { wake.Notify(a.changed) }}
	sess.sessionWriter = worker
	sess.actionWorker = worker
	sess.notifierWorker = worker
	sess.inventoryWriter.Store(worker)
	sess.isAdmitted = true
	sess.hasPassedFirstSyncGate = true
	must.NoError(f.t, service.addSession(sess))
	return a
}

func (a *fakeFleetAgent) run(ctx context.Context, tickInterval time.Duration) {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	a.session.service.ticker.add(a.session)
	defer a.session.service.ticker.remove(a.session)
	for {
		for a.exchange() {
			a.session.actionRunner.wg.Wait()
		}
		select {
		case <-ctx.Done():
			return
		case <-a.changed:
		case now := <-ticker.C:
			a.machine.Tick(now)
		}
	}
}

// exchange delivers the waiting frames and starts the waiting actions. It reports whether there were any.
func (a *fakeFleetAgent) exchange() bool {
	sess := a.session
	now := time.Now()
	sess.takeEvents()
	count := forEach(a.machine.NextAction, func(link.Action) {})
	count += forEach(a.machine.NextSession, sess.handleSessionFrame)
	count += forEach(sess.nextSessionFrame, func(f *linkv1.SessionDown) { a.machine.ReceivedSession(now, f) })
	count += forEach(a.machine.NextInventory, sess.handleInventoryFrame)
	count += forEach(sess.nextInventoryFrame, func(f *linkv1.InventoryDown) { a.machine.ReceivedInventory(now, f) })
	count += forEach(sess.nextAction, a.startAction)
	return count > 0
}

// startAction accepts every declaration, because the registry has no database.
func (a *fakeFleetAgent) startAction(action link.Action) {
	sess := a.session
	declare, isDeclare := action.(link.Declare)
	if !isDeclare {
		sess.actionRunner.startAction(action)
		return
	}

	var verdicts []*linkv1.AccountVerdict
	for _, account := range declare.Accounts {
		verdicts = append(verdicts, &linkv1.AccountVerdict{Account: account.GetName(), Accepted: true})
	}
	sess.recordDeclaredAccounts(declare.Accounts)
	sess.updateStateMachine(func(now time.Time) { sess.stateMachine.DeclareDone(now, verdicts, nil) })
}

// forEach handles the results of next until one is nil, and returns their number.
func forEach[T comparable](next func() T, handle func(T)) (count int) {
	var none T
	for item := next(); item != none; item = next() {
		handle(item)
		count++
	}
	return count
}

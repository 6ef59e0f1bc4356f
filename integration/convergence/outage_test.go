package convergence

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/backup"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// An outage of the bridge or the database affects every running sequence, so a batch of sequences shares each outage.
// Each sequence prepares its own situation, and the outage starts when all of them are waiting for it.

// outage is an event that all sequences of a batch request in the same order.
type outage int

const (
	// noOutage only waits for the other sequences, so that no rollout is held while they run their random steps.
	noOutage outage = iota
	bridgeKill
	databaseBackup
	databaseRestore
)

type outageRequest struct {
	outage outage
	done   chan struct{}
}

// outageSequence is a sequence of a batch.
type outageSequence struct {
	*sequence

	requests chan<- outageRequest
}

// runWithOutages runs one sequence in each lane. The bridge has the previous release until it is first killed.
func runWithOutages(t *testing.T, lanes []*lane, seeds []uint64) {
	env := lanes[0].env
	replaceBridge(t, env, env.previous)
	ctx, cancel := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	defer workers.Wait()
	defer cancel()
	requests := make([]chan outageRequest, len(seeds))
	for i, n := range seeds {
		requests[i] = make(chan outageRequest, 1)
		workers.Go(func() {
			defer close(requests[i])
			t.Run(fmt.Sprint(resourcePrefix, n), func(t *testing.T) {
				outageSequence{newSequence(ctx, t, lanes[i], n), requests[i]}.run(n / outageSeedDivisor)
			})
		})
	}
	var restore func()
	for waiting := receiveFromAll(requests); len(waiting) > 0; waiting = receiveFromAll(requests) {
		switch waiting[0].outage {
		case bridgeKill:
			replaceBridge(t, env, env.current)
		case databaseBackup:
			restore = backup.Take(t, env.MySQL.DSN)
		case databaseRestore:
			// The lost steps may have changed nothing, and only a lost decision makes this a restore.
			_, err := env.admin.CreateToken(ctx,
				connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{"unused"}}))
			must.NoError(t, err)
			startedAt := time.Now()
			restore()
			awaitRestoreDetection(t, env, startedAt)
		}
		for _, request := range waiting {
			close(request.done)
		}
	}
}

// receiveFromAll returns the next request of each sequence that has not ended.
func receiveFromAll(channels []chan outageRequest) (requests []outageRequest) {
	for _, channel := range channels {
		if request, isOpen := <-channel; isOpen {
			requests = append(requests, request)
		}
	}
	return requests
}

func replaceBridge(t *testing.T, env *environment, programs map[string]string) {
	must.NoError(t, env.Stop(t.Context(), "bridge", 0, true))
	must.NoError(t, env.StartProgram(t.Context(), "bridge", 0, programs[testenv.BridgeProgram]))
}

// awaitRestoreDetection replaces the pause that the manual prescribes after a restore.
func awaitRestoreDetection(t *testing.T, env *environment, since time.Time) {
	if os.Getenv(programsVariable) != "" { // Another build may not detect restores.
		time.Sleep(30 * time.Second)
		return
	}
	must.NoError(t, testenv.Wait(must.Context(t, waitTimeout), func(ctx context.Context) error {
		response, err := env.admin.ListAudit(ctx,
			connect.NewRequest(&adminv1.ListAuditRequest{ActionPrefix: "database.restored", Limit: 1}))
		if err != nil {
			return err
		}
		if entries := response.Msg.GetEntries(); len(entries) == 0 || entries[0].GetAt().AsTime().Before(since) {
			return errors.New("the bridge has not detected the restore")
		}
		return nil
	}))
}

// run runs the nth sequence with outages. Consecutive sequences prepare different situations.
func (o outageSequence) run(n uint64) {
	o.random.isPaused = false
	o.logStep("use the previous release of the bridge")
	o.start(false)
	o.runSteps(pick(o.random, otherRouteStep, routineStep, editStep))
	kills := []step{o.killBetweenWaves, o.killInWrite, o.killInRollback, o.killWhileRollbackWaits, o.killWhileIdle}
	o.runSteps(cycle(kills, n))
	o.runRandomSteps()
	o.runSteps(cycle(kills, n+n/uint64(len(kills))+1))
	o.runSteps(cycle([]step{o.restoreWithdrawnRelease, o.restoreWaitingRollback}, n), editStep, syncStep)
}

func (o outageSequence) awaitOutage(kind outage) {
	request := outageRequest{outage: kind, done: make(chan struct{})}
	o.requests <- request
	select {
	case <-request.done:
	case <-o.ctx.Done():
		o.t.Fatalf("waiting for the other sequences: %v", o.ctx.Err())
	}
}

func (o outageSequence) killBridge(moment string) {
	o.logStep("  %s, kill the bridge and start the current release", moment)
	o.awaitOutage(bridgeKill)
	o.admin.awaitAgents()
}

func (o outageSequence) killWhileIdle(s *sequence) {
	o.awaitOutage(noOutage)
	o.killBridge("afterward")
	s.requireState(idleClusterIsUnchanged, s.refresh(), canary, follower)
}

func (o outageSequence) killBetweenWaves(s *sequence) {
	s.addAllMembers()
	o.awaitOutage(noOutage)
	r := newRollout(s, s.random.release())
	r.runCanary()
	o.killBridge("after the first wave")
	r.complete(rolloutSurvivesKill)
}

func (o outageSequence) killInWrite(s *sequence) {
	o.awaitOutage(noOutage)
	n := pick(s.random, s.members...)
	r, h := newRollout(s, s.random.uniqueRelease()), s.lane.proxies[n].holdNextWrite()
	wait := r.stage.startUntil(h)
	o.killBridge("during the first write in " + s.lane.accounts[n])
	h.release()
	wait()
	r.complete(rolloutSurvivesKill)
}

func (o outageSequence) killInRollback(s *sequence) {
	deployEverywhereStep(s)
	r := deploy(s, s.random.uniqueRelease())
	o.awaitOutage(noOutage)
	s.logStep("roll back step %d", r.step)
	s.releases.requestRollback(r)
	h := s.lane.proxies[pick(s.random, s.members...)].holdNextWrite()
	callAdmin(s.scope, s.env.admin.RollBackRollout,
		&adminv1.RollBackRolloutRequest{Group: s.name, Id: r.id, NoWait: true})
	must.Receive(s.t, waitTimeout, "a write of the rollback", h.reached)
	o.killBridge("during a write")
	h.release()
	checkResumedRollback(s, r)
}

func (o outageSequence) killWhileRollbackWaits(s *sequence) {
	deployEverywhereStep(s)
	r, unfreeze := rollBackDuringFreeze(s, s.random.uniqueRelease())
	o.killWhileIdle(s)
	unfreeze()
	checkResumedRollback(s, r)
}

// loseSteps runs steps between a backup and its restore.
func (o outageSequence) loseSteps(run func()) {
	o.logStep("back up the database")
	o.awaitOutage(databaseBackup)
	run()
	o.checkReleases()
	o.logStep("restore the database")
	o.awaitOutage(databaseRestore)
	o.admin.awaitAgents()
}

// restoreWithdrawnRelease restores a backup in which the follower has missed a release that was withdrawn since.
func (o outageSequence) restoreWithdrawnRelease(s *sequence) {
	deployEverywhereStep(s)
	excludeFollower(s)
	deploy(s, s.random.uniqueRelease())
	o.loseSteps(pick(s.random,
		func() { rollbackStep(s) },
		func() { deploy(s, s.random.uniqueRelease()) },
		func() { deleteThroughGroup(s, s.random.deletion(pick(s.random, s.random.kinds...))) },
	))
	before := s.live
	returnFollower(s)
	if finishAutomaticSync(s) == nil {
		s.report(behindIsReported, "the follower is not listed as behind")
	}
	s.requireState(restoreChangesNothing, before, canary, follower)
	deployEverywhereStep(s)
}

// restoreWaitingRollback restores a backup with the waiting rollback of a release that was deployed again since.
func (o outageSequence) restoreWaitingRollback(s *sequence) {
	deployEverywhereStep(s)
	r, unfreeze := rollBackDuringFreeze(s, s.random.uniqueRelease())
	o.loseSteps(func() {
		unfreeze()
		checkResumedRollback(s, r)
		deploy(s, r.change)
	})
	unfreeze()
	s.admin.awaitRollback(r.id)
	s.requireState(restoreChangesNothing, s.refresh(), canary, follower)
	deployEverywhereStep(s)
}

package group

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// rollbackSimulation runs random events on two bridges while the rollback of version 2 waits. The invariants are:
//   - Each member is restored at most once, as the user who requested the rollback, and never after an abort.
//   - The rollback never fails or overwrites a newer change.
//   - Once the faults end, no member has version 2 unless the rollback was aborted, and the gauge is 0.
type rollbackSimulation struct {
	*fixture

	t       *testing.T
	random  *rand.Rand
	crashes [2]func()
	// want has the final image of each member. The fixture's mutex guards restores and isAborted.
	want      map[string]string
	restores  map[string]int
	isAborted bool
}

func TestWaitingRollback_KeepsInvariantsInSimulation(t *testing.T) {
	for n := range uint64(50) {
		runWithAutoRollback(t, fmt.Sprint(n), func(t *testing.T, w *fixture) {
			s := &rollbackSimulation{fixture: w, t: t, random: rand.New(rand.NewPCG(seed.Get(t), n)),
				want: map[string]string{"shop-00": "1", "shop-01": "1", "shop-02": "1"}, restores: map[string]int{}}
			s.run()
		})
	}
}

func (s *rollbackSimulation) run() {
	s.mustRollOut(s.t, deployStage(applyWeb("2")))
	s.intercept = s.checkOperation
	s.startOutage("shop-00")
	s.startOutage("shop-01")
	expectText(s.t, s.rollBack(s.t, revert.RollbackOptions{}), "2 waiting")
	s.startBridge(0)
	s.startBridge(1)
	for step := range 12 {
		s.runEvent(fmt.Sprint("newer-", step))
		time.Sleep(time.Duration(s.random.IntN(8000)) * time.Millisecond)
	}
	s.endFaults()
	time.Sleep(3 * time.Minute)
	s.crashes[0]()
	s.crashes[1]()
	s.expectIncomplete(s.t, 0, 0)
	for name, want := range s.want {
		if got := imageField(s.clusters[name].objects[webKey]); got != want && (!s.isAborted || want != "1") {
			s.t.Errorf("%s has version %s, want %s", name, got, want)
		}
	}
}

func (s *rollbackSimulation) runEvent(image string) {
	name, event := fmt.Sprintf("shop-%02d", s.random.IntN(3)), s.random.IntN(24)
	s.t.Logf("%s: event %d, %s", time.Now().Format(time.TimeOnly), event, name)
	switch {
	case event < 9:
		s.setOutage(name, noOutage)
	case event < 14:
		s.startOutage(name)
	case event < 18:
		s.crashes[event%2]()
		s.startBridge(event % 2)
	case event < 20:
		s.failQueries(15*time.Second, []fault{rejectQuery, ambiguousCommit}[event%2])
	case event == 20:
		s.kubectl(name, applyWeb(image))
		s.want[name] = image
	case event == 21:
		if _, err := s.groups().Supervisor.Abort(s.t.Context(), "shops", "", "ada"); err == nil {
			time.Sleep(2 * time.Second) // A running rollback finds the abort with its next heartbeat.
			s.withLock(func() { s.isAborted = true })
		}
	default:
		s.endFaults()
		time.Sleep(time.Duration(s.random.IntN(6000)) * time.Millisecond)
		s.mustRollOut(s.t, deployStage(applyWeb(image)))
		s.want = map[string]string{"shop-00": image, "shop-01": image, "shop-02": image}
	}
}

func (s *rollbackSimulation) startOutage(name string) {
	s.setOutage(name, outages[s.random.IntN(len(outages))])
}

func (s *rollbackSimulation) endFaults() {
	s.failQueries(0, noFault)
	for name := range s.want {
		s.setOutage(name, noOutage)
	}
}

func (s *rollbackSimulation) startBridge(n int) {
	bridge, ctx := s.newCrashableBridge(s.t)
	var running sync.WaitGroup
	running.Go(func() { must.NoError(s.t, bridge.groups().Reverter.Run(ctx)) })
	s.crashes[n] = func() {
		s.withLock(bridge.crash)
		running.Wait()
	}
	s.t.Cleanup(s.crashes[n])
}

// checkOperation checks the rollback's writes, and delays other operations, so that events happen during a rollback.
func (s *rollbackSimulation) checkOperation(name string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
	if op.GetPatch() == nil {
		time.Sleep(700 * time.Millisecond)
		return nil, "", nil
	}
	s.withLock(func() {
		if s.clusters[name].outage == noOutage {
			s.restores[name]++
		}
		image := imageField(s.clusters[name].objects[webKey])
		if user := op.GetCaller().GetUser(); user != "bob" || s.isAborted || s.restores[name] > 1 || image != "2" {
			s.t.Errorf("%s: restore %d of version %s as %q; aborted: %t",
				name, s.restores[name], image, user, s.isAborted)
		}
	})
	return nil, "", nil
}

package group

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// slowRunner delays every operation, and records the most operations that one account had at the same time.
type slowRunner struct {
	call.Runner

	mu         sync.Mutex
	running    map[string]int
	maxRunning int
}

func (r *slowRunner) add(account string, delta int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running[account] += delta
	r.maxRunning = max(r.maxRunning, r.running[account])
}

func (r *slowRunner) Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	r.add(account, 1)
	defer r.add(account, -1)
	time.Sleep(200 * time.Millisecond)
	return r.Runner.Run(ctx, account, op, opts, output)
}

// startOn runs a stage on a bridge in the background. The channel receives its error message.
func startOn(t *testing.T, g *Groups, s *stage) <-chan string {
	ended := make(chan string, 1)
	go func() {
		result, err := s.call(t.Context(), g)
		if err != nil {
			t.Error(err)
		}
		ended <- result.GetError()
	}()
	return ended
}

// occupy uses all the capacity that groups have for ordinary operations on a member.
func occupy(t *testing.T, g *Groups, account string) (release func()) {
	var releases []func()
	for range member.DefaultAccountOperations / member.OperationShare {
		_, release, err := g.pool.Client("shops").Admit(t.Context(), account)
		if err != nil {
			t.Fatal(err)
		}
		releases = append(releases, release)
	}
	return func() {
		for _, release := range releases {
			release()
		}
	}
}

func TestRollout_ConcurrentRolloutsUseHalfOfAnAccount(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		const maxOperations, rollouts = 8, 12
		g := w.groups()
		runner := &slowRunner{Runner: g.pool.Runner, running: map[string]int{}}
		g.pool.Runner, g.pool.MaxOperations = runner, func(string) uint32 { return maxOperations }
		// Start rollouts that watch their canary until they time out. They must not hold up the later ones.
		var stuck, healthy []<-chan string
		for i := range rollouts {
			stuck = append(stuck,
				startOn(t, g, deployStage(applyCommand(workload("Deployment", fmt.Sprint("a", i), crashingImage)))))
		}
		time.Sleep(10 * time.Second)
		for i := range rollouts {
			healthy = append(healthy,
				startOn(t, g, deployStage(applyCommand(workload("Deployment", fmt.Sprint("b", i), "1")))))
		}
		for _, ended := range healthy {
			expectText(t, <-ended, "")
		}
		for _, ended := range stuck {
			if len(ended) > 0 {
				t.Error("the healthy rollouts ended only after a stuck rollout")
			}
		}
		for _, ended := range stuck {
			expectText(t, <-ended, "not healthy after 1m0s (readinessTimeout): deployment a")
		}
		if runner.maxRunning != maxOperations/2 {
			t.Errorf("an account had %d operations at once, want %d", runner.maxRunning, maxOperations/2)
		}
	})
}

// startBlockedRollout returns a rollout whose second wave is waiting for capacity.
func startBlockedRollout(t *testing.T, w *fixture, g *Groups) (ended <-chan string, release func()) {
	w.setBehavior("shop-00", crashingImage)
	ended = startOn(t, g, deployStage(applyWeb("1")))
	time.Sleep(time.Second)
	release = occupy(t, g, "shop-01")
	w.setBehavior("shop-00", "")
	time.Sleep(2 * time.Minute)
	w.expect(t, webKey, "1 - -", imageField)
	return ended, release
}

func TestRollout_WaitsForCapacity(t *testing.T) {
	runWithFixture(t, "continues", func(t *testing.T, w *fixture) {
		ended, release := startBlockedRollout(t, w, w.groups())
		release()
		expectText(t, <-ended, "")
		w.expect(t, webKey, "1 1 1", imageField)
	})
	runWithFixture(t, "stops without capacity", func(t *testing.T, w *fixture) {
		ended, release := startBlockedRollout(t, w, w.groups())
		defer release()
		w.freeze("shops")
		expectText(t, <-ended, "the group is frozen")
		w.expect(t, webKey, "1 - -", imageField)
	})
	runWithFixture(t, "verifies earlier waves again", func(t *testing.T, w *fixture) {
		ended, release := startBlockedRollout(t, w, w.groups())
		w.crash("shop-00")
		time.Sleep(20 * time.Second)
		release()
		expectText(t, <-ended, "not healthy")
		w.expect(t, webKey, "1 - -", imageField)
	})
}

func TestAdmit_RollbacksAndSingleAccountsDoNotWaitForGroups(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		g, start := w.groups(), time.Now()
		defer occupy(t, g, "shop-00")()
		get := member.NewGet(kube.Ref{Kind: "deployment", Name: "web"})
		if _, a := g.pool.RollbackClient("shops").GetObject(t.Context(), "shop-00", get); !a.OK() {
			t.Error(a.ErrorMessage(nil))
		}
		_, err := dispatcherOf(g).Run(t.Context(), "shop-00", applyOp, call.Options{IsMutation: true}, io.Discard)
		if err != nil {
			t.Error(err)
		}
		if synctest.Wait(); time.Since(start) > 0 {
			t.Errorf("waited for %s", time.Since(start))
		}
		_, a := g.pool.Client("shops").GetObject(t.Context(), "shop-00", get)
		expectText(t, a.ErrorMessage(nil), "busy with other groups")
	})
}

// hangingBreakerStore is a fake store whose failure count always times out.
type hangingBreakerStore struct{ registry.CircuitBreakerStore }

func (hangingBreakerStore) CountFailingAccounts(ctx context.Context, _ time.Duration) (changed, failing int, _ error) {
	<-ctx.Done()
	return 0, 0, ctx.Err()
}

func TestRollout_SlowCircuitBreakerDelaysNoOtherRollout(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		g, start := w.groups(), time.Now()
		g.Guard.Breaker = registry.NewCircuitBreaker(hangingBreakerStore{}, func() int { return 20 },
			prometheus.NewRegistry(), slog.New(slog.DiscardHandler))
		go g.Guard.StopReason(t.Context(), "shops", nil, true)
		synctest.Wait()
		var rollouts []<-chan string
		for i := range 2 * journal.MaxConcurrentSaves {
			rollouts = append(rollouts, startOn(t, g, deployStage(applyCommand(configMap(fmt.Sprint("a", i), "1")))))
		}
		for _, ended := range rollouts {
			expectText(t, <-ended, "")
		}
		if elapsed := time.Since(start); elapsed >= registry.BreakerPollInterval/2 {
			t.Errorf("the rollouts took %s, so they waited for the query", elapsed)
		}
	})
}

func TestAdmit_BlockedChangesLeaveRoomForReads(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		g := w.groups()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var applies sync.WaitGroup
		defer applies.Wait()
		for range member.DefaultAccountOperations {
			applies.Go(func() {
				if _, release, err := g.pool.Client("shops").AdmitApply(ctx, "shop-00"); err == nil {
					time.Sleep(2 * member.OperationQueueTimeout)
					release()
				}
			})
		}
		synctest.Wait()
		_, result := g.pool.Client("shops").GetObject(t.Context(), "shop-00",
			member.NewGet(kube.Ref{Kind: "deployment", Name: "web"}))
		expectText(t, result.ErrorMessage(nil), "")
	})
}

func TestSync_DoesNotSkipDryRunsWhenBusy(t *testing.T) {
	for busyFor, want := range map[time.Duration]string{
		2 * member.ReadTimeout: "changed in the cluster", 2 * member.OperationQueueTimeout: "busy with other groups",
	} {
		runWithFixture(t, busyFor.String(), func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			w.mustRollOut(t, deployStage(applyWeb("2")))
			g, once := w.groups(), map[string]*sync.Once{"shop-00": {}, "shop-01": {}}
			for account := range once {
				w.kubectl(account, undoWeb())
			}
			// The members that were undone have no capacity after the first read.
			w.intercept = func(account string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if once[account] != nil {
					once[account].Do(func() {
						go func() { time.AfterFunc(busyFor, occupy(t, g, account)) }()
						time.Sleep(time.Second)
					})
				}
				return nil, "", nil
			}
			result, err := g.Syncer.Sync(t.Context(), allVisible, syncer.Request{Group: "shops"})
			expectText(t, fmt.Sprint(result, err), want)
			w.expect(t, webKey, "1 1 2", imageField)
			time.Sleep(busyFor)
		})
	}
}

package deploy

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/verify"
)

const (
	// verificationReadinessTimeout applies if the group has no health checks. A Job that ran before the workloads are
	// healthy would verify the previous release.
	verificationReadinessTimeout = 10 * time.Minute
	// maxRollbackDelay is how long a rollback waits for the deletion of the Jobs. It would keep a ConfigMap that a Job
	// still uses, but a disconnected member must not delay the others.
	maxRollbackDelay = 2 * time.Second
)

// verifier runs the Verify actions of a rollout, and deletes their Jobs. Only the goroutine of the coordinator calls
// its methods.
type verifier struct {
	*rolloutRequest
	client member.Client
	log    *slog.Logger

	// actionEnded has a channel for each member, which is closed when the member's latest action has ended.
	actionEnded map[string]chan struct{}
	isCleanedUp map[string]bool
	goroutines  sync.WaitGroup
}

func newVerifier(r *rolloutRequest, client member.Client, log *slog.Logger) *verifier {
	return &verifier{rolloutRequest: r, client: client, log: log,
		actionEnded: map[string]chan struct{}{}, isCleanedUp: map[string]bool{}}
}

// start runs an action in the background, and reports to the driver's machine.
func (v *verifier) start(d *actionDriver, a rollout.Verify) {
	runner := verify.Runner{
		Client: v.client, Action: a, Plan: v.Plans[a.Member].Plan, Policy: d.HealthPolicy,
		Admit: func() rollout.Result {
			if !d.mayChange() {
				return rollout.Result{Code: rollout.Deferred}
			}
			return d.admitMember(d.workCtx, a.Member)
		},
		OnProgress: func(createdJobCount int, problem rollout.Problem) {
			d.sendEvent(func() { d.machine.RecordVerifyProgress(a.Member, createdJobCount, problem) })
		},
	}
	ended := make(chan struct{})
	v.actionEnded[a.Member] = ended
	v.goroutines.Go(func() {
		defer close(ended)
		r := runner.Run(d.workCtx)
		d.sendEvent(func() { d.machine.RecordVerifyResult(a.Member, r) })
	})
}

// resume repeats the deletions that a previous owner may not have finished. An owner that requests new plans has
// finished them.
func (v *verifier) resume(ctx context.Context, saved rollout.State) {
	for _, m := range saved.Members {
		v.isCleanedUp[m.Name] = v.plannedWave != 0 && m.HasEndedVerification()
	}
	v.cleanUp(ctx, saved)
}

// cleanUp starts to delete the Jobs that a state in the journal no longer needs.
func (v *verifier) cleanUp(ctx context.Context, saved rollout.State) {
	for _, m := range saved.Members {
		if !m.HasEndedVerification() || v.isCleanedUp[m.Name] || v.Plans[m.Name].PlanningFailed() {
			continue
		}
		v.isCleanedUp[m.Name] = true
		ended := v.actionEnded[m.Name]
		v.goroutines.Go(func() {
			if ended != nil {
				<-ended
			}
			if err := verify.DeleteJobs(context.WithoutCancel(ctx), v.client, m.Name,
				v.Plans[m.Name].Verifications); err != nil {
				v.log.Warn("cannot delete a verification Job; Kubernetes deletes it an hour after it ends",
					"group", v.Spec.Name, "rollout", v.id, "account", m.Name, "error", err.Error())
			}
		})
	}
}

// awaitCleanup waits for the actions and the deletions for up to maxRollbackDelay. The caller must call the returned
// function, which waits for the rest.
func (v *verifier) awaitCleanup() (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		v.goroutines.Wait()
	}()
	select {
	case <-done:
	case <-time.After(maxRollbackDelay):
	}
	return func() { <-done }
}

package healthcheck

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// These are the objects of a fakeAgent, without metadata.
const (
	unreadyReplicaSet = `"apiVersion":"apps/v1","kind":"ReplicaSet","status":{"observedGeneration":1}`
	readyReplicaSet   = `"apiVersion":"apps/v1","kind":"ReplicaSet","status":{"observedGeneration":1,` +
		`"readyReplicas":1,"availableReplicas":1,"fullyLabeledReplicas":1}`
	runningJob = `"apiVersion":"batch/v1","kind":"Job","status":{"active":1}`
	failedJob  = `"apiVersion":"batch/v1","kind":"Job","status":{"conditions":[{"type":"Failed","status":"True"}]}`
	deleted    = ""
)

// fakeAgent serves one object in every account. Change its fields with update while a read is running.
type fakeAgent struct {
	checker *Checker
	policy  readiness.Policy
	// maxOperations is the account's limit of concurrent operations.
	maxOperations uint32

	mu sync.Mutex
	// object and metadata are JSON fields.
	object, metadata string
	version          int
	changed          chan struct{}
	// crashingSince is when the object's pod started to crash. It is zero if the pod does not crash.
	crashingSince time.Time
	// changedAt is when the stage changed a Deployment that had exceeded its progress deadline.
	changedAt time.Time
	// stableAt is when the pod has stayed up long enough. If it is zero, the agent does not read ready pods.
	stableAt time.Time
	// isOld makes the agent ignore the fields of Get that release 0.2.0 does not have.
	isOld bool
	// err and failure make every read fail.
	err     error
	failure *linkv1.Failure

	reads, recordedReads, watches, maxWatches int
}

// withAgent runs a subtest with a fake clock.
func withAgent(t *testing.T, name, object string, test func(t *testing.T, a *fakeAgent)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			a := &fakeAgent{object: object, changed: make(chan struct{})}
			a.checker = New(Options{Runner: a, Metrics: prometheus.NewRegistry(),
				Policy:        func(string) readiness.Policy { return a.policy },
				MaxOperations: func(string) uint32 { return a.maxOperations }})
			test(t, a)
		})
	})
}

// update calls change and gives the object a new version.
func (a *fakeAgent) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
	a.version++
	close(a.changed)
	a.changed = make(chan struct{})
}

func (a *fakeAgent) updateAfter(delay time.Duration, change func()) {
	time.AfterFunc(delay, func() { a.update(change) })
}

func (a *fakeAgent) Run(ctx context.Context, _ string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.reads++; !opts.IsRepeatedRead {
		a.recordedReads++
	}
	get := op.GetGet()
	if changed := a.changed; !a.isOld && get.GetWaitAfterVersion() == fmt.Sprint(a.version) {
		a.watches++
		a.maxWatches = max(a.maxWatches, a.watches)
		a.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		case <-time.After(time.Duration(get.GetWaitMs()) * time.Millisecond):
		}
		a.mu.Lock()
		a.watches--
	}
	outcome := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
	switch {
	case a.err != nil:
		return nil, a.err
	case ctx.Err() != nil:
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED}, nil
	case a.failure != nil:
		outcome.Failures = []*linkv1.Failure{a.failure}
		return outcome, nil
	case a.object == deleted:
		outcome.Failures = []*linkv1.Failure{{Reason: "NotFound"}}
		return outcome, nil
	}
	if age := time.Since(a.crashingSince); get.GetDiagnose() && !a.isOld && !a.crashingSince.IsZero() && age >= 0 {
		cause := &linkv1.Cause{Pod: "web-1", Container: "app", Message: "crash loop", AgeMs: uint64(age.Milliseconds())}
		if get.GetLogLines() > 0 {
			cause.LogLines = []string{"panic: no database"}
		}
		outcome.Causes = []*linkv1.Cause{cause}
	}
	if strings.Contains(a.object, "ProgressDeadlineExceeded") {
		outcome.Causes = []*linkv1.Cause{{Type: linkv1.Cause_TYPE_NO_PROGRESS, Transient: true,
			AgeMs: uint64(time.Since(a.changedAt).Milliseconds())}}
	}
	if !a.stableAt.IsZero() {
		outcome.RestartCount = new(uint64(0))
	}
	if remaining := time.Until(a.stableAt); remaining > 0 {
		outcome.Causes = []*linkv1.Cause{{Transient: true, ResolvesInMs: uint64(remaining.Milliseconds())}}
	}
	_, err := fmt.Fprintf(output, `{%s,"metadata":{%s"generation":1,"resourceVersion":"%d"}}`, a.object, a.metadata,
		a.version)
	return outcome, err
}

func getOp() *linkv1.Operation {
	return &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: &linkv1.Get{Kind: "replicaSet", Name: "web"}}}
}

// response is the result of CheckHealth. elapsed is fake time, without the millisecond that rounds up a watch.
type response struct {
	outcome *linkv1.Outcome
	health  *clouddriverv1.Health
	err     error
	output  string
	elapsed time.Duration
}

func (a *fakeAgent) check(ctx context.Context, holdTimeout time.Duration) (r response) {
	var output bytes.Buffer
	start := time.Now()
	r.outcome, r.health, r.err = a.checker.CheckHealth(ctx, "prod", getOp(), holdTimeout, &output)
	r.output, r.elapsed = output.String(), time.Since(start).Truncate(10*time.Millisecond)
	return r
}

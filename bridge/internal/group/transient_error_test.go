package group

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	leaderChanged = "etcdserver: leader changed"
	webhookIsDown = `Internal error occurred: failed calling webhook "policy": connection refused`
)

func statusFailure(code uint32, message string) *linkv1.Failure {
	return &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Code: code, Message: message}
}

func isRead(op *linkv1.Operation) bool {
	return op.GetGet() != nil || op.GetList() != nil || op.GetRehearsal() != nil
}

// failIf makes the selected operations fail after a part of their output.
func (w *fixture) failIf(f *linkv1.Failure, fails func(member string, op *linkv1.Operation) bool) {
	w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if !fails(member, op) {
			return nil, "", nil
		}
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{f}}, `{"items":[`, nil
	}
}

func TestTransientError_ReleaseTo200ClustersSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, spec := newFixture(200), groupspec.Default()
		spec.Name, spec.Accounts, spec.AutoRollback = "shops", w.specs[0].Accounts, true
		w.specs[0] = spec
		w.kubectl("*", applyWeb("0"))
		var reads atomic.Int64
		w.failIf(statusFailure(500, leaderChanged), func(_ string, op *linkv1.Operation) bool {
			return isRead(op) && reads.Add(1)%100 == 0
		})
		w.mustRollOut(t, deployStage(applyCommand(configMap("a", "1")), applyWeb("1")))
		w.expect(t, webKey, strings.TrimSpace(strings.Repeat("1 ", 200)), imageField)
		if len(w.changed) != 400 || reads.Load() < 1000 {
			t.Errorf("got %d writes and %d reads, want 400 and at least 1000", len(w.changed), reads.Load())
		}
	})
}

func TestTransientError_EveryReadIsRetried(t *testing.T) {
	for _, f := range []*linkv1.Failure{
		statusFailure(500, leaderChanged), statusFailure(502, "bad gateway"), statusFailure(503, "unavailable"),
		statusFailure(504, "timeout"), statusFailure(429, "too many requests"),
		{Cause: linkv1.Failure_CAUSE_UNREACHABLE, Message: "EOF"},
		{Cause: linkv1.Failure_CAUSE_CLIENT, Message: `error when creating "STDIN": read: connection reset by peer`},
	} {
		runWithFixture(t, f.GetMessage(), func(t *testing.T, w *fixture) {
			w.specs[0].AutoRollback = true
			var failed sync.Map
			w.failIf(f, func(member string, op *linkv1.Operation) bool {
				_, isRetry := failed.LoadAndDelete(member + op.String())
				if !isRetry {
					failed.Store(member+op.String(), true)
				}
				return isRead(op) && !isRetry
			})
			w.mustRollOut(t, deployStage(applyWeb("1")))
			expectText(t, w.rollOut(t, deployStage(applyWeb(crashingImage))), "rolled back 1 of 1")
			w.expect(t, webKey, "1 1 1", imageField)
			g := w.groups()
			output, problem := runOn(t.Context(), g, inNamespace("-o json get deployment").op(), false)
			expectText(t, problem, "")
			expectText(t, output, `"web"`)
			if n := g.Reader.BufferedBytes.Load(); n != 0 {
				t.Errorf("%d bytes of the shared buffer were not released", n)
			}
		})
	}
}

func TestTransientError_PermanentErrorFailsWithItsCause(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.failIf(statusFailure(500, webhookIsDown), func(member string, _ *linkv1.Operation) bool {
			return member == "shop-01"
		})
		var commands []command
		for i := range 100 {
			commands = append(commands, applyCommand(configMap(fmt.Sprint("c", i), "1")))
		}
		start := time.Now()
		expectText(t, w.rollOut(t, deployStage(commands...)), "nothing was changed", "shop-01", webhookIsDown)
		if elapsed := time.Since(start); elapsed > 30*time.Second {
			t.Errorf("the stage failed after %s of fake time", elapsed)
		}
		ctx, cancel := context.WithTimeout(call.WithCaller(t.Context(), call.Caller{IsDeck: true}), 3*time.Second)
		defer cancel()
		_, problem := runOn(ctx, w.groups(), inNamespace("-o json get deployment web").op(), false)
		if expectText(t, problem, webhookIsDown); ctx.Err() != nil {
			t.Error("Deck's read waited for the broken member")
		}
	})
}

func TestTransientError_WriteIsRepeatedOnlyIfItChangedNothing(t *testing.T) {
	invariant.AtMostOnce(t)
	for f, isSafe := range map[*linkv1.Failure]bool{
		statusFailure(429, "too many requests"):                                              true,
		statusFailure(500, webhookIsDown):                                                    true,
		statusFailure(500, "error when retrieving current configuration of: "+leaderChanged): true,
		statusFailure(500, leaderChanged):                                                    false,
		statusFailure(503, "unavailable"):                                                    false,
		statusFailure(504, "timeout"):                                                        false,
		{Cause: linkv1.Failure_CAUSE_UNREACHABLE, Message: "EOF"}:                            false,
	} {
		runWithFixture(t, f.GetMessage(), func(t *testing.T, w *fixture) {
			w.kubectl("*", applyWeb("0"))
			var writes atomic.Int64
			w.failIf(f, func(_ string, op *linkv1.Operation) bool { return !isRead(op) && writes.Add(1) <= 2 })
			problem := w.rollOut(t, newStage("Patch", appendArg()))
			if isSafe {
				expectText(t, problem, "")
				w.expect(t, webKey, "[a x] [a x] [a x]", argsField)
			} else if expectText(t, problem, f.GetMessage()); writes.Load() != 1 {
				t.Errorf("the write was sent %d times", writes.Load())
			}
		})
	}
}

func TestTransientError_RollbackDecidesAgainAfterFailedWrite(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback = true
		w.kubectl("*", applyWeb("0"))
		var writes atomic.Int64
		w.failIf(statusFailure(500, leaderChanged), func(_ string, op *linkv1.Operation) bool {
			return !isRead(op) && writes.Add(1) == 2
		})
		expectText(t, w.rollOut(t, deployStage(applyWeb(crashingImage))), "rolled back 1 of 1")
		w.expect(t, webKey, "0 0 0", imageField)
	})
}

func TestTransientError_FirstWriteIsRepeatedOnlyWhileAllowed(t *testing.T) {
	for want, interfere := range map[string]func(*fixture){
		"0 0 0":      func(w *fixture) { w.freeze("shops") },
		"hotfix 0 0": func(w *fixture) { w.kubectl("shop-00", applyWeb("hotfix")) },
	} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyWeb("0"))
			start := time.Now()
			w.failIf(statusFailure(500, webhookIsDown), func(_ string, op *linkv1.Operation) bool {
				return !isRead(op) && time.Since(start) < 15*time.Second
			})
			ended := w.start(t, deployStage(applyWeb("1")))
			interfere(w)
			expectText(t, <-ended, webhookIsDown)
			w.expect(t, webKey, want, imageField)
		})
	}
}

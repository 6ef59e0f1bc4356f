package robustness

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

func TestWrites_EndWithTrueOutcomes(t *testing.T) {
	invariant.AtMostOnce(t)
	newFixture(t, testenv.NoClouddriver).runCases(t, []writeCase{
		{"the history has each hop of a delayed result", testDelayedResult},
		{"the caller cancels", testCallerCancels},
		{"the deadline passes", testDeadlineExceeded},
		{"one API server hangs", testHangingAPIServer},
		{"the agent completes the change of a killed bridge", testBridgeKilled},
	})
}

type writeCase struct {
	name string
	run  func(*testing.T, *fixture)
}

// runCases stops at the first failure, which leaves the fixture in an unknown state.
func (w *fixture) runCases(t *testing.T, cases []writeCase) {
	for _, c := range cases {
		hasPassed := t.Run(c.name, func(t *testing.T) {
			invariant.AtMostOnce(t)
			w.awaitConnected(t, true)
			c.run(t, w)
		})
		if !hasPassed {
			return
		}
	}
}

func (w *fixture) startCreate(t *testing.T, prefix string) <-chan result {
	return w.startCommand(t.Context(), w.account, 2*time.Minute, generateNameConfigMap(prefix), "create", "-o", "json",
		"-f", "-")
}

func testDelayedResult(t *testing.T, w *fixture) {
	h := w.api.hold(t, holdResponse, "POST", "/configmaps")
	pending := w.startCreate(t, "delayed")
	awaitSignal(t, h.arrived, "the response")
	w.bridgeProxy.SetFaults(faultnet.Faults{Cut: true})
	w.awaitConnected(t, false)
	h.release()
	w.bridgeProxy.SetFaults(faultnet.Faults{})
	if r := awaitResult(t, pending); r.err != nil || r.code != 0 {
		t.Error(r)
	}

	row := w.awaitOutcome(t, &adminv1.ListOperationsRequest{Verb: "create", Limit: 1}, "succeeded")
	if row.GetUser() != "ada" || row.GetExecution() != "01TEST" || !strings.Contains(row.GetTarget(), "ConfigMap") ||
		row.GetAgent() == "" {
		t.Errorf("%v", row)
	}
	hops := []time.Time{row.GetReceived().AsTime(), row.GetSent().AsTime(), row.GetStarted().AsTime(),
		row.GetFinished().AsTime(), row.GetAnswered().AsTime()}
	if !slices.IsSortedFunc(hops, time.Time.Compare) {
		t.Errorf("hops are out of order: %v", row)
	}
}

func testCallerCancels(t *testing.T, w *fixture) {
	h := w.api.hold(t, holdRequest, "POST", "/configmaps")
	ctx, cancel := context.WithCancel(t.Context())
	r := w.startCommand(ctx, w.account, 2*time.Minute, generateNameConfigMap("caller-gone"), "create", "-o", "json",
		"-f", "-")
	awaitSignal(t, h.arrived, "the request")
	cancel()
	awaitSignal(t, h.canceled, "the cancellation at the API server")
	if r := awaitResult(t, r); r.err == nil {
		t.Error(r)
	}
	row := w.awaitOutcome(t, &adminv1.ListOperationsRequest{Verb: "create", Limit: 1}, "cancelled")
	if !strings.Contains(row.GetReason(), "caller") {
		t.Errorf("%v", row)
	}
	if n := w.countConfigMaps(t, "caller-gone"); n != 0 {
		t.Errorf("%d resources were created", n)
	}
}

func testDeadlineExceeded(t *testing.T, w *fixture) {
	h := w.api.hold(t, holdRequest, "POST", "/configmaps")
	r := w.runUntilTimeout(t, h, generateNameConfigMap("deadline"), "create", "-o", "json", "-f", "-")
	awaitSignal(t, h.canceled, "the cancellation of the change at the API server")
	if r.code == 0 || r.killed || !strings.Contains(r.stderr, "check the resource") {
		t.Errorf("a change that may have had its effect: %v", r)
	}
	read := w.api.hold(t, holdRequest, "GET", "/configmaps/deadline")
	r = w.runUntilTimeout(t, read, "", "--namespace="+namespace, "-o", "json", "get", "configmap", "deadline")
	awaitSignal(t, read.canceled, "the cancellation of the read at the API server")
	if r.code == 0 || !r.killed {
		t.Errorf("a read may be repeated: %v", r)
	}
}

// runUntilTimeout runs a command whose deadline passes while h holds its request. On a slow machine the deadline can
// pass before the request reaches the proxy. That attempt has no effect and is repeated with twice the timeout.
func (w *fixture) runUntilTimeout(t *testing.T, h *hold, stdin string, argv ...string) result {
	t.Helper()
	var r result
	for timeout := 2 * time.Second; timeout < waitTimeout; timeout *= 2 {
		if r = w.run(t, w.account, timeout, stdin, argv...); len(h.arrived) > 0 {
			return r
		}
		t.Logf("the request did not reach the API server within %s: %v", timeout, r)
	}
	t.Fatalf("the request never reached the API server: %v", r)
	return r
}

func testHangingAPIServer(t *testing.T, w *fixture) {
	h := w.api.hold(t, holdRequest, "GET", "/configmaps/hangs")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	const count = 400 // more than one account may run and queue
	var hanging []<-chan result
	for range count {
		hanging = append(hanging, w.startCommand(ctx, w.account, time.Minute, "", "--namespace="+namespace, "-o",
			"json", "get", "configmap", "hangs"))
	}
	for range 32 {
		awaitSignal(t, h.arrived, "the operations that hang")
	}
	for range 20 {
		if r := w.run(t, otherAccount, 30*time.Second, "", "-o", "json", "get", "namespace",
			namespace); r.err != nil || r.code != 0 {
			t.Fatalf("an operation of another account: %v", r)
		}
	}
	cancel()
	for _, r := range hanging {
		if r := awaitResult(t, r); r.err == nil && r.code == 0 {
			t.Error(r)
		}
	}
}

func testBridgeKilled(t *testing.T, w *fixture) {
	h := w.api.hold(t, holdRequest, "POST", "/configmaps")
	r := w.startCreate(t, "bridge-killed")
	awaitSignal(t, h.arrived, "the request")
	w.awaitOutcome(t, &adminv1.ListOperationsRequest{Verb: "create", Limit: 1}, "running")
	must.NoError(t, w.env.Restart(t.Context(), "bridge", 0, true))
	if r := awaitResult(t, r); r.err == nil || r.killed {
		t.Error(r)
	}
	w.awaitConnected(t, true)
	h.release()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	must.NoError(t, testenv.Wait(ctx, func(context.Context) error {
		if w.countConfigMaps(t, "bridge-killed") == 0 {
			return errors.New("the operation under way does not end")
		}
		return nil
	}))
	if n := w.countConfigMaps(t, "bridge-killed"); n != 1 {
		t.Errorf("%d resources were created", n)
	}
	// The history still shows the operation as running, because no bridge saw its result.
	w.awaitOutcome(t, &adminv1.ListOperationsRequest{Verb: "create", Limit: 1}, "running")
}

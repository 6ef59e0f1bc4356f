package atmostonce

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

func TestWrites_ApplyAtMostOnce(t *testing.T) {
	invariant.AtMostOnce(t)
	w := newFixture(t)
	for _, c := range []struct {
		name string
		run  func(*testing.T, *fixture)
	}{
		{"the stream is cut before the operation is sent", testDisconnectBeforeSend},
		{"the stream is cut after it was sent, before its effect", testDisconnectBeforeEffect},
		{"the stream is cut after its effect, before its result", testDisconnectBeforeResult},
		{"a scale whose result is late is not applied again", testScaleAppliedOnce},
		{"the caller cancels", testCallerCancels},
		{"the deadline passes", testDeadlineExceeded},
		{"one API server hangs", testHangingAPIServer},
		{"Clouddriver retries while the agent is disconnected", testRetryWhileDisconnected},
		{"Clouddriver does not retry when the agent is killed after the effect", testAgentKilled},
		{"the bridge is killed in the middle", testBridgeKilled},
	} {
		if !t.Run(c.name, func(t *testing.T) {
			invariant.AtMostOnce(t)
			w.awaitConnected(t, true)
			c.run(t, w)
		}) {
			return // Later cases depend on this one.
		}
	}
}

func (w *fixture) startCreate(t *testing.T, prefix string) <-chan result {
	return w.startCommand(t.Context(), w.account, 2*time.Minute, generateNameConfigMap(prefix), "create", "-o", "json",
		"-f", "-")
}

// expectCreatedOnce checks that a create succeeded, printed the resource's name, and created exactly one resource.
func (w *fixture) expectCreatedOnce(t *testing.T, prefix string, r result) {
	t.Helper()
	if r.err != nil || r.code != 0 || !strings.Contains(r.stdout, `"`+prefix+"-") {
		t.Error(r)
	}
	if n := w.countConfigMaps(t, prefix); n != 1 {
		t.Errorf("%d resources were created", n)
	}
}

func testDisconnectBeforeSend(t *testing.T, w *fixture) {
	w.bridgeProxy.SetFaults(faultnet.Faults{Cut: true})
	w.awaitConnected(t, false)
	r := w.startCreate(t, "before-send")
	w.bridgeProxy.SetFaults(faultnet.Faults{})
	w.expectCreatedOnce(t, "before-send", awaitResult(t, r))
}

func testDisconnectBeforeEffect(t *testing.T, w *fixture) {
	h := w.api.hold(t, false, "POST", "/configmaps")
	r := w.startCreate(t, "before-effect")
	awaitSignal(t, h.arrived, "the request")
	w.bridgeProxy.SetFaults(faultnet.Faults{Cut: true})
	w.awaitConnected(t, false)
	w.bridgeProxy.SetFaults(faultnet.Faults{})
	w.awaitConnected(t, true)
	h.release()
	w.expectCreatedOnce(t, "before-effect", awaitResult(t, r))
}

func testDisconnectBeforeResult(t *testing.T, w *fixture) {
	h := w.api.hold(t, true, "POST", "/configmaps")
	r := w.startCreate(t, "before-result")
	awaitSignal(t, h.arrived, "the answer")
	w.bridgeProxy.SetFaults(faultnet.Faults{Cut: true})
	w.awaitConnected(t, false)
	// The agent gets the result while it is disconnected. It keeps the result and returns it when the bridge retries.
	h.release()
	w.bridgeProxy.SetFaults(faultnet.Faults{})
	w.expectCreatedOnce(t, "before-result", awaitResult(t, r))
	row := w.awaitOutcome(t, &adminv1.ListOperationsRequest{Verb: "create", Limit: 1}, "succeeded")
	if row.GetUser() != "ada" || row.GetExecution() != "01TEST" || !strings.Contains(row.GetTarget(), "ConfigMap") ||
		row.GetAgent() == "" {
		t.Errorf("%v", row)
	}
	last := row.GetReceived().AsTime()
	for _, hop := range []interface{ AsTime() time.Time }{row.GetSent(), row.GetStarted(), row.GetFinished(),
		row.GetAnswered()} {
		if hop.AsTime().Before(last) {
			t.Errorf("hops are out of order: %v", row)
		}
		last = hop.AsTime()
	}
}

func testScaleAppliedOnce(t *testing.T, w *fixture) {
	r := w.run(t, w.account, time.Minute, "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: scaled, namespace: "+
		namespace+"}\nspec: {replicas: 0, selector: {matchLabels: {a: b}}, "+
		"template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: example.com/c}]}}}\n", "create",
		"-o", "json", "-f", "-")
	if r.code != 0 {
		t.Fatal(r)
	}
	h := w.api.hold(t, true, "PUT", "/deployments/scaled/scale")
	hp := w.api.hold(t, true, "PATCH", "/deployments/scaled/scale")
	scaled := w.startCommand(t.Context(), w.account, time.Minute, "", "--namespace="+namespace, "scale",
		"deployment/scaled", "--replicas=3")
	select {
	case <-h.arrived:
	case <-hp.arrived:
	case r := <-scaled:
		t.Fatal(r)
	}
	w.bridgeProxy.SetFaults(faultnet.Faults{Cut: true})
	w.awaitConnected(t, false)
	// Another client changes the replicas before the result is delivered, so a second scale would undo that change. Use
	// a patch, because an update would conflict with the controller's status writes.
	_, err := w.kube.AppsV1().Deployments(namespace).Patch(t.Context(), "scaled", types.MergePatchType,
		[]byte(`{"spec":{"replicas":1}}`), metav1.PatchOptions{})
	must.NoError(t, err)
	h.release()
	hp.release()
	w.bridgeProxy.SetFaults(faultnet.Faults{})
	if r := awaitResult(t, scaled); r.err != nil || r.code != 0 {
		t.Error(r)
	}
	d, err := w.kube.AppsV1().Deployments(namespace).Get(t.Context(), "scaled", metav1.GetOptions{})
	must.NoError(t, err)
	if n := w.api.countWrites("P", "/deployments/scaled/scale") + w.api.countWrites("PUT",
		"/deployments/scaled/scale") + w.api.countWrites("PATCH", "/deployments/scaled/scale"); n != 1 ||
		*d.Spec.Replicas != 1 {
		t.Errorf("%d requests to scale it, %d replicas; one that somebody else set to 1 afterwards", n,
			*d.Spec.Replicas)
	}
}

func testCallerCancels(t *testing.T, w *fixture) {
	h := w.api.hold(t, false, "POST", "/configmaps")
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
	h := w.api.hold(t, false, "POST", "/configmaps")
	r := w.runUntilTimeout(t, h, generateNameConfigMap("deadline"), "create", "-o", "json", "-f", "-")
	awaitSignal(t, h.canceled, "the cancellation of the change at the API server")
	if r.code == 0 || r.killed || !strings.Contains(r.stderr, "check the resource") {
		t.Errorf("a change that may have had its effect: %v", r)
	}
	read := w.api.hold(t, false, "GET", "/configmaps/deadline")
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
	h := w.api.hold(t, false, "GET", "/configmaps/hangs")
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
		if r := w.run(t, otherAccount, 30*time.Second, "", "--namespace="+namespace, "-o", "json", "get", "deployment",
			"scaled"); r.err != nil || r.code != 0 {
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

// deployExpectingFailure deploys a ServiceAccount with a generated name through Clouddriver, which has
// kubernetes.jobExecutor.retries enabled. It returns the messages of the failed task.
func (w *fixture) deployExpectingFailure(ctx context.Context, name string) (string, error) {
	task, _, err := w.env.REST().Run(ctx, testenv.Deploy(w.account, "retried", map[string]any{
		"apiVersion": "v1", "kind": "ServiceAccount", "metadata": map[string]any{"generateName": name + "-",
			"namespace": namespace}}))
	if err != nil {
		return "", err
	}
	if !task.Status.Failed {
		return "", errors.New("the task did not fail")
	}
	text := task.Status.Status
	for _, h := range task.History {
		text += "\n" + h.Status
	}
	return text, nil
}

func (w *fixture) countServiceAccounts(t *testing.T, prefix string) (n int) {
	t.Helper()
	list, err := w.kube.CoreV1().ServiceAccounts(namespace).List(t.Context(), metav1.ListOptions{})
	must.NoError(t, err)
	for _, a := range list.Items {
		if strings.HasPrefix(a.Name, prefix+"-") {
			n++
		}
	}
	return n
}

func testRetryWhileDisconnected(t *testing.T, w *fixture) {
	w.bridgeProxy.SetFaults(faultnet.Faults{Cut: true})
	w.awaitConnected(t, false)
	text, err := w.deployExpectingFailure(t.Context(), "absent")
	w.bridgeProxy.SetFaults(faultnet.Faults{})
	must.NoError(t, err)
	w.awaitConnected(t, true)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	must.NoError(t, testenv.Wait(ctx, func(context.Context) error {
		if n := w.countAttempts(t, "absent"); n < 3 {
			return fmt.Errorf("%d tries are on record", n)
		}
		return nil
	}))
	if n := w.countAttempts(t, "absent"); n != 3 || !strings.Contains(text, "nothing was changed") ||
		w.countServiceAccounts(t, "absent") != 0 {
		t.Errorf("an unstarted operation had %d attempts, want 3: %s", n, text)
	}
}

func testAgentKilled(t *testing.T, w *fixture) {
	unknownBefore := w.countAttempts(t, "unknown") // An attempt of runUntilTimeout can end with an unknown outcome.
	h := w.api.hold(t, true, "POST", "/serviceaccounts")
	type failure struct {
		text string
		err  error
	}
	failed := make(chan failure, 1)
	go func() {
		text, err := w.deployExpectingFailure(t.Context(), "mid-effect")
		failed <- failure{text, err}
	}()
	awaitSignal(t, h.arrived, "the answer")
	must.NoError(t, w.env.Restart(t.Context(), "agent", 0, true))
	h.release()
	select {
	case f := <-failed:
		must.NoError(t, f.err)
		for _, text := range []string{"outcome unknown", "the cluster may have been changed", "check the resource"} {
			if !strings.Contains(f.text, text) {
				t.Errorf("%q lacks %q", f.text, text)
			}
		}
	case <-time.After(waitTimeout):
		t.Fatal("the task does not end")
	}
	row := w.awaitOutcome(t, &adminv1.ListOperationsRequest{Account: w.account, Verb: "create", Limit: 1}, "unknown")
	if !strings.Contains(row.GetReason(), "the agent process that started the operation disconnected") {
		t.Errorf("%v", row)
	}
	tries := w.countAttempts(t, "unknown") - unknownBefore
	if n := w.countServiceAccounts(t, "mid-effect"); n != 1 || tries != 1 {
		t.Errorf("unknown outcome: got %d attempts and %d resources, want 1 of each", tries, n)
	}
}

func testBridgeKilled(t *testing.T, w *fixture) {
	h := w.api.hold(t, false, "POST", "/configmaps")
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

package robustness

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

func TestClouddriver_RetriesOnlyUnstartedWrites(t *testing.T) {
	invariant.AtMostOnce(t)
	newFixture(t, "").runCases(t, []writeCase{
		{"the agent is disconnected", testRetryWhileDisconnected},
		{"the agent is killed after the effect", testAgentKilled},
	})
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
	if n := w.countAttempts(t, "absent"); n != 3 || !strings.Contains(text, "was not started") ||
		w.countServiceAccounts(t, "absent") != 0 {
		t.Errorf("an unstarted operation had %d attempts, want 3: %s", n, text)
	}
}

func testAgentKilled(t *testing.T, w *fixture) {
	unknownBefore := w.countAttempts(t, "unknown") // An attempt of runUntilTimeout can end with an unknown outcome.
	h := w.api.hold(t, holdResponse, "POST", "/serviceaccounts")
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

package execute

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestDryRun_DoesNotWaitForCRD(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	crd := widgetDefinition{kind: "Unwritten", plural: "unwrittens", scope: "Namespaced", versions: []string{"v1"},
		category: "unwritten"}
	env.expectExit(asDryRun(apply(crd.crd()).op(env.agentNS)), 0)
	if env.executor.schemas.crdWrittenAt.Load() != nil {
		t.Error("the dry run waited for a kind that it did not define")
	}
}

// An agent must not rely on the validation of a bridge, which can have another version.
func TestRun_RejectsInvalidOperationWithoutWriting(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	env.expectExit(apply(dryRunDeployment).op(env.agentNS), 0)
	var writes atomic.Int64
	observed := newUnwatchedEnv(t, loadAdminConfig(t, env.kubeconfig), func(r *http.Request) *http.Response {
		if r.Method != http.MethodGet {
			writes.Add(1)
		}
		return nil
	})
	oddCascade, tables := del("deployment", "web", "").op(env.agentNS), list("nothing", "", "").op(env.agentNS)
	oddCascade.GetDelete().Cascade = "odd"
	tables.GetList().Table = true
	for name, op := range map[string]*linkv1.Operation{
		"unknown operation":     {},
		"delete without a name": del("deployment", "", " ").op(env.agentNS),
		"unknown cascade":       oddCascade,
		"unknown patch type":    patch("deployment", "web", "odd", "{}", false).op(env.agentNS),
		"invalid patch":         patch("deployment", "web", "merge", "a: b: c", false).op(env.agentNS),
		"negative replicas":     scaleTo("deployment", "web", -1).op(env.agentNS),
		"negative revision":     rolloutHistory("deployment", "web", -1).op(env.agentNS),
		"list without kinds":    {Operation: &linkv1.Operation_List{List: &linkv1.List{}}},
		"table of unknown kind": tables,
		"table of unknown name": getByNames(nil, "nothing/a").asTable().op(env.agentNS),
		"negative undo":         rolloutUndo("deployment", "web", -1).op(env.agentNS),
	} {
		outcome := observed.execute(t.Context(), op, io.Discard)
		if count := writes.Swap(0); count > 0 || len(outcome.GetFailures()) == 0 {
			t.Errorf("%s: got %v after %d writes, want a failure and none", name, outcome, count)
		}
		if strings.Contains(outcome.String(), "bug in the agent") {
			t.Errorf("%s: the operation panicked", name)
		}
	}
}

func TestRun_ReportsRejectedRequest(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	env.expectExit(apply(dryRunDeployment).op(env.agentNS), 0)
	tables := list("deployment", "", "").op(env.agentNS)
	tables.GetList().Table = true
	waitingDelete := del("deployment", "web", "").op(env.agentNS)
	waitingDelete.GetDelete().Wait = true
	for _, c := range []struct {
		op *linkv1.Operation
		// The API server rejects the requests for Deployments that have this method.
		method string
	}{
		{tables, http.MethodGet},
		{rolloutStep("pause", "deployment", "web").op(env.agentNS), http.MethodPatch},
		{scaleTo("deployment", "web", 2).op(env.agentNS), http.MethodPatch},
		{del("deployment", "", "a=b").op(env.agentNS), http.MethodGet},
		{waitingDelete, http.MethodGet},
	} {
		rejecting := newUnwatchedEnv(t, loadAdminConfig(t, env.kubeconfig), func(r *http.Request) *http.Response {
			if r.Method != c.method || !strings.Contains(r.URL.Path, "/deployments") {
				return nil
			}
			response, _ := jsonResponse(http.StatusUnauthorized, "")
			return response
		})
		if outcome := rejecting.execute(t.Context(), c.op, io.Discard); len(outcome.GetFailures()) == 0 {
			t.Errorf("%v: got %v although %s was rejected", c.op, outcome, c.method)
		}
	}
}

func TestDryRunRedeploy_HasNoVerdictAfterServerFault(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	resource := env.deployWith(strategyApply, "name: a", redeployClaim)
	// After status 403, the access review fails too.
	for _, status := range []int{http.StatusInternalServerError, http.StatusForbidden} {
		failing := newUnwatchedEnv(t, loadAdminConfig(t, env.kubeconfig), func(r *http.Request) *http.Response {
			if r.Method == http.MethodGet {
				return nil
			}
			response, _ := jsonResponse(status, "")
			return response
		})
		result := failing.executor.DryRunRedeploy(must.Context(t, time.Minute), resource)
		if result.GetState() != linkv1.DryRunResult_STATE_UNKNOWN {
			t.Errorf("status %d: got %v", status, result)
		}
	}
}

package permissions

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

func TestRollout_RollsBackCanceledPipelineOfRestrictedApplication(t *testing.T) {
	f, ctx := newFixture(t, shared.Get(t)), must.Context(t, 2*waitTimeout)
	f.createSecret(0, "dev")
	f.setGroup(object{"accounts": []string{f.Clusters[0].Account, f.Clusters[1].Account}, "autoRollback": true,
		"waves": []object{{"accounts": []string{f.Clusters[0].Account}, "soak": "10m"}}})
	ops := []string{testenv.OpsRole}
	must.NoError(t, f.Front50.REST(testenv.AdminUser).Do(ctx, http.MethodPost, "/v2/applications",
		object{"name": f.name, "email": "shop@example.com"}, nil))
	must.NoError(t, f.Front50.REST(testenv.AdminUser).Do(ctx, http.MethodPost, "/permissions/applications",
		object{"name": f.name, "permissions": object{"READ": ops, "WRITE": ops, "EXECUTE": ops}}, nil))
	f.awaitAccess(f.name, testenv.WriterUser)
	_, err := scenario.AwaitFinding(ctx, f.Env, "groups-orca", "ok")
	must.NoError(t, err)

	stage := f.deployStage(f.name, f.workload("Deployment", "web", "web:1"))
	stage["refId"] = "0"
	must.NoError(t, f.Front50.REST(testenv.AdminUser).Do(ctx, http.MethodPost, "/pipelines",
		object{"application": f.name, "name": f.name, "stages": []object{stage}}, nil))
	var started struct{ Ref string }
	f.wait(func(ctx context.Context) error { // The services cache the user's applications.
		return f.Gate.REST(testenv.WriterUser).Do(ctx, http.MethodPost, "/pipelines/"+f.name+"/"+f.name, object{},
			&started)
	})
	must.Eventually(t, waitTimeout, "the canary is changed", func() bool { return len(f.deployments(0)) > 0 })
	f.wait(func(ctx context.Context) error {
		if !isForbidden(f.Orca.REST("anonymous").Get(ctx, started.Ref, nil)) {
			return fmt.Errorf("application %s is not restricted yet", f.name)
		}
		return f.Gate.REST(testenv.WriterUser).Get(ctx, started.Ref, nil)
	})

	must.NoError(t, f.Gate.REST(testenv.AdminUser).Do(ctx, http.MethodPut, started.Ref+"/cancel", nil, nil))
	canceledAt := time.Now()
	must.Eventually(t, waitTimeout, "the canary is rolled back", func() bool { return len(f.deployments(0)) == 0 })
	t.Logf("the canary was rolled back after %.1fs", time.Since(canceledAt).Seconds())
	admin, err := f.Bridges[0].AdminClient()
	must.NoError(t, err)
	list, err := admin.ListRollouts(ctx, connect.NewRequest(&adminv1.ListRolloutsRequest{Group: f.name}))
	must.NoError(t, err)
	if reason := list.Msg.GetRollouts()[0].GetReason(); !strings.Contains(reason, "canceled by "+testenv.AdminUser) {
		t.Errorf("got the reason %q, want the user who canceled", reason)
	}
}

package endtoend

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"connectrpc.com/connect"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	permissionsApp = "payments"
	// restrictedAccount is the second cluster, which only testenv.OpsRole can use.
	restrictedAccount = "ledger"
	restrictedCluster = 1
	// restrictedGroup has the first cluster and restrictedAccount.
	restrictedGroup = "finance"
)

// testPermissions checks who can use each kind of account. The suite permissions covers changes of permissions.
func (s *spinnaker) testPermissions(t *testing.T) {
	ctx := must.Context(t, caseTimeout)
	app := newApplication(t, s.Env, permissionsApp)
	s.createRestrictedGroup(ctx, t, app)

	// Both users can use the application, so only the permissions of an account decide.
	users := []string{testenv.DeveloperUser, testenv.WriterUser}
	allowedUsers := map[string][]string{
		s.Clusters[0].StockAccount: users,
		s.Clusters[0].Account:      users,
		restrictedAccount:          {testenv.WriterUser},
		restrictedGroup:            {testenv.WriterUser},
	}
	var cases sync.WaitGroup
	for account, allowed := range allowedUsers {
		for _, user := range users {
			cases.Go(func() {
				t.Run(user+" deploys to "+account, func(t *testing.T) {
					s.testWrite(ctx, t, app, account, user, slices.Contains(allowed, user))
				})
			})
		}
	}
	cases.Wait()

	for account, allowed := range allowedUsers {
		path := fmt.Sprintf("/manifests/%s/%s/serviceAccount%%20%s-%[1]s", account, app.Namespace, testenv.WriterUser)
		for _, user := range append(users, testenv.OutsiderUser) {
			err := s.Gate.REST(user).Get(ctx, path, nil)
			if slices.Contains(allowed, user) {
				must.NoError(t, err)
			} else if !isForbidden(err) {
				t.Errorf("%s reads %s: got %v, want a denial", user, account, err)
			}
		}
	}

	// Clouddriver checks only the account in this path. The bridge filters the view by the roles that the plugin sends.
	for _, user := range users {
		var view json.RawMessage
		must.NoError(t, s.Gate.REST(user).Get(ctx, "/manifests/"+app.Account+"/"+app.App+"/fairlead-members", &view))
		isAllowed := slices.Contains(allowedUsers[restrictedAccount], user)
		if strings.Contains(string(view), restrictedAccount) != isAllowed {
			t.Errorf("%s can read %s: %t, but sees the members %s", user, restrictedAccount, isAllowed, view)
		}
	}
}

func (s *spinnaker) createRestrictedGroup(ctx context.Context, t *testing.T, app *scenario.Application) {
	kube, err := s.Kube(restrictedCluster)
	must.NoError(t, err)
	must.NoError(t, (&scenario.Application{Kube: kube, Namespace: app.Namespace}).EnsureNamespace(ctx))

	admin, err := s.Bridges[0].AdminClient()
	must.NoError(t, err)
	definition := fmt.Sprintf(`{"name": %q, "accounts": [%q, %q], "waves": [{"size": 1, "soak": "0s"}]}`,
		restrictedGroup, app.Account, restrictedAccount)
	_, err = admin.SetGroup(ctx, connect.NewRequest(&adminv1.SetGroupRequest{Definition: definition}))
	must.NoError(t, err)
	must.NoError(t, orca.AwaitAccess(ctx, s.RESTAs(testenv.WriterUser), app.App, restrictedGroup))
}

// testWrite runs a pipeline as a user, and checks its result and its effect on the clusters.
func (s *spinnaker) testWrite(ctx context.Context, t *testing.T, app *scenario.Application, account, user string,
	isAllowed bool) {
	name := user + "-" + account
	manifest := object{"apiVersion": "v1", "kind": "ServiceAccount",
		"metadata": object{"name": name, "namespace": app.Namespace}}
	client := &orca.Client{REST: *s.Orca.REST(user)}
	execution, err := client.Run(ctx, app.App, orca.DeployStage(account, app.App, manifest))
	must.NoError(t, err)

	isCreated := false
	for _, cluster := range []int{0, restrictedCluster} {
		kube, err := s.Kube(cluster)
		must.NoError(t, err)
		_, err = kube.CoreV1().ServiceAccounts(app.Namespace).Get(ctx, name, metav1.GetOptions{})
		if !apierrors.IsNotFound(err) {
			must.NoError(t, err)
			isCreated = true
		}
	}
	if isCreated != isAllowed || (execution.Status == orca.Succeeded) != isAllowed {
		t.Fatalf("allowed: %t, created: %t, pipeline: %s", isAllowed, isCreated, execution)
	}
	if !isAllowed && !strings.Contains(execution.ErrorText(), "Access denied to account") {
		t.Errorf("got %s, want a denial", execution)
	}
}

func isForbidden(err error) bool {
	status, isStatus := errors.AsType[*testenv.StatusError](err)
	return isStatus && status.Code == http.StatusForbidden
}

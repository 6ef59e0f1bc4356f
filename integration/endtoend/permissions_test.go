package endtoend

import (
	"context"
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
	// restrictedAccount is the second cluster, which only testenv.OpsRole can change.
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

	var cases sync.WaitGroup
	developers := []string{testenv.DeveloperUser, testenv.WriterUser}
	for account, writers := range map[string][]string{
		s.Clusters[0].StockAccount: developers,
		s.Clusters[0].Account:      developers,
		restrictedAccount:          {testenv.WriterUser},
		restrictedGroup:            {testenv.WriterUser},
	} {
		// Both users can run the application's pipelines, so only the account's permissions decide.
		for _, user := range developers {
			cases.Go(func() {
				t.Run(user+" deploys to "+account, func(t *testing.T) {
					s.testWrite(ctx, t, app, account, user, slices.Contains(writers, user))
				})
			})
		}
	}
	cases.Wait()

	for _, account := range []string{s.Clusters[0].StockAccount, s.Clusters[0].Account, restrictedGroup} {
		path := fmt.Sprintf("/manifests/%s/%s/serviceAccount%%20%s-%[1]s", account, app.Namespace, testenv.WriterUser)
		if err := s.Gate.REST(testenv.DeveloperUser).Get(ctx, path, nil); err != nil {
			t.Errorf("a developer cannot read %s: %v", account, err)
		}
		if err := s.Gate.REST(testenv.OutsiderUser).Get(ctx, path, nil); !isForbidden(err) {
			t.Errorf("an outsider reads %s: got %v, want a denial", account, err)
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
	for _, user := range []string{testenv.DeveloperUser, testenv.WriterUser} {
		must.NoError(t, orca.AwaitAccess(ctx, s.RESTAs(user), app.App, restrictedGroup))
	}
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

// Package permissions tests who can use accounts and groups, with a real Fiat, Front50, Gate, Orca and Clouddriver.
//
// Each request to Gate refreshes its user in Fiat. Tests of outdated permissions therefore also call Clouddriver
// directly, as Orca does for a service account.
package permissions

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"testing"
	"time"

	"connectrpc.com/connect"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	application = "shop"
	// prodCluster is the index of the cluster for which tests create restricted accounts.
	prodCluster = 1
	// waitTimeout is well below Fiat's own sync interval of ten minutes.
	waitTimeout = 4 * time.Minute
)

var shared = testenv.SharedEnv{Options: testenv.Options{
	Cluster: testenv.EmbeddedCluster, Clusters: 2, Stock: true, Gate: true, Fiat: true,
}}

func TestMain(m *testing.M) {
	code := m.Run()
	logDir, err := shared.Close(code != 0)
	if logDir != "" {
		fmt.Println("logs:", logDir)
	}
	if err != nil {
		fmt.Println(err)
		code = 1
	}
	os.Exit(code)
}

type object = map[string]any

// fixture gives a test its own name, which it uses for a namespace in each cluster and for a group.
type fixture struct {
	*testenv.Env

	t    *testing.T
	name string
}

func newFixture(t *testing.T, env *testenv.Env) *fixture {
	t.Helper()
	f := &fixture{Env: env, t: t, name: "t" + strconv.FormatInt(time.Now().UnixNano(), 36)}
	for i := range f.Clusters {
		_, err := f.kube(i).CoreV1().Namespaces().Create(t.Context(),
			&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: f.name}}, metav1.CreateOptions{})
		must.NoError(t, err)
	}
	if f.Front50 != nil {
		front50 := f.Front50.REST(testenv.AdminUser)
		if front50.Get(t.Context(), "/v2/applications/"+application, nil) != nil {
			must.NoError(t, front50.Do(t.Context(), http.MethodPost, "/v2/applications",
				object{"name": application, "email": "shop@example.com"}, nil))
		}
	}
	return f
}

func (f *fixture) kube(cluster int) kubernetes.Interface {
	client, err := f.Kube(cluster)
	must.NoError(f.t, err)
	return client
}

func (f *fixture) wait(condition func(context.Context) error) {
	f.t.Helper()
	must.NoError(f.t, testenv.Wait(must.Context(f.t, waitTimeout), condition))
}

// setGroup creates or replaces the fixture's group.
func (f *fixture) setGroup(definition object) {
	f.t.Helper()
	definition["name"] = f.name
	text, err := json.Marshal(definition)
	must.NoError(f.t, err)
	admin, err := f.Bridges[0].AdminClient()
	must.NoError(f.t, err)
	_, err = admin.SetGroup(f.t.Context(), connect.NewRequest(&adminv1.SetGroupRequest{Definition: string(text)}))
	must.NoError(f.t, err)
}

func (f *fixture) setMembers(accounts ...string) {
	f.setGroup(object{"accounts": accounts, "waves": []object{{"size": 1, "soak": "0s"}}})
}

func onlyOps() testenv.Permissions {
	return testenv.Permissions{Read: []string{testenv.OpsRole}, Write: []string{testenv.OpsRole}}
}

func (f *fixture) prodAccount() string { return f.name + "-prod" }

// joinProd starts an agent for prodAccount, and returns the agent's index.
func (f *fixture) joinProd(permissions testenv.Permissions) int {
	f.t.Helper()
	agent, err := f.JoinAgent(f.t.Context(), prodCluster, f.prodAccount(), permissions)
	must.NoError(f.t, err)
	return agent
}

func (f *fixture) createSecret(cluster int, name string) {
	f.t.Helper()
	_, err := f.kube(cluster).CoreV1().Secrets(f.name).Create(f.t.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: name,
			Annotations: map[string]string{"moniker.spinnaker.io/application": application}},
	}, metav1.CreateOptions{})
	must.NoError(f.t, err)
}

// readSecret reads a Secret and its events from Gate or Clouddriver.
func (f *fixture) readSecret(ctx context.Context, client *testenv.REST, account, name string) error {
	return client.Get(ctx, "/manifests/"+account+"/"+f.name+"/secret%20"+name, nil)
}

// awaitAccess waits until Clouddriver lets the users read the Secret "dev" through an account.
func (f *fixture) awaitAccess(account string, users ...string) {
	f.t.Helper()
	for _, user := range users {
		f.wait(func(ctx context.Context) error { return f.readSecret(ctx, f.RESTAs(user), account, "dev") })
	}
}

func (f *fixture) workload(kind, name, image string) object {
	labels := object{"app": name}
	return object{"apiVersion": "apps/v1", "kind": kind, "metadata": object{"name": name, "namespace": f.name},
		"spec": object{"replicas": 1, "selector": object{"matchLabels": labels}, "template": object{
			"metadata": object{"labels": labels},
			"spec":     object{"containers": []object{{"name": "main", "image": image}}},
		}}}
}

// deploy deploys a Deployment to the group through Clouddriver, and returns an error unless the task succeeds.
func (f *fixture) deploy(ctx context.Context, clouddriver *testenv.REST, name string) error {
	task, _, err := clouddriver.Run(ctx, testenv.Deploy(f.name, application, f.workload("Deployment", name, "web:1")))
	if err == nil && task.Status.Failed {
		return errors.New(task.Status.Status)
	}
	return err
}

// deployments returns the generation of each Deployment in a cluster.
func (f *fixture) deployments(cluster int) map[string]int64 {
	f.t.Helper()
	list, err := f.kube(cluster).AppsV1().Deployments(f.name).List(f.t.Context(), metav1.ListOptions{})
	must.NoError(f.t, err)
	generations := map[string]int64{}
	for _, d := range list.Items {
		generations[d.Name] = d.Generation
	}
	return generations
}

func isForbidden(err error) bool {
	var status *testenv.StatusError
	return errors.As(err, &status) && status.Code == http.StatusForbidden
}

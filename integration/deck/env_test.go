// Package deck tests what users see in a real Deck, with and without Fairlead's plugin. Gate, Orca, Front50, Fiat and
// Clouddriver are real too.
//
// The tests share one application and one group, because Fiat takes half a minute to propagate a new one.
package deck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
)

const (
	application = "storefront"
	// publicApplication has no permissions, so every user can read it.
	publicApplication = "handbook"

	namespace = "storefront"
	group     = "production"
	canary    = "canary"
	// remote is the member whose agent some tests stop.
	remote = "ap-south"

	oldImage   = "example.com/web:2.4.0"
	newImage   = "example.com/web:2.4.1"
	crashImage = "example.com/web:crash"

	waitTimeout = 3 * time.Minute
)

var members = []string{canary, "eu-west", "us-east", remote}

var shared = testenv.SharedEnv{Options: testenv.Options{
	Cluster: testenv.EmbeddedCluster, ExtraClusters: members, Deck: true, Fiat: true,
	Configure: raiseHeaderLimit, ConfigureService: func(_ string, config object) { raiseHeaderLimit(config) },
}}

// raiseHeaderLimit makes room for the fleet in X-SPINNAKER-ACCOUNTS, as "fairlead doctor" recommends.
func raiseHeaderLimit(config object) {
	config["server.max-http-request-header-size"], config["server.max-http-header-size"] = "256KB", "256KB"
}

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

type fixture struct {
	*testenv.Env

	t     *testing.T
	admin adminv1connect.AdminServiceClient
}

// newFixture deploys oldImage to every member, and defines the group with settings.
func newFixture(t *testing.T, settings object) *fixture {
	t.Helper()
	env := shared.Get(t)
	admin, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)
	f := &fixture{Env: env, t: t, admin: admin}
	f.createApplications()
	settings["accounts"] = members
	f.setGroup(group, settings)
	for _, member := range members {
		f.deployOldRelease(member)
	}
	return f
}

// waves returns three waves, which start with the canary.
func waves(canarySoak, secondSoak string) []object {
	return []object{
		{"accounts": []string{canary}, "soak": canarySoak}, {"accounts": []string{"eu-west"}, "soak": secondSoak},
	}
}

func (f *fixture) wait(condition func(context.Context) error) {
	f.t.Helper()
	must.NoError(f.t, testenv.Wait(must.Context(f.t, waitTimeout), condition))
}

// createApplications creates the applications once. OutsiderUser can read application but not the accounts, and
// ReaderUser can read the accounts but not application.
func (f *fixture) createApplications() {
	f.t.Helper()
	ctx, front50, dev := f.t.Context(), f.Front50.REST(testenv.AdminUser), []string{testenv.DevRole}
	if front50.Get(ctx, "/v2/applications/"+application, nil) == nil {
		return
	}
	for _, name := range []string{publicApplication, application} {
		must.NoError(f.t, front50.Do(ctx, http.MethodPost, "/v2/applications",
			object{"name": name, "email": "team@example.com", "cloudProviders": "kubernetes"}, nil))
	}
	must.NoError(f.t, front50.Do(ctx, http.MethodPost, "/permissions/applications", object{"name": application,
		"permissions": object{"READ": []string{testenv.DevRole, testenv.GuestsRole}, "WRITE": dev, "EXECUTE": dev},
	}, nil))
}

// setGroup creates or replaces a group, and waits until DeveloperUser can use it.
func (f *fixture) setGroup(name string, definition object) {
	f.t.Helper()
	definition["name"] = name
	text, err := json.Marshal(definition)
	must.NoError(f.t, err)
	_, err = f.admin.SetGroup(f.t.Context(), connect.NewRequest(&adminv1.SetGroupRequest{Definition: string(text)}))
	must.NoError(f.t, err)
	f.wait(func(ctx context.Context) error {
		_, err := f.readView(ctx, testenv.DeveloperUser, name, application, "fairlead-group")
		return err
	})
}

// readView returns a view of the plugin from Gate. A view that reports a problem is a viewProblem error.
func (f *fixture) readView(ctx context.Context, user, account, app, view string) (string, error) {
	var response struct {
		Manifest struct{ Status json.RawMessage }
	}
	if err := f.Gate.REST(user).Get(ctx, "/manifests/"+account+"/"+app+"/"+view, &response); err != nil {
		return "", err
	}
	var status struct{ Problem *viewProblem }
	err := json.Unmarshal(response.Manifest.Status, &status)
	if status.Problem != nil {
		err = status.Problem
	}
	return string(response.Manifest.Status), err
}

type viewProblem struct{ ReasonCode, Message string }

func (p *viewProblem) Error() string { return p.ReasonCode + ": " + p.Message }

func hasStatus(err error, code int) bool {
	var status *testenv.StatusError
	return errors.As(err, &status) && status.Code == code
}

func deployment(image string) object {
	labels := object{"app": "web"}
	return object{"apiVersion": "apps/v1", "kind": "Deployment",
		"metadata": object{"name": "web", "namespace": namespace},
		"spec": object{"replicas": 2, "revisionHistoryLimit": 0, "selector": object{"matchLabels": labels},
			"template": object{"metadata": object{"labels": labels}, "spec": object{"containers": []object{{
				"name": "web", "image": image, "readinessProbe": object{"tcpSocket": object{"port": 8080}},
			}}}}}}
}

func (f *fixture) deployOldRelease(account string) {
	f.t.Helper()
	task, _, err := f.RESTAs(testenv.AdminUser).Run(must.Context(f.t, waitTimeout), testenv.Deploy(account, application,
		object{"apiVersion": "v1", "kind": "Namespace", "metadata": object{"name": namespace}}, deployment(oldImage),
		object{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
			"metadata": object{"name": "web", "namespace": namespace}, "spec": object{"podSelector": object{}}},
		object{"apiVersion": "v1", "kind": "Service", "metadata": object{"name": "web", "namespace": namespace},
			"spec": object{"selector": object{"app": "web"}, "ports": []object{{"port": 8080}}}}))
	must.NoError(f.t, err)
	if task.Status.Failed {
		f.t.Fatalf("deploy to %s: %s", account, task.Status.Status)
	}
	f.awaitImage(oldImage, account)
}

func (f *fixture) clusterIndex(account string) int {
	return slices.IndexFunc(f.Clusters, func(c testenv.KubeCluster) bool { return c.Account == account })
}

// awaitImage waits until the Deployment in each account's cluster runs only image.
func (f *fixture) awaitImage(image string, accounts ...string) {
	f.t.Helper()
	for _, account := range accounts {
		client, err := f.Kube(f.clusterIndex(account))
		must.NoError(f.t, err)
		f.wait(func(ctx context.Context) error {
			d, err := client.AppsV1().Deployments(namespace).Get(ctx, "web", metav1.GetOptions{})
			if err != nil {
				return err
			}
			if got, s := d.Spec.Template.Spec.Containers[0].Image, d.Status; got != image ||
				s.ObservedGeneration != d.Generation || s.UpdatedReplicas != s.Replicas || s.UnavailableReplicas > 0 {
				return fmt.Errorf("%s has image %s and status %v, want %s", account, got, &s, image)
			}
			return nil
		})
	}
}

// stopAgent stops an account's agent until the test ends.
func (f *fixture) stopAgent(account string) {
	f.t.Helper()
	agent := f.clusterIndex(account)
	must.NoError(f.t, f.Stop(f.t.Context(), "agent", agent, false))
	f.t.Cleanup(func() { must.NoError(f.t, f.Start(context.Background(), "agent", agent)) })
}

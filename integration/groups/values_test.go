package groups

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	valuesGroup         = "templated"
	replicasPlaceholder = "((fairlead.values.replicas))"
)

// valuesFixture deploys to a group that enables substitution.
type valuesFixture struct {
	*fixture

	app *scenario.Application
}

func (s *fixture) testValues(t *testing.T) {
	v := &valuesFixture{fixture: s, app: &scenario.Application{REST: s.REST, Account: valuesGroup, App: "values",
		Namespace: "values"}}
	ctx := must.Context(t, time.Minute)
	for _, kube := range s.clusters {
		must.NoError(t, (&scenario.Application{Kube: kube, Namespace: v.app.Namespace}).EnsureNamespace(ctx))
	}
	v.setGroup(t, "blue")
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		names, err := s.REST.Accounts(ctx)
		if err == nil && !slices.Contains(names, valuesGroup) {
			err = fmt.Errorf("Clouddriver has the accounts %v", names)
		}
		return err
	}))
	t.Run("versions follow the values", v.testVersions)
	t.Run("ReplicaSets are versioned as without values", v.testReplicaSetVersions)
	t.Run("source capacity", v.testSourceCapacity)
	t.Run("an autoscaler and a patch", v.testAutoscalerAndPatch)
	t.Run("traffic management", v.testTraffic)
	t.Run("invalid input", v.testInvalidInput)
}

// setGroup gives the last cluster its own number of replicas and its own color.
func (v *valuesFixture) setGroup(t *testing.T, color string) {
	t.Helper()
	admin, err := v.env.Bridges[0].AdminClient()
	must.NoError(t, err)
	_, err = admin.SetGroup(t.Context(), connect.NewRequest(&adminv1.SetGroupRequest{Definition: fmt.Sprintf(`{
		"name": %q, "accounts": ["demo*"], "substitute": true, "waves": [{"size": 1, "soak": "0s"}],
		"values": {"replicas": 1, "color": "red", "port": 80},
		"overrides": [{"accounts": [%q], "values": {"replicas": 2, "color": %q, "port": 81, "host": "a"}}]
	}`, valuesGroup, v.accounts[2], color)}))
	must.NoError(t, err)
}

func (v *valuesFixture) deploy(t *testing.T, manifests ...map[string]any) {
	t.Helper()
	_, err := v.app.Deploy(must.Context(t, 2*time.Minute), manifests...)
	must.NoError(t, err)
}

// expect compares what read returns for each cluster with want.
func (v *valuesFixture) expect(t *testing.T, read func(kubernetes.Interface) string, want ...string) {
	t.Helper()
	var got []string
	for _, kube := range v.clusters {
		got = append(got, read(kube))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the clusters have %q, want %q", got, want)
	}
}

func (v *valuesFixture) replicasOf(t *testing.T, name string) func(kubernetes.Interface) string {
	return func(kube kubernetes.Interface) string {
		d, err := kube.AppsV1().Deployments(v.app.Namespace).Get(t.Context(), name, metav1.GetOptions{})
		must.NoError(t, err)
		return fmt.Sprint(*d.Spec.Replicas)
	}
}

func (v *valuesFixture) manifest(apiVersion, kind, name, field string, content map[string]any) map[string]any {
	return map[string]any{"apiVersion": apiVersion, "kind": kind, field: content,
		"metadata": map[string]any{"name": name, "namespace": v.app.Namespace}}
}

func (v *valuesFixture) workload(kind, name string) map[string]any {
	spec := v.webDeployment(name, "")["spec"].(map[string]any)
	spec["replicas"] = replicasPlaceholder
	return v.manifest("apps/v1", kind, name, "spec", spec)
}

func (v *valuesFixture) service(name string, port any) map[string]any {
	return v.manifest("v1", "Service", name, "spec", map[string]any{
		"selector": map[string]any{"front": "((fairlead.values.color))"}, "ports": []any{map[string]any{"port": port}},
	})
}

func (v *valuesFixture) testVersions(t *testing.T) {
	ctx, namespace := t.Context(), v.app.Namespace
	manifests := v.app.Manifests(1, "((fairlead.values.color)) in ((fairlead.account))")
	manifests[2]["spec"].(map[string]any)["replicas"] = replicasPlaceholder
	manifests = append(manifests, v.manifest("v1", "Secret", "login",
		"stringData", map[string]any{"user": "((fairlead.values.color))"}))
	versions := func(kube kubernetes.Interface) string {
		d, err := kube.AppsV1().Deployments(namespace).Get(ctx, "values-web", metav1.GetOptions{})
		must.NoError(t, err)
		settings, err := kube.CoreV1().ConfigMaps(namespace).Get(ctx,
			d.Spec.Template.Spec.Volumes[0].ConfigMap.Name, metav1.GetOptions{})
		must.NoError(t, err)
		text := settings.Name + "=" + strings.Fields(settings.Data["setting"])[0]
		secrets, err := kube.CoreV1().Secrets(namespace).List(ctx, metav1.ListOptions{})
		must.NoError(t, err)
		for _, secret := range secrets.Items {
			// An embedded cluster does not move stringData to data.
			text += fmt.Sprintf(" %s=%s%s", secret.Name, secret.Data["user"], secret.StringData["user"])
		}
		return text
	}
	for range 2 {
		v.deploy(t, manifests...)
		const standard = "values-settings-v000=red login-v000=red"
		v.expect(t, versions, standard, standard, "values-settings-v000=blue login-v000=blue")
	}
	v.expect(t, v.replicasOf(t, "values-web"), "1", "1", "2")
	v.setGroup(t, "green")
	for range 2 {
		v.deploy(t, manifests...)
		const standard = "values-settings-v001=red login-v000=red login-v001=red"
		v.expect(t, versions, standard, standard,
			"values-settings-v001=green login-v000=blue login-v001=green")
	}
}

// testReplicaSetVersions compares a ReplicaSet with placeholders to one without. Clouddriver never reuses a version of
// either, because it annotates the pod template after it has compared the manifests.
func (v *valuesFixture) testReplicaSetVersions(t *testing.T) {
	literal := v.workload("ReplicaSet", "literal")
	literal["spec"].(map[string]any)["replicas"] = 1
	for range 2 {
		v.deploy(t, literal, v.workload("ReplicaSet", "workers"))
	}
	const standard = "literal-v000=1 literal-v001=1 workers-v000=1 workers-v001=1"
	v.expect(t, func(kube kubernetes.Interface) string {
		list, err := kube.AppsV1().ReplicaSets(v.app.Namespace).List(t.Context(), metav1.ListOptions{})
		must.NoError(t, err)
		var sets []string
		for _, set := range list.Items {
			if len(set.OwnerReferences) == 0 {
				sets = append(sets, fmt.Sprintf("%s=%d", set.Name, *set.Spec.Replicas))
			}
		}
		slices.Sort(sets)
		return strings.Join(sets, " ")
	}, standard, standard, "literal-v000=1 literal-v001=1 workers-v000=2 workers-v001=2")
}

func (v *valuesFixture) testSourceCapacity(t *testing.T) {
	ctx, manifest := must.Context(t, 2*time.Minute), v.workload("Deployment", "sized")
	manifest["metadata"].(map[string]any)["annotations"] = map[string]any{
		"strategy.spinnaker.io/use-source-capacity": "true",
	}
	for range 2 { // In the second deploy, Clouddriver overwrites the placeholder for every member.
		v.deploy(t, manifest)
		v.expect(t, v.replicasOf(t, "sized"), "1", "1", "2")
	}
	must.NoError(t, v.clusters[2].AppsV1().Deployments(v.app.Namespace).Delete(ctx, "sized", metav1.DeleteOptions{}))
	admin, err := v.env.Bridges[0].AdminClient()
	must.NoError(t, err)
	response, err := admin.SyncGroup(ctx, connect.NewRequest(&adminv1.SyncGroupRequest{Group: valuesGroup}))
	must.NoError(t, err)
	if response.Msg.GetError() != "" || len(response.Msg.GetOutdated()) > 0 {
		t.Errorf("unexpected sync result: %v", response.Msg)
	}
	v.expect(t, v.replicasOf(t, "sized"), "1", "1", "2")
}

func (v *valuesFixture) testAutoscalerAndPatch(t *testing.T) {
	ctx := must.Context(t, 2*time.Minute)
	autoscaler := v.manifest("autoscaling/v2", "HorizontalPodAutoscaler", "scaled",
		"spec", map[string]any{"minReplicas": replicasPlaceholder, "maxReplicas": 5,
			"scaleTargetRef": map[string]any{"apiVersion": "apps/v1", "kind": "Deployment", "name": "scaled"}})
	// Without metrics, an autoscaler never reports the replicas that it wants.
	autoscaler["metadata"].(map[string]any)["annotations"] = map[string]any{"fairlead.io/wait": "false"}
	v.deploy(t, v.workload("Deployment", "scaled"), autoscaler)
	task, _, err := v.REST.Run(ctx, testenv.Op{"patchManifest": map[string]any{
		"account": valuesGroup, "location": v.app.Namespace, "manifestName": "horizontalPodAutoscaler scaled",
		"options":   map[string]any{"mergeStrategy": "merge", "record": true},
		"patchBody": map[string]any{"spec": map[string]any{"maxReplicas": "((fairlead.values.port))"}},
	}})
	must.NoError(t, err)
	if task.Status.Failed {
		t.Fatal(&scenario.TaskError{Task: task})
	}
	v.expect(t, func(kube kubernetes.Interface) string {
		a, err := kube.AutoscalingV2().HorizontalPodAutoscalers(v.app.Namespace).Get(ctx, "scaled", metav1.GetOptions{})
		must.NoError(t, err)
		return fmt.Sprint(*a.Spec.MinReplicas, "-", a.Spec.MaxReplicas)
	}, "1-80", "1-80", "2-81")
}

func (v *valuesFixture) testTraffic(t *testing.T) {
	ctx := must.Context(t, 2*time.Minute)
	service, backend := v.service("front", "((fairlead.values.port))"), v.workload("ReplicaSet", "backend")
	backend["metadata"].(map[string]any)["annotations"] = map[string]any{
		"traffic.spinnaker.io/load-balancers": `["service front"]`,
	}
	// Clouddriver decodes the stage's own Service to read its selector.
	if _, err := v.app.Deploy(ctx, service, backend); err == nil ||
		!strings.Contains(err.Error(), "((fairlead.values.port))") {
		t.Errorf("unexpected task result: %v", err)
	}
	v.deploy(t, service)
	v.deploy(t, backend)
	v.expect(t, func(kube kubernetes.Interface) string {
		s, err := kube.CoreV1().Services(v.app.Namespace).Get(ctx, "front", metav1.GetOptions{})
		must.NoError(t, err)
		set, err := kube.AppsV1().ReplicaSets(v.app.Namespace).Get(ctx, "backend-v000", metav1.GetOptions{})
		must.NoError(t, err)
		return fmt.Sprint(s.Spec.Ports[0].Port, " ", set.Spec.Template.Labels["front"] == s.Spec.Selector["front"])
	}, "80 true", "80 true", "81 true")
}

func (v *valuesFixture) testInvalidInput(t *testing.T) {
	ctx := must.Context(t, 2*time.Minute)
	for text, want := range map[string]string{
		"((fairlead.values.host))": "has no default and no matching override in " + v.accounts[0] + " and " + v.accounts[1],
		"((fairlead.values.port))": "the field needs a string (write ((fairlead.values.port|string)))",
		"((fairlead.value.port))":  "did you mean ((fairlead.values.port))?",
	} {
		_, err := v.app.Deploy(ctx, v.manifest("v1", "ConfigMap", "invalid", "data", map[string]any{"a": text}))
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "nothing was changed") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
	v.expect(t, func(kube kubernetes.Interface) string {
		_, err := kube.CoreV1().ConfigMaps(v.app.Namespace).Get(ctx, "invalid-v000", metav1.GetOptions{})
		return fmt.Sprint(apierrors.IsNotFound(err))
	}, "true", "true", "true")
}

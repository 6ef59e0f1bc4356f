package embedded

import (
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"
)

// fieldOwners returns the manager, operation and subresource of each owner of a field.
func fieldOwners(t *testing.T, o metav1.Object, path ...any) (list []string) {
	t.Helper()
	for _, entry := range o.GetManagedFields() {
		var set fieldpath.Set
		if err := set.FromJSON(entry.FieldsV1.GetRawReader()); err != nil {
			t.Fatal(err)
		}
		if set.Has(fieldpath.MakePathOrDie(path...)) {
			list = append(list, fmt.Sprint(entry.Manager, " ", entry.Operation, " ", entry.Subresource))
		}
	}
	slices.Sort(list)
	return list
}

func TestApply_ConflictsUnlessForced(t *testing.T) {
	client := newClientset(t, Start(t)).AppsV1().Deployments("default")
	apply := func(manager string, replicas int, force bool) (*appsv1.Deployment, error) {
		body := fmt.Appendf(nil, `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web"},"spec":{"replicas":%d,"selector":{"matchLabels":{"app":"web"}},
			"template":{"metadata":{"labels":{"app":"web"}},"spec":{"containers":[{"name":"main","image":"web:1"}]}}}}`, replicas)
		return client.Patch(
			t.Context(), "web", types.ApplyPatchType, body, metav1.PatchOptions{FieldManager: manager, Force: &force},
		)
	}
	created, err := apply("alice", 2, false)
	if err != nil || created.Spec.Template.Spec.DNSPolicy == "" {
		t.Fatalf("an apply does not create a deployment with its defaults: %v, %+v", err, created)
	}
	reapplied, err := apply("alice", 2, false)
	if err != nil || reapplied.ResourceVersion != created.ResourceVersion {
		t.Errorf("applied again: %v, version %s after %s", err, reapplied.ResourceVersion, created.ResourceVersion)
	}
	_, err = apply("bob", 3, false)
	if want := `Apply failed with 1 conflict: conflict with "alice": .spec.replicas`; !apierrors.IsConflict(err) ||
		err.Error() != want {
		t.Errorf("apply to a field of another manager: %v", err)
	}
	forced, err := apply("bob", 3, true)
	if err != nil {
		t.Fatal(err)
	}
	if owners := fieldOwners(t, forced, "spec", "replicas"); !slices.Equal(owners, []string{"bob Apply "}) {
		t.Errorf("a forced field belongs to %v", owners)
	}
	if owners := fieldOwners(t, forced, "spec", "selector"); !slices.Equal(owners, []string{"alice Apply ",
		"bob Apply "}) {
		t.Errorf("a field that both apply belongs to %v", owners)
	}
}

func TestScale_TakesOwnershipOfReplicas(t *testing.T) {
	client := newClientset(t, Start(t)).AppsV1().Deployments("default")
	if _, err := client.Create(t.Context(), newDeployment("web"),
		metav1.CreateOptions{FieldManager: "alice"}); err != nil {
		t.Fatal(err)
	}
	scale, err := client.GetScale(t.Context(), "web", metav1.GetOptions{})
	if err != nil || scale.Spec.Replicas != 1 || scale.Status.Selector != "app=web" {
		t.Fatalf("its scale: %v, %+v", err, scale)
	}
	scale.Spec.Replicas = 4
	if _, err := client.UpdateScale(t.Context(), "web", scale, metav1.UpdateOptions{FieldManager: "bob"}); err != nil {
		t.Fatal(err)
	}
	scaled, err := client.Get(t.Context(), "web", metav1.GetOptions{})
	if err != nil || *scaled.Spec.Replicas != 4 || scaled.Generation != 2 {
		t.Fatalf("scaled: %v, %+v", err, scaled)
	}
	if owners := fieldOwners(t, scaled, "spec", "replicas"); !slices.Equal(owners, []string{"bob Update scale"}) {
		t.Errorf("the replicas belong to %v", owners)
	}
}

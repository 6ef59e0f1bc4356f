package embedded

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// createOwnerChain creates three ConfigMaps, each of which owns the next.
func createOwnerChain(t *testing.T, client *kubernetes.Clientset) typedcorev1.ConfigMapInterface {
	t.Helper()
	maps := client.CoreV1().ConfigMaps("default")
	var owner []metav1.OwnerReference
	for _, name := range []string{"mother", "daughter", "granddaughter"} {
		created, err := maps.Create(t.Context(), &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: name, OwnerReferences: owner},
		}, metav1.CreateOptions{})
		if err != nil {
			t.Fatal(err)
		}
		blocks := true
		owner = []metav1.OwnerReference{
			{APIVersion: "v1", Kind: "ConfigMap", Name: name, UID: created.UID, BlockOwnerDeletion: &blocks},
		}
	}
	return maps
}

func isDeleted(t *testing.T, maps typedcorev1.ConfigMapInterface, name string) func() bool {
	return func() bool {
		_, err := maps.Get(t.Context(), name, metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	}
}

func TestDelete_CascadesToDependents(t *testing.T) {
	for _, policy := range []metav1.DeletionPropagation{
		metav1.DeletePropagationBackground, metav1.DeletePropagationForeground,
	} {
		t.Run(string(policy), func(t *testing.T) {
			maps := createOwnerChain(t, newClientset(t, Start(t)))
			if err := maps.Delete(t.Context(), "mother", metav1.DeleteOptions{PropagationPolicy: &policy}); err != nil {
				t.Fatal(err)
			}
			for _, name := range []string{"mother", "daughter", "granddaughter"} {
				must.Eventually(t, 30*time.Second, name+" is deleted", isDeleted(t, maps, name))
			}
		})
	}
}

func TestDelete_ForegroundWaitsForDependents(t *testing.T) {
	maps := createOwnerChain(t, newClientset(t, Start(t)))
	hold := []byte(`{"metadata":{"finalizers":["example.com/hold"]}}`)
	if _, err := maps.Patch(t.Context(), "granddaughter", types.MergePatchType, hold,
		metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	policy := metav1.DeletePropagationForeground
	if err := maps.Delete(t.Context(), "mother", metav1.DeleteOptions{PropagationPolicy: &policy}); err != nil {
		t.Fatal(err)
	}
	must.Eventually(t, 30*time.Second, "the granddaughter is terminating", func() bool {
		held, err := maps.Get(t.Context(), "granddaughter", metav1.GetOptions{})
		return err == nil && held.DeletionTimestamp != nil
	})
	if isDeleted(t, maps, "mother")() {
		t.Error("the mother was deleted before the granddaughter")
	}
	if _, err := maps.Patch(t.Context(), "granddaughter", types.MergePatchType, []byte(
		`{"metadata":{"finalizers":null}}`,
	), metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	must.Eventually(t, 30*time.Second, "the mother is deleted", isDeleted(t, maps, "mother"))
}

func TestDelete_OrphanKeepsDependents(t *testing.T) {
	maps := createOwnerChain(t, newClientset(t, Start(t)))
	policy := metav1.DeletePropagationOrphan
	if err := maps.Delete(t.Context(), "mother", metav1.DeleteOptions{PropagationPolicy: &policy}); err != nil {
		t.Fatal(err)
	}
	must.Eventually(t, 30*time.Second, "the mother is deleted", isDeleted(t, maps, "mother"))
	daughter, err := maps.Get(t.Context(), "daughter", metav1.GetOptions{})
	if err != nil || len(daughter.OwnerReferences) > 0 || daughter.DeletionTimestamp != nil {
		t.Errorf("the daughter: %v, %+v", err, daughter)
	}
}

func TestDelete_ChecksUIDPrecondition(t *testing.T) {
	maps := createOwnerChain(t, newClientset(t, Start(t)))
	other := types.UID("another")
	if err := maps.Delete(
		t.Context(), "mother", metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &other}},
	); !apierrors.IsConflict(err) {
		t.Errorf("delete with the wrong UID: %v", err)
	}
}

func TestNamespace_DeletesContentBeforeRemoval(t *testing.T) {
	client := newClientset(t, Start(t))
	namespaces, maps := client.CoreV1().Namespaces(), client.CoreV1().ConfigMaps("team")
	if _, err := namespaces.Create(
		t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "team"}}, metav1.CreateOptions{},
	); err != nil {
		t.Fatal(err)
	}
	if _, err := client.CoreV1().ServiceAccounts("team").Get(t.Context(), "default", metav1.GetOptions{}); err != nil {
		t.Errorf("a new namespace: %v", err)
	}
	held := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "held", Finalizers: []string{"example.com/hold"}}}
	if _, err := maps.Create(t.Context(), held, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := namespaces.Delete(t.Context(), "team", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	_, err := maps.Create(
		t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "late"}}, metav1.CreateOptions{},
	)
	if !apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		t.Errorf("create in a terminating namespace: %v", err)
	}
	if _, err := maps.Patch(
		t.Context(), "held", types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{},
	); err != nil {
		t.Fatal(err)
	}
	must.Eventually(t, 30*time.Second, "the namespace is deleted", func() bool {
		_, err := namespaces.Get(t.Context(), "team", metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	})
}

func TestNamespace_UpdateKeepsFinalizers(t *testing.T) {
	client := newClientset(t, Start(t))
	namespaces := client.CoreV1().Namespaces()
	bare := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "team"}}
	if _, err := namespaces.Create(t.Context(), bare, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	written, err := namespaces.Update(t.Context(), bare, metav1.UpdateOptions{})
	if err != nil || len(written.Spec.Finalizers) != 1 {
		t.Fatalf("written without finalizers: %v, %+v", err, written)
	}
	if err := namespaces.Delete(t.Context(), "team", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	must.Eventually(t, 30*time.Second, "the namespace is empty", func() bool {
		list, err := client.CoreV1().ConfigMaps("team").List(t.Context(), metav1.ListOptions{})
		return err == nil && len(list.Items) == 0
	})
}

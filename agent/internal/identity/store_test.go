package identity_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	authenticationv1 "k8s.io/api/authentication/v1"

	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// TestSecretStore_WorksWithDocumentedRBAC checks the documented permissions against a real API server.
func TestSecretStore_WorksWithDocumentedRBAC(t *testing.T) {
	admin, err := clientcmd.BuildConfigFromFlags("", testenv.Kube(t).Kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	kube, err := kubernetes.NewForConfig(admin)
	if err != nil {
		t.Fatal(err)
	}
	ctx, namespace := t.Context(), "keeps"
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err = kube.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}},
		metav1.CreateOptions{})
	check(err)
	for _, name := range []string{"agent", "stranger"} {
		_, err = kube.CoreV1().ServiceAccounts(namespace).Create(ctx,
			&corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
		check(err)
	}
	_, err = kube.RbacV1().Roles(namespace).Create(ctx, &rbacv1.Role{ObjectMeta: metav1.ObjectMeta{Name: "keep"},
		Rules: []rbacv1.PolicyRule{
			{APIGroups: []string{""}, Resources: []string{"secrets"}, ResourceNames: []string{"certificate"},
				Verbs: []string{"get", "update"}},
			{APIGroups: []string{""}, Resources: []string{"secrets"}, Verbs: []string{"create"}},
		}}, metav1.CreateOptions{})
	check(err)
	_, err = kube.RbacV1().RoleBindings(namespace).Create(ctx,
		&rbacv1.RoleBinding{ObjectMeta: metav1.ObjectMeta{Name: "keep"},
			RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: "keep"},
			Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: namespace, Name: "agent"}}},
		metav1.CreateOptions{})
	check(err)
	storeFor := func(name string) *identity.SecretStore {
		t.Helper()
		token, err := kube.CoreV1().ServiceAccounts(namespace).CreateToken(ctx, name, &authenticationv1.TokenRequest{},
			metav1.CreateOptions{})
		check(err)
		access := rest.AnonymousClientConfig(admin)
		access.BearerToken = token.Status.Token
		k, err := identity.NewSecretStore(access, namespace, "certificate")
		check(err)
		return k
	}
	store := storeFor("agent")
	must.Eventually(t, time.Minute, "the API server applies the RoleBinding", func() bool {
		_, err := store.Load(ctx)
		return err == nil
	})
	// Replicas that start together agree on one key.
	results := make([]string, 4)
	var group sync.WaitGroup
	for i := range results {
		group.Go(func() {
			stored, err := store.SaveIfAbsent(ctx, []byte{byte('a' + i)})
			if err != nil {
				t.Error(err)
			}
			results[i] = string(stored)
		})
	}
	group.Wait()
	for _, stored := range results {
		if stored != results[0] {
			t.Errorf("replicas disagree: %q", results)
		}
	}
	check(store.Save(ctx, nil))
	c := identity.NewCredential(store, "agent")
	request, _, err := c.CreateCSR(ctx)
	check(err)
	check(c.SetCertificate(ctx, time.Now(), "flt_one", signCSR(t, request), 24*time.Hour, 16*time.Hour))
	next := identity.NewCredential(storeFor("agent"), "agent")
	check(next.Load(ctx))
	if cert, due := next.Certificate(time.Now()); cert == nil || due {
		t.Error("the next process finds nothing")
	}
	checkReplicasAgree(t, store, 3)
	checkRepair(t, c, store)
	check(kube.CoreV1().Secrets(namespace).Delete(ctx, "certificate", metav1.DeleteOptions{}))
	if repaired, err := c.RepairStore(ctx); !repaired || err != nil {
		t.Errorf("deleted Secret: got %t and %v", repaired, err)
	}
	if err := identity.NewCredential(storeFor("stranger"), "agent").Load(ctx); err == nil ||
		!strings.Contains(err.Error(),
			"needs a Role with permission to create Secrets and to get and update this Secret") ||
		!strings.Contains(err.Error(), "clouddriver.auth.certificateSecret keeps/certificate") {
		t.Errorf("without permissions: %v", err)
	}
}

// checkRepair checks that c restores an emptied store once, and does not overwrite another key.
func checkRepair(t *testing.T, c *identity.Credential, store identity.Store) {
	t.Helper()
	must.NoError(t, store.Save(t.Context(), nil))
	for _, want := range []bool{true, false} {
		if repaired, err := c.RepairStore(t.Context()); repaired != want || err != nil {
			t.Errorf("got %t and %v, want %t", repaired, err, want)
		}
	}
	must.NoError(t, store.Save(t.Context(), nil))
	must.NoError(t, identity.NewCredential(store, "other").Load(t.Context()))
	for range 2 { // Only a successful check may be remembered.
		if _, err := c.RepairStore(t.Context()); reasoncode.FromError(err) != reasoncode.Mismatch {
			t.Errorf("another key: got %v", err)
		}
	}
}

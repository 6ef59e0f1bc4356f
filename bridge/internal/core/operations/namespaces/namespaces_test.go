package namespaces

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func manifest(apiVersion, kind, namespace string) string {
	return fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":"shop","namespace":%q}}`, apiVersion, kind,
		namespace)
}

func TestCheckCommand_AllowsOnlyTheAccountsNamespaces(t *testing.T) {
	const apply, foreign, cluster, unknown = "apply -o json -f -", "not one of them", "cluster-scoped", "not known"
	own, other := manifest("v1", "Secret", "shop"), manifest("v1", "Secret", "billing")
	facts := &linkv1.Facts{CustomResources: []*linkv1.CustomResource{
		{KubernetesKind: "Widget.example.com", Namespaced: true}, {KubernetesKind: "Role.iam.example.com"}}}
	declared := []*linkv1.CustomResource{{KubernetesKind: "Role.iam.example.com", Namespaced: true},
		{KubernetesKind: "Gadget.example.com", Namespaced: true}}
	for _, c := range []struct{ command, stdin, want string }{
		{"get secret db -n shop -o json", "", ""},
		{"get po,deploy.apps,cm -n shop -o json", "", ""},
		{"get namespace shop -o json", "", ""},
		{"get widgets.example.com -n shop -o json", "", ""},
		{"get gadget.v1.example.com -n shop -o json", "", ""},
		{"logs web -n shop", "", ""},
		{"rollout undo deploy/web -n shop", "", ""},
		{apply, own, ""},
		{apply + " -n shop", manifest("example.com/v1", "Widget", ""), ""},

		{"get secret db -n billing -o json", "", foreign},
		{"get secret db -n %62illing -o json", "", foreign},
		{"get events -n billing -o json", "", foreign},
		{"get ns/shop ns/billing -n shop -o json", "", foreign},
		{"logs deploy/web -n billing", "", foreign},
		{"top pod -n billing", "", foreign},
		{"delete secret -l a=b -n billing", "", foreign},
		{"patch secret db -p {} -n billing", "", foreign},
		{"scale deploy/web --replicas=0 -n billing", "", foreign},
		{"rollout history deploy/web -n billing", "", foreign},
		{"rollout restart deploy/web -n billing", "", foreign},
		{"create -o json -f - -n shop", other, foreign},
		{"replace -o json -f -", own + other, foreign},
		{apply, other + own, foreign},
		{"get ns/billing ns/shop -n shop -o json", "", foreign},
		{apply + " -l a=b", other, foreign},
		{apply, "kind: List\napiVersion: v1\nitems: [" + own + "]\n---\n" +
			"kind: List\napiVersion: v1\nitems: [" + other + "]", foreign},
		{apply, `{"apiVersion":"v1","kind":"SecretList","items":[{"metadata":{"name":"a","namespace":"billing"}}]}`, foreign},
		{apply, strings.TrimSuffix(own, "}") + `,"metadata":{"name":"a","namespace":"billing"}}`, foreign},

		{"get secret db -o json", "", "namespace is required"},
		{apply, manifest("v1", "Secret", ""), "namespace is required"},
		{"get secrets -A -n shop -o json", "", "--all-namespaces"},
		{"get pods,nodes -n shop -o json", "", cluster},
		{"get pod/a node/b -n shop -o json", "", cluster},
		{"get namespaces -n shop -o json", "", cluster},
		{"get roles.v1beta1. -n shop -o json", "", cluster},
		{apply, manifest("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", "shop"), cluster},
		{apply, manifest("iam.example.com/v1", "Role", "shop"), unknown},
		{"get all -n shop -o json", "", unknown},
		{"get widgets -n shop -o json", "", unknown},
		{"get roles.iam -n shop -o json", "", unknown},
		{"delete namespace shop", "", "changes a Namespace"},
		{apply, manifest("v1", "Namespace", "shop"), "changes a Namespace"},
		{apply, manifest("v1", "Namespace", "shop") + own, "changes a Namespace"},
		{apply, own + "[", "not a valid"},
		{apply, "[", "not a valid"},
	} {
		op, isMutation, err := kubectl.Parse(strings.Fields(c.command), []byte(c.stdin))
		must.NoError(t, err)
		for _, declaration := range []*linkv1.Account{{Namespaces: []string{"shop"}, CustomResources: declared},
			{OmitNamespaces: []string{"billing"}, CustomResources: declared}} {
			err := checkCommand(call.Account{Declaration: declaration, ClusterInfo: facts}, op, isMutation)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s %s: got %v, want %q", c.command, c.stdin, err, c.want)
			}
		}
		must.NoError(t, checkCommand(call.Account{Declaration: &linkv1.Account{}}, op, isMutation))
	}
}

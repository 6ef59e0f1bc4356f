package regressions

import (
	"fmt"
	"testing"
)

// deployerRole omits NetworkPolicies, which are cached by default.
const deployerRole = `{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRole","metadata":{"name":"deployer"},
"rules":[{"apiGroups":["","apps","batch"],"resources":["*"],"verbs":["*"]},
 {"apiGroups":["networking.k8s.io"],"resources":["ingresses"],"verbs":["*"]}]}`

// A preview environment is deleted together with its RoleBinding, and later created again. The account may not read
// namespaces. See https://github.com/argoproj-labs/argocd-operator/issues/755.
func TestDeletedNamespace_DelaysNoOtherAndRecovers(t *testing.T) {
	f := startListingFixture(t,
		map[string]any{"namespaces": []string{"preview", "shop"}, "onlyNamespacedResources": true})
	createNamespace := func(name string) {
		f.kubectl(fmt.Sprintf(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":%[1]q}}
{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"RoleBinding","metadata":{"name":"agent","namespace":%[1]q},
 "roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"ClusterRole","name":"deployer"},
 "subjects":[{"kind":"ServiceAccount","name":"fairlead-agent","namespace":"kube-system"}]}`, name),
			"create", "--validate=false", "-f", "-")
	}
	f.kubectl(deployerRole, "create", "--validate=false", "-f", "-")
	createNamespace("shop")
	createNamespace("preview")
	f.kubectl("", "delete", "clusterrolebinding", "fairlead-agent")
	f.restartAgent()
	f.deploy("preview", "first")
	// The agent started as an administrator, so the smaller role is a loss until it is acknowledged.
	f.awaitMatch(func() string {
		f.awaitOutput(0, "account acknowledge ACCOUNT", "Accepted")
		return f.awaitOutput(0, "account show ACCOUNT", `KINDS FAILING +networkPolicy\n`)
	}, `HEALTH +Healthy`)
	expectOnlyOmittedKind := func() {
		t.Helper()
		for n := range f.env.Bridges {
			f.awaitOutput(n, "account show ACCOUNT", `HEALTH +Healthy`, `NAMESPACES +2\n`,
				`KINDS FAILING +networkPolicy\n`, `fix +.*omitKinds`)
			f.awaitOutput(n, "doctor", `cannot list or watch networkPolicy`)
		}
	}
	expectOnlyOmittedKind()

	f.kubectl("", "delete", "namespace", "preview")
	f.awaitRows("deployment", "%:preview:%", 0)
	f.restartAgent()
	f.deploy("shop", "second")
	for n := range f.env.Bridges {
		f.awaitOutput(n, "account show ACCOUNT", `HEALTH +Degraded`, `NAMESPACES +1 of 2`,
			`cannot cache namespace preview: .*may have been deleted`, `fix +restore the namespace`)
	}

	createNamespace("preview")
	f.deploy("preview", "third")
	expectOnlyOmittedKind()
}

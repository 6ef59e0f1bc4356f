package problems

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func accessRows() []row {
	return []row{
		{"agent in a slow crash loop", crashLoop(10*time.Second, 20*time.Second), reasoncode.AgentUnstable, "restart"},
		{"agent in a fast crash loop", crashLoop(5*time.Second, time.Second), reasoncode.AgentUnstable, "restart"},
		{"cluster write access lost", writeAccessLost, reasoncode.AccessLost, "patch deployments"},
		{"cluster pod access lost", podAccessLost, reasoncode.AccessLost, "list pods"},
		{"account namespace mistyped", namespaceMistyped, reasoncode.NamespaceMissing, "shpo"},
		{"account namespace deleted", namespaceDeleted, reasoncode.NamespaceMissing, "namespace"},
		{"agent replicas disagree", replicasDisagree, reasoncode.Mismatch, `settings \(namespaces\)`},
	}
}

func crashLoop(uptime, downtime time.Duration) func(*testCase) fault {
	return func(c *testCase) fault {
		a := c.joinedAgent()
		var stop func()
		return fault{repair: func() { stop() }, inject: func() {
			stop = repeat(uptime, func() {
				a.newestPod().stop()
				time.Sleep(downtime)
				a.startPod()
			})
		}}
	}
}

func writeAccessLost(c *testCase) fault {
	all := []string{"*"}
	return reduceAccess(c, rbacv1.PolicyRule{APIGroups: all, Resources: all, Verbs: []string{"get", "list", "watch"}})
}

func podAccessLost(c *testCase) fault {
	all := []string{"*"}
	return reduceAccess(c,
		rbacv1.PolicyRule{Verbs: all, Resources: all,
			APIGroups: []string{"apps", "batch", "autoscaling", "networking.k8s.io", "apiextensions.k8s.io"}},
		rbacv1.PolicyRule{Verbs: all, APIGroups: []string{""},
			Resources: []string{"namespaces", "services", "configmaps", "secrets", "events"}})
}

// reduceAccess leaves an account only the given rules.
func reduceAccess(c *testCase, rules ...rbacv1.PolicyRule) fault {
	a := c.joinedAgent()
	rbac := a.kube.RbacV1()
	meta := metav1.ObjectMeta{Name: a.name + "-reduced"}
	_, err := rbac.ClusterRoles().Create(c.t.Context(), &rbacv1.ClusterRole{ObjectMeta: meta, Rules: rules},
		metav1.CreateOptions{})
	must.NoError(c.t, err)
	_, err = rbac.ClusterRoleBindings().Create(c.t.Context(), &rbacv1.ClusterRoleBinding{ObjectMeta: meta,
		RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: meta.Name},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: a.name, Namespace: metav1.NamespaceSystem}},
	}, metav1.CreateOptions{})
	must.NoError(c.t, err)
	c.expectDeploy(c.account) // Meanwhile, the agent reports its initial permissions.

	return fault{repair: a.createKubeconfig, inject: func() {
		must.NoError(c.t, rbac.ClusterRoleBindings().Delete(c.t.Context(), a.name, metav1.DeleteOptions{}))
	}}
}

func namespaceMistyped(c *testCase) fault {
	return joinWithSetting(c.ownAgent(), "namespaces", []string{"default", "shpo"})
}

func namespaceDeleted(c *testCase) fault {
	a := c.ownAgent()
	namespaces := a.kube.CoreV1().Namespaces()
	_, err := namespaces.Create(c.t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: a.name}},
		metav1.CreateOptions{})
	must.NoError(c.t, err)
	a.account["namespaces"] = []string{"default", a.name}
	a.join()

	return fault{
		inject: func() { must.NoError(c.t, namespaces.Delete(c.t.Context(), a.name, metav1.DeleteOptions{})) },
		repair: func() {
			a.account["namespaces"] = []string{"default"}
			a.reload()
		},
	}
}

func replicasDisagree(c *testCase) fault {
	a := c.joinedAgent()
	return fault{repair: func() { a.newestPod().stop() }, inject: func() {
		a.account["namespaces"] = []string{"kube-public"}
		a.startPod()
	}}
}

package monitoring_test

import (
	"context"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// pollsAlert is the only alert that can fire only in polling mode.
const pollsAlert = "FairleadPollsFailing"

// TestMonitoring_DetectsDeniedPolls makes a real API server deny the polls of a Clouddriver that caches in Redis.
func TestMonitoring_DetectsDeniedPolls(t *testing.T) {
	s := &fixture{t: t, Env: testenv.UpForTest(t, testenv.Options{Cache: testenv.RedisCache, WithoutKubectl: true,
		Configure: func(config map[string]any) {
			section(config, "redis")["poll"] = map[string]any{"intervalSeconds": 4, "errorIntervalSeconds": 4}
		}})}
	p := newPrometheus(t, target{"bridge", "bridge-0", s.Bridges[0].Metrics},
		target{"agent", "agent-0", s.Agents[0].Metrics})
	ctx, app := must.Context(t, waitTimeout), s.application("polled")
	_, err := app.Deploy(ctx, app.Manifests(1, "one")...)
	must.NoError(t, err)
	_, _, err = app.AwaitViews(ctx, scenario.Running(1))
	must.NoError(t, err)
	if p.scrape(); len(p.alerts) > 0 {
		t.Fatalf("alerts are active without a fault: %v", p.alerts)
	}

	s.expectAlert(p, fault{description: "the agent loses its permission to list pods", alert: pollsAlert,
		inject: func(ctx context.Context) {
			s.createRoleWithoutPods(ctx)
			s.bindRole(ctx, "fairlead-agent", roleWithoutPods)
		},
		repair: func(ctx context.Context) { s.bindRole(ctx, "fairlead-agent", "cluster-admin") }})
	s.awaitNoAlerts(p)
}

// roleWithoutPods is a ClusterRole that allows all cached kinds except pods.
const roleWithoutPods = "without-pods"

func (s *fixture) createRoleWithoutPods(ctx context.Context) {
	_, err := s.kube().RbacV1().ClusterRoles().Create(ctx, &rbacv1.ClusterRole{
		ObjectMeta: metav1.ObjectMeta{Name: roleWithoutPods},
		Rules: []rbacv1.PolicyRule{
			{APIGroups: []string{"apps", "batch", "networking.k8s.io", "apiextensions.k8s.io"},
				Resources: []string{"*"}, Verbs: []string{"*"}},
			{APIGroups: []string{""}, Resources: []string{"services", "namespaces"}, Verbs: []string{"*"}},
			{NonResourceURLs: []string{"*"}, Verbs: []string{"*"}},
		}}, metav1.CreateOptions{})
	must.NoError(s.t, err)
}

// bindRole replaces the ClusterRole of a service account in kube-system.
func (s *fixture) bindRole(ctx context.Context, serviceAccount, role string) {
	bindings := s.kube().RbacV1().ClusterRoleBindings()
	must.NoError(s.t, bindings.Delete(ctx, serviceAccount, metav1.DeleteOptions{}))
	_, err := bindings.Create(ctx, &rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: serviceAccount},
		RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: serviceAccount,
			Namespace: metav1.NamespaceSystem}}}, metav1.CreateOptions{})
	must.NoError(s.t, err)
}

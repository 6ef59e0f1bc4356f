package differential

import (
	"context"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// start prepares a pipeline's namespace, starts the pipeline, and returns the ID of its execution.
func (s *suite) start(ctx context.Context, t *testing.T, p *pipeline) string {
	t.Helper()
	s.createNamespace(ctx, t, p)
	if p.quotaHeldFor > 0 {
		s.occupyQuota(ctx, t, p)
	}
	if p.maxPods > 0 {
		s.createQuota(ctx, t, p)
	}

	var stages []object
	for _, step := range p.steps {
		stages = append(stages, step.stage)
	}
	id, err := s.orca.Start(ctx, application, p.namespace, stages...)
	must.NoError(t, err)
	return id
}

// createNamespace creates a namespace that is deleted when the test ends, to make room on the node.
func (s *suite) createNamespace(ctx context.Context, t *testing.T, p *pipeline) {
	t.Helper()
	namespaces := s.kube.CoreV1().Namespaces()
	_, err := namespaces.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
		Name: p.namespace, Labels: map[string]string{slowWebhookLabel: fmt.Sprint(p.hasSlowWebhook)},
	}}, metav1.CreateOptions{})
	must.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		must.NoError(t, namespaces.Delete(ctx, p.namespace, metav1.DeleteOptions{}))
	})

	// The API server rejects pods until the service account exists.
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		_, err := s.kube.CoreV1().ServiceAccounts(p.namespace).Get(ctx, "default", metav1.GetOptions{})
		return err
	}))
}

// occupyQuota starts a pod that completes after quotaHeldFor, and thereby releases its quota.
func (s *suite) occupyQuota(ctx context.Context, t *testing.T, p *pipeline) {
	t.Helper()
	spec := with(p.podSpec(release{script: sleepScript(p.quotaHeldFor)}), object{"restartPolicy": "Never"})
	pod := &unstructured.Unstructured{Object: p.manifest("v1", "Pod", "other", object{"spec": spec})}
	_, err := s.dynamic.Resource(corev1.SchemeGroupVersion.WithResource("pods")).Namespace(p.namespace).
		Create(ctx, pod, metav1.CreateOptions{})
	must.NoError(t, err)
}

// createQuota returns when the quota is in effect.
func (s *suite) createQuota(ctx context.Context, t *testing.T, p *pipeline) {
	t.Helper()
	quotas := s.kube.CoreV1().ResourceQuotas(p.namespace)
	hard := corev1.ResourceList{corev1.ResourcePods: *resource.NewQuantity(int64(p.maxPods), resource.DecimalSI)}
	_, err := quotas.Create(ctx, &corev1.ResourceQuota{
		ObjectMeta: metav1.ObjectMeta{Name: "pods"}, Spec: corev1.ResourceQuotaSpec{Hard: hard},
	}, metav1.CreateOptions{})
	must.NoError(t, err)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		quota, err := quotas.Get(ctx, "pods", metav1.GetOptions{})
		if err == nil && len(quota.Status.Used) == 0 {
			return fmt.Errorf("the quota of namespace %s has no status", p.namespace)
		}
		return err
	}))
}

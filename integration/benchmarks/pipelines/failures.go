package pipelines

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	// failureStartInterval separates the starts of broken deploys, so that they do not compete for CPU time.
	failureStartInterval = 500 * time.Millisecond
	// failureGracePeriod is how long after fail-after a stage on the agent account times out. It ends the stage if the
	// cause is not detected.
	failureGracePeriod = 30 * time.Second
)

// These are the namespaces of the broken deploys. The quota of fullNamespace allows no pods.
const (
	failuresNamespace = "failures"
	fullNamespace     = "failures-quota"
)

// failureCause is a Deployment whose pods never become ready. Package controllers describes how the embedded cluster
// simulates each cause.
type failureCause struct {
	name, namespace, image string
	// container and pod hold additional fields of the container and the pod spec.
	container, pod object
}

func failureCauses() []failureCause {
	return []failureCause{
		{name: "Image pull error", image: "web:missing"},
		{name: "Crash loop", image: "web:crash"},
		{name: "Out of memory", image: "web:oom"},
		{name: "Missing ConfigMap",
			container: object{"envFrom": []object{{"configMapRef": object{"name": "settings"}}}}},
		{name: "Missing Secret", pod: object{
			"volumes": []object{{"name": "data", "secret": object{"secretName": "credentials"}}},
		}, container: object{"volumeMounts": []object{{"name": "data", "mountPath": "/data"}}}},
		{name: "Unschedulable", container: object{"resources": object{"requests": object{"cpu": "64"}}}},
		{name: "Failing probe", image: "web:unready", container: object{
			"startupProbe": object{"httpGet": object{"path": "/ready", "port": 8080}, "periodSeconds": 1,
				"failureThreshold": 1},
		}},
		{name: "Denied by quota", namespace: fullNamespace},
		{name: "Denied by admission", container: object{"securityContext": object{"privileged": true}}},
		{name: "Unbound volume claim", pod: object{
			"volumes": []object{{"name": "data", "persistentVolumeClaim": object{"claimName": "data"}}},
		}},
	}
}

// stage returns a stage that deploys the cause as the Deployment name.
func (c failureCause) stage(account, name string, annotations object, timeout time.Duration) object {
	container := object{"name": "main", "image": cmp.Or(c.image, "web:1")}
	maps.Copy(container, c.container)
	podSpec := object{"containers": []object{container}}
	maps.Copy(podSpec, c.pod)
	stage := orca.DeployStage(account, deployment(cmp.Or(c.namespace, failuresNamespace), name, annotations, podSpec))
	stage["stageTimeoutMs"] = timeout.Milliseconds()
	return stage
}

// failureResult holds the executions of one cause on both accounts.
type failureResult struct {
	cause        string
	stock, agent orca.Execution
}

// measureFailures deploys every cause to both accounts, and waits until all stages have ended.
func (b *bench) measureFailures(ctx context.Context, stock, agent string) (results []failureResult, err error) {
	logf("running broken deploys")
	causes := failureCauses()
	var stages []object
	for i, c := range causes {
		stages = append(stages, c.stage(stock, fmt.Sprint("stock-", i), object{}, b.stockTimeout))
	}
	annotations := object{"fairlead.io/fail-after": b.failAfter.String()}
	for i, c := range causes {
		stages = append(stages, c.stage(agent, fmt.Sprint("web-", i), annotations, b.failAfter+failureGracePeriod))
	}
	run := func() error {
		if err := b.prepareFailures(ctx); err != nil {
			return err
		}
		var ids []string
		for _, stage := range stages {
			id, err := b.orca.Start(ctx, stage)
			if err = cmp.Or(err, backoff.Sleep(ctx, failureStartInterval)); err != nil {
				return err
			}
			ids = append(ids, id)
		}
		executions, err := b.orca.Wait(ctx, ids...)
		if err != nil {
			return err
		}
		for i, c := range causes {
			results = append(results, failureResult{c.name, executions[i], executions[len(causes)+i]})
		}
		return nil
	}
	err = b.inNamespace(ctx, failuresNamespace, func() error { return b.inNamespace(ctx, fullNamespace, run) })
	return results, err
}

// prepareFailures creates the admission policy, the quota and the claim that some causes need.
func (b *bench) prepareFailures(ctx context.Context) error {
	core := b.kube.CoreV1()
	const enforceBaseline = `{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":"baseline"}}}`
	if _, err := core.Namespaces().Patch(ctx, failuresNamespace, types.MergePatchType, []byte(enforceBaseline),
		metav1.PatchOptions{}); err != nil {
		return err
	}
	if _, err := core.ResourceQuotas(fullNamespace).Create(ctx, &corev1.ResourceQuota{
		ObjectMeta: metav1.ObjectMeta{Name: "no-pods"},
		Spec:       corev1.ResourceQuotaSpec{Hard: corev1.ResourceList{corev1.ResourcePods: resource.MustParse("0")}},
	}, metav1.CreateOptions{}); err != nil {
		return err
	}
	missingClass := "missing"
	_, err := core.PersistentVolumeClaims(failuresNamespace).Create(ctx, &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Name: "data"},
		Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: &missingClass,
			AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources: corev1.VolumeResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			},
		},
	}, metav1.CreateOptions{})
	return err
}

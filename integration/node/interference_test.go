package node

import (
	"context"
	"fmt"

	"connectrpc.com/connect"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// interfere does what the workload's During names. ctx ends with the deploy.
func (c *testCase) interfere(ctx context.Context) error {
	switch c.During {
	case "":
		return nil
	case "scale":
		return c.duringSoak(ctx, c.scaleUpAndDown)
	case "evict":
		return c.duringSoak(ctx, c.evictPod)
	case "resize":
		return c.duringSoak(ctx, c.resizePods)
	case "fix-job":
		return c.fixJobs(ctx)
	}
	return fmt.Errorf("during is %q: choose scale, evict, resize or fix-job", c.During)
}

// duringSoak calls action with the canary's namespace after the first check of the soak has passed.
func (c *testCase) duringSoak(ctx context.Context, action func(context.Context, string) error) error {
	if err := poll(ctx, "the soak", func() (bool, error) {
		response, err := c.admin.ListRollouts(ctx, connect.NewRequest(&adminv1.ListRolloutsRequest{Group: c.id}))
		if err != nil || len(response.Msg.GetRollouts()) == 0 {
			return false, err
		}
		waves := response.Msg.GetRollouts()[0].GetWaves()
		return len(waves) > 0 && waves[0].GetSoakLeftMs() > 0 && waves[0].GetSoakLeftMs() < waves[0].GetSoakMs(), nil
	}); err != nil {
		return err
	}
	return action(ctx, c.members[0].Namespace)
}

// scaleUpAndDown uses the scale subresource, as an autoscaler does.
func (c *testCase) scaleUpAndDown(ctx context.Context, namespace string) error {
	deployments := c.dynamic.Resource(appsv1.SchemeGroupVersion.WithResource("deployments")).Namespace(namespace)
	for _, replicas := range []int{3, 1} {
		patch := fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas)
		if _, err := deployments.Patch(ctx, c.id, types.MergePatchType, patch, metav1.PatchOptions{},
			"scale"); err != nil {
			return err
		}
		if err := c.awaitPods(ctx, namespace, c.Name, replicas); err != nil {
			return err
		}
	}
	return nil
}

// evictPod evicts one pod, as a drain does. It does not cordon the node, which the test may not own.
func (c *testCase) evictPod(ctx context.Context, namespace string) error {
	pods := c.kube.CoreV1().Pods(namespace)
	list, err := pods.List(ctx, c.podSelector())
	if err != nil {
		return err
	}
	if len(list.Items) == 0 {
		return fmt.Errorf("%s has no pod to evict", c.id)
	}
	return pods.EvictV1(ctx, &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: list.Items[0].Name}})
}

// resizePods changes the memory limit of each pod in place, as a vertical autoscaler does, and waits for the restart.
func (c *testCase) resizePods(ctx context.Context, namespace string) error {
	pods := c.kube.CoreV1().Pods(namespace)
	list, err := pods.List(ctx, c.podSelector())
	if err != nil {
		return err
	}
	if len(list.Items) == 0 {
		return fmt.Errorf("%s has no pod to resize", c.id)
	}
	const patch = `[{"op":"replace","path":"/spec/containers/0/resources/limits/memory","value":"200Mi"}]`
	for _, pod := range list.Items {
		if _, err := pods.Patch(ctx, pod.Name, types.JSONPatchType, []byte(patch), metav1.PatchOptions{},
			"resize"); err != nil {
			return err
		}
		if err := poll(ctx, "the restart of "+pod.Name, func() (bool, error) {
			resized, err := pods.Get(ctx, pod.Name, metav1.GetOptions{})
			return err == nil && resized.Status.ContainerStatuses[0].RestartCount > 0, err
		}); err != nil {
			return err
		}
	}
	return nil
}

// fixJobs creates the ConfigMap that the Job needs in each member, after the third failure there.
func (c *testCase) fixJobs(ctx context.Context) error {
	for _, member := range c.members {
		var job *batchv1.Job
		if err := poll(ctx, "three failures in "+member.Account, func() (_ bool, err error) {
			job, err = c.kube.BatchV1().Jobs(member.Namespace).Get(ctx, c.id, metav1.GetOptions{})
			return err == nil && job.Status.Failed >= 3, err
		}); err != nil {
			return err
		}
		owner := metav1.OwnerReference{APIVersion: "batch/v1", Kind: "Job", Name: job.Name, UID: job.UID}
		if _, err := c.kube.CoreV1().ConfigMaps(member.Namespace).Create(ctx, &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: c.id, OwnerReferences: []metav1.OwnerReference{owner}},
			Data:       map[string]string{"fixed": "true"},
		}, metav1.CreateOptions{}); err != nil {
			return err
		}
	}
	return nil
}

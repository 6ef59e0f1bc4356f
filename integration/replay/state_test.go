package replay

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// objects returns the objects in the namespace of the case in cluster n, except for pods.
func (c *testCase) objects(n int) (objects []metav1.Object) {
	c.t.Helper()
	add := func(list runtime.Object, err error) {
		must.NoError(c.t, err)
		must.NoError(c.t, meta.EachListItem(list, func(item runtime.Object) error {
			if object := item.(metav1.Object); object.GetName() != "kube-root-ca.crt" {
				objects = append(objects, object)
			}
			return nil
		}))
	}
	kube, all := c.clusters[n], metav1.ListOptions{}
	add(kube.CoreV1().ConfigMaps(c.namespace).List(c.ctx, all))
	add(kube.CoreV1().Services(c.namespace).List(c.ctx, all))
	add(kube.AppsV1().Deployments(c.namespace).List(c.ctx, all))
	add(kube.AppsV1().ReplicaSets(c.namespace).List(c.ctx, all))
	add(kube.BatchV1().Jobs(c.namespace).List(c.ctx, all))
	return objects
}

// describeUnowned returns a sorted line for each object in cluster n that no controller owns.
func (c *testCase) describeUnowned(n int, line func(metav1.Object) string) (lines []string) {
	c.t.Helper()
	for _, object := range c.objects(n) {
		if len(object.GetOwnerReferences()) == 0 {
			lines = append(lines, line(object))
		}
	}
	slices.Sort(lines)
	return lines
}

func describe(object metav1.Object) string {
	switch o := object.(type) {
	case *corev1.ConfigMap:
		return "ConfigMap " + o.Name + " " + o.Data["value"]
	case *appsv1.Deployment:
		return "Deployment " + o.Name + " " + describePod(o.Spec.Template.Labels, o.Spec.Template.Spec)
	case *appsv1.ReplicaSet:
		return "ReplicaSet " + o.Name + " " + describePod(o.Spec.Template.Labels, o.Spec.Template.Spec)
	case *batchv1.Job:
		return fmt.Sprintf("Job %s succeeded=%d failed=%d", o.Name, o.Status.Succeeded, o.Status.Failed)
	}
	return "Service " + object.GetName()
}

func describePod(labels map[string]string, spec corev1.PodSpec) string {
	description := spec.Containers[0].Image
	if labels["traffic"] == "on" {
		description += " traffic"
	}
	for _, volume := range spec.Volumes {
		if volume.ConfigMap != nil {
			description += " mounts=" + volume.ConfigMap.Name
		}
	}
	return description
}

// expectIn asserts all objects in cluster n that no controller owns.
func (c *testCase) expectIn(n int, want ...string) {
	c.t.Helper()
	if got := c.describeUnowned(n, describe); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		c.t.Errorf("cluster %s:\n got %q\nwant %q", c.account(n), got, want)
	}
}

// expect asserts the same objects in every cluster.
func (c *testCase) expect(want ...string) {
	c.t.Helper()
	for n := range c.clusters {
		c.expectIn(n, want...)
	}
}

// snapshot returns a function that asserts that nothing was created, updated or deleted in the clusters since.
func (c *testCase) snapshot(clusters ...int) (expectUntouched func()) {
	c.t.Helper()
	versions := func() (lines []string) {
		for _, n := range clusters {
			lines = append(lines, c.describeUnowned(n, func(o metav1.Object) string {
				version := o.GetResourceVersion()
				if o.GetGeneration() > 0 { // Status updates change the resource version of a workload.
					version = fmt.Sprint(o.GetGeneration())
				}
				return fmt.Sprintf("%s: %s uid=%s version=%s", c.account(n), describe(o), o.GetUID(), version)
			})...)
		}
		return lines
	}
	before := versions()
	return func() {
		c.t.Helper()
		if after := versions(); !slices.Equal(before, after) {
			c.t.Errorf("a cluster was changed:\nbefore %q\n after %q", before, after)
		}
	}
}

// expectNoRevision asserts that no Deployment in the clusters ever had an image.
func (c *testCase) expectNoRevision(image string, clusters ...int) {
	c.t.Helper()
	for _, n := range clusters {
		for _, object := range c.objects(n) {
			if line := describe(object); slices.Contains(strings.Fields(line), image) {
				c.t.Errorf("cluster %s has %s", c.account(n), line)
			}
		}
	}
}

// awaitPods waits until cluster n has count pods, all with the same description, and returns them.
func (c *testCase) awaitPods(n, count int, description string) (pods []corev1.Pod) {
	c.t.Helper()
	must.NoError(c.t, testenv.Wait(c.ctx, func(ctx context.Context) error {
		list, err := c.clusters[n].CoreV1().Pods(c.namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		pods = list.Items
		var got []string
		for _, pod := range pods {
			got = append(got, describePod(pod.Labels, pod.Spec))
		}
		if !slices.Equal(got, slices.Repeat([]string{description}, count)) {
			return fmt.Errorf("cluster %s: want %d pods %q, got %q", c.account(n), count, description, got)
		}
		return nil
	}))
	return pods
}

// openGate lets gated pods run in the clusters. Until then, their node selector matches no node.
func (c *testCase) openGate(clusters ...int) {
	c.t.Helper()
	for _, n := range clusters {
		nodes := c.clusters[n].CoreV1().Nodes()
		list, err := nodes.List(c.ctx, metav1.ListOptions{})
		must.NoError(c.t, err)
		_, err = nodes.Patch(c.ctx, list.Items[0].Name, types.MergePatchType,
			fmt.Appendf(nil, `{"metadata":{"labels":{%q:"open"}}}`, c.namespace), metav1.PatchOptions{})
		must.NoError(c.t, err)
	}
}

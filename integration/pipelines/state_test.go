package pipelines

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// podsTimeout is how long controllers may take to create and delete pods after a pipeline has finished.
const podsTimeout = 30 * time.Second

// namespaceState describes the namespace of a case in one cluster, as sorted lines.
type namespaceState struct {
	// resources has a line for each resource that no controller owns, such as "Deployment web web:1 x2".
	resources []string
	// pods has a line for each set of equal pods, such as "Pods web:1 ready traffic x2".
	pods []string
	// versions has a line for each resource that changes whenever the resource is updated or recreated.
	versions []string
}

func (s *namespaceState) add(kind string, meta metav1.ObjectMeta, details string) {
	if len(meta.OwnerReferences) > 0 {
		return
	}
	s.resources = append(s.resources, strings.TrimSpace(kind+" "+meta.Name+" "+details))
	// Status updates change the resource version of a workload, but not its generation.
	version := meta.ResourceVersion
	if meta.Generation > 0 {
		version = fmt.Sprint(meta.Generation)
	}
	s.versions = append(s.versions, fmt.Sprintf("%s %s uid=%s version=%s", kind, meta.Name, meta.UID, version))
}

func (c *testCase) readState(ctx context.Context, n int) (state namespaceState, err error) {
	for _, read := range []func(context.Context, cluster, *namespaceState) error{
		c.readWorkloads, c.readConfiguration, c.readPods,
	} {
		if err := read(ctx, c.clusters[n], &state); err != nil {
			return state, err
		}
	}
	slices.Sort(state.resources)
	slices.Sort(state.pods)
	slices.Sort(state.versions)
	return state, nil
}

func (c *testCase) readWorkloads(ctx context.Context, from cluster, state *namespaceState) error {
	apps := from.kube.AppsV1()
	deployments, err := apps.Deployments(c.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, d := range deployments.Items {
		state.add("Deployment", d.ObjectMeta, describeWorkload(d.Spec.Template, d.Spec.Replicas))
	}
	replicaSets, err := apps.ReplicaSets(c.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, r := range replicaSets.Items {
		state.add("ReplicaSet", r.ObjectMeta, describeWorkload(r.Spec.Template, r.Spec.Replicas))
	}
	statefulSets, err := apps.StatefulSets(c.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, s := range statefulSets.Items {
		state.add("StatefulSet", s.ObjectMeta, describeWorkload(s.Spec.Template, s.Spec.Replicas))
	}
	jobs, err := from.kube.BatchV1().Jobs(c.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, job := range jobs.Items {
		state.add("Job", job.ObjectMeta, describeJob(job))
	}
	return nil
}

func (c *testCase) readConfiguration(ctx context.Context, from cluster, state *namespaceState) error {
	core := from.kube.CoreV1()
	configMaps, err := core.ConfigMaps(c.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, configMap := range configMaps.Items {
		if configMap.Name != "kube-root-ca.crt" {
			state.add("ConfigMap", configMap.ObjectMeta, configMap.Data["value"])
		}
	}
	secrets, err := core.Secrets(c.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, secret := range secrets.Items {
		state.add("Secret", secret.ObjectMeta, string(secret.Data["value"]))
	}
	services, err := core.Services(c.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, service := range services.Items {
		state.add("Service", service.ObjectMeta, "")
	}
	claims, err := core.PersistentVolumeClaims(c.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, claim := range claims.Items {
		state.add("PersistentVolumeClaim", claim.ObjectMeta, "")
	}
	return nil
}

// readPods skips the pods of Jobs, because a Job's own line has its outcome.
func (c *testCase) readPods(ctx context.Context, from cluster, state *namespaceState) error {
	pods, err := from.kube.CoreV1().Pods(c.namespace).List(ctx, metav1.ListOptions{LabelSelector: "app!=task"})
	if err != nil {
		return err
	}
	counts := map[string]int{}
	for _, pod := range pods.Items {
		readiness := " unready"
		if slices.ContainsFunc(pod.Status.Conditions, func(condition corev1.PodCondition) bool {
			return condition.Type == corev1.PodReady && condition.Status == corev1.ConditionTrue
		}) {
			readiness = " ready"
		}
		counts[pod.Spec.Containers[0].Image+readiness+describePodMeta(pod.ObjectMeta)]++
	}
	for description, count := range counts {
		state.pods = append(state.pods, fmt.Sprintf("Pods %s x%d", description, count))
	}
	return nil
}

func describeWorkload(template corev1.PodTemplateSpec, replicas *int32) string {
	description := template.Spec.Containers[0].Image + describePodMeta(template.ObjectMeta)
	for _, volume := range template.Spec.Volumes {
		if volume.ConfigMap != nil {
			description += " mounts=" + volume.ConfigMap.Name
		}
		if volume.Secret != nil {
			description += " mounts=" + volume.Secret.SecretName
		}
	}
	return fmt.Sprintf("%s x%d", description, *replicas)
}

func describePodMeta(meta metav1.ObjectMeta) (description string) {
	if meta.Labels["traffic"] == "on" {
		description += " traffic"
	}
	if meta.Annotations["kubectl.kubernetes.io/restartedAt"] != "" {
		description += " restarted"
	}
	return description
}

func describeJob(job batchv1.Job) string {
	for _, condition := range job.Status.Conditions {
		if condition.Status == corev1.ConditionTrue &&
			(condition.Type == batchv1.JobComplete || condition.Type == batchv1.JobFailed) {
			return string(condition.Type)
		}
	}
	return "Running"
}

// expect asserts the whole state of the namespace in every member.
func (c *testCase) expect(lines ...string) {
	c.t.Helper()
	for _, n := range c.members {
		c.expectIn(n, lines...)
	}
}

// expectOnlyInFirstWave asserts the state of the first member, and that the namespace is empty in all others.
func (c *testCase) expectOnlyInFirstWave(lines ...string) {
	c.t.Helper()
	c.expectIn(c.members[0], lines...)
	for _, n := range c.members[1:] {
		c.expectIn(n)
	}
}

// expectIn asserts the whole state of the namespace in cluster n. Resources must match immediately, because a finished
// stage has nothing left to apply. Pods may follow.
func (c *testCase) expectIn(n int, lines ...string) {
	c.t.Helper()
	var resources, pods []string
	for _, line := range slices.Sorted(slices.Values(lines)) {
		if strings.HasPrefix(line, "Pods ") {
			pods = append(pods, line)
		} else {
			resources = append(resources, line)
		}
	}
	state, err := c.readState(c.ctx, n)
	must.NoError(c.t, err)
	if !slices.Equal(state.resources, resources) {
		c.t.Errorf("cluster %s:\n got %q\nwant %q", c.clusters[n].account, state.resources, resources)
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, podsTimeout)
	defer cancel()
	if err := testenv.Wait(ctx, func(ctx context.Context) error {
		var current namespaceState
		err := c.readPods(ctx, c.clusters[n], &current)
		if slices.Sort(current.pods); err == nil && !slices.Equal(current.pods, pods) {
			err = fmt.Errorf("\n got %q\nwant %q", current.pods, pods)
		}
		return err
	}); err != nil {
		c.t.Errorf("cluster %s: %v", c.clusters[n].account, err)
	}
}

// snapshot returns the versions of the resources in the given clusters, for expectUntouched.
func (c *testCase) snapshot(clusters ...int) map[int][]string {
	c.t.Helper()
	versions := map[int][]string{}
	for _, n := range clusters {
		state, err := c.readState(c.ctx, n)
		must.NoError(c.t, err)
		versions[n] = state.versions
	}
	return versions
}

// expectUntouched asserts that no resource was created, updated or deleted in the clusters of a snapshot.
func (c *testCase) expectUntouched(before map[int][]string) {
	c.t.Helper()
	for _, n := range slices.Sorted(maps.Keys(before)) {
		state, err := c.readState(c.ctx, n)
		must.NoError(c.t, err)
		if !slices.Equal(state.versions, before[n]) {
			c.t.Errorf("cluster %s was changed and now has %q:\nbefore %q\n after %q", c.clusters[n].account,
				state.resources, before[n], state.versions)
		}
	}
}

// expectNoRevision asserts that no Deployment in the given clusters ever had an image.
func (c *testCase) expectNoRevision(image string, clusters ...int) {
	c.t.Helper()
	for _, n := range clusters {
		list, err := c.clusters[n].kube.AppsV1().ReplicaSets(c.namespace).List(c.ctx, metav1.ListOptions{})
		must.NoError(c.t, err)
		if slices.ContainsFunc(list.Items, func(r appsv1.ReplicaSet) bool {
			return r.Spec.Template.Spec.Containers[0].Image == image
		}) {
			c.t.Errorf("cluster %s has a revision with image %s", c.clusters[n].account, image)
		}
	}
}

// expectWidget asserts that every member has the custom resource.
func (c *testCase) expectWidget(color string) {
	c.t.Helper()
	widgets := schema.GroupVersionResource{Group: c.widgetGroup(), Version: "v1", Resource: "widgets"}
	for _, n := range c.members {
		widget, err := c.clusters[n].dynamic.Resource(widgets).Namespace(c.namespace).
			Get(c.ctx, "sample", metav1.GetOptions{})
		must.NoError(c.t, err)
		if spec, _ := widget.Object["spec"].(map[string]any); spec["color"] != color {
			c.t.Errorf("cluster %s: got spec %v, want color %s", c.clusters[n].account, spec, color)
		}
	}
}

func (c *testCase) getDeployment(n int) *appsv1.Deployment {
	c.t.Helper()
	deployment, err := c.clusters[n].kube.AppsV1().Deployments(c.namespace).Get(c.ctx, "web", metav1.GetOptions{})
	must.NoError(c.t, err)
	return deployment
}

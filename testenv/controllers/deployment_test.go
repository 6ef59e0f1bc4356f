package controllers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"
)

func unmarshalStrict(raw []byte, into any) error { return yaml.UnmarshalStrict(raw, into) }

const web = `
metadata: {namespace: shop, name: web, annotations: {team: blue}}
spec:
  replicas: 4
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: "web:1"}]}
`

// Conditions as conditions writes them.
const (
	available = "Available=True MinimumReplicasAvailable"
	done      = available + ", Progressing=True NewReplicaSetAvailable"
)

func deploymentOf(w *world) *appsv1.Deployment {
	return w.deployments.get(key{Namespace: "shop", Name: "web"}).DeepCopy()
}

func (w *world) setImage(image string) {
	d := deploymentOf(w)
	d.Spec.Template.Spec.Containers[0].Image = image
	w.put(d)
}

// revisions are the deployment's replica sets: revision, image, pods that are ready, oldest first.
func revisions(w *world) (lines []string) {
	for _, set := range w.sets() {
		image := set.Spec.Template.Spec.Containers[0].Image
		lines = append(lines, fmt.Sprintf("%s %s %d", revisionOf(set), image, set.Status.ReadyReplicas))
	}
	return lines
}

func (w *world) sets() []*appsv1.ReplicaSet {
	sets := w.replicaSets.all()
	slices.SortFunc(sets, func(a, b *appsv1.ReplicaSet) int { return strings.Compare(revisionOf(a), revisionOf(b)) })
	return sets
}

func conditions(d *appsv1.Deployment) string {
	var all []string
	for _, c := range d.Status.Conditions {
		all = append(all, fmt.Sprintf("%s=%s %s", c.Type, c.Status, c.Reason))
	}
	return strings.Join(all, ", ")
}

func expect[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !same(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func TestDeploymentBecomesReadyPods(t *testing.T) {
	w := newWorld(t)
	w.put(read[appsv1.Deployment](t, web))
	w.settle()
	d := deploymentOf(w)
	expect(t, "replica sets", revisions(w), []string{"1 web:1 4"})
	expect(t, "revision", revisionOf(d), "1")
	expect(t, "conditions", conditions(d), done)
	s := d.Status
	expect(t, "counts", []int32{s.Replicas, s.UpdatedReplicas, s.ReadyReplicas, s.AvailableReplicas},
		[]int32{4, 4, 4, 4})
	set := w.sets()[0]
	expect(t, "annotations", set.Annotations, map[string]string{
		"team": "blue", revisionAnnotation: "1", desiredAnnotation: "4", maximumAnnotation: "5",
	})
	addresses, nodes := map[string]bool{}, map[string]bool{}
	for _, pod := range w.pods.all() {
		expect(t, "phase", pod.Status.Phase, corev1.PodRunning)
		expect(t, "hash", pod.Labels["pod-template-hash"], strings.TrimPrefix(set.Name, "web-"))
		addresses[pod.Status.PodIP], nodes[pod.Spec.NodeName] = true, true
	}
	expect(t, "addresses and nodes", []int{len(addresses), len(nodes)}, []int{4, 3})
}

func TestRolloutKeepsToItsMargins(t *testing.T) {
	for _, c := range []struct{ surge, unavailable string }{
		{"25%", "25%"}, {"0", "1"}, {"1", "0"}, {"100%", "100%"}, {"0%", "10%"},
	} {
		t.Run(c.surge+" and "+c.unavailable, func(t *testing.T) {
			w := newWorld(t)
			d := read[appsv1.Deployment](t, web)
			surge, unavailable := intstr.Parse(c.surge), intstr.Parse(c.unavailable)
			d.Spec.Strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{MaxSurge: &surge,
				MaxUnavailable: &unavailable}
			w.put(d)
			w.settle()
			more, less := margins(&d.Spec.Strategy, 4)
			w.each = func() {
				there, ready := int32(0), int32(0)
				for _, pod := range w.pods.all() {
					there += count(isActive(pod))
					ready += count(isActive(pod) && readySince(pod) != nil)
				}
				if there > 4+more || ready < 4-less {
					t.Errorf("got %d pods, %d ready; want at most %d, at least %d ready", there, ready, 4+more, 4-less)
				}
			}
			w.setImage("web:2")
			w.settle()
			expect(t, "replica sets", revisions(w), []string{"1 web:1 0", "2 web:2 4"})
			expect(t, "conditions", conditions(deploymentOf(w)), done)
		})
	}
}

func TestRollbackMakesTheOldReplicaSetTheNewestRevision(t *testing.T) {
	w := newWorld(t)
	w.put(read[appsv1.Deployment](t, web))
	w.settle()
	w.setImage("web:2")
	w.settle()
	w.setImage("web:1") // as kubectl rollout undo does
	w.settle()
	expect(t, "replica sets", revisions(w), []string{"2 web:2 0", "3 web:1 4"})
	expect(t, "earlier revisions", w.sets()[1].Annotations[revisionsAnnotation], "1")
	expect(t, "revision", revisionOf(deploymentOf(w)), "3")
}

func TestImageThatCannotBePulledStopsTheRolloutUntilItsDeadline(t *testing.T) {
	w := newWorld(t)
	d := read[appsv1.Deployment](t, web)
	d.Spec.ProgressDeadlineSeconds = new(int32(60))
	w.put(d)
	w.settle()
	w.setImage("web:missing")
	next := w.settle()
	expect(t, "replica sets", revisions(w), []string{"1 web:1 3", "2 web:missing 0"})
	expect(t, "conditions", conditions(deploymentOf(w)), available+", Progressing=True ReplicaSetUpdated")
	expect(t, "requeue delay", next, time.Minute)
	w.wait(next)
	expect(t, "conditions", conditions(deploymentOf(w)), available+", Progressing=False ProgressDeadlineExceeded")
	w.setImage("web:1")
	w.settle()
	expect(t, "replica sets", revisions(w), []string{"2 web:missing 0", "3 web:1 4"})
	expect(t, "conditions", conditions(deploymentOf(w)), done)
}

func TestPausedDeploymentScalesButDoesNotRollOut(t *testing.T) {
	w := newWorld(t)
	w.put(read[appsv1.Deployment](t, web))
	w.settle()
	w.setImage("web:0")
	w.settle()
	w.setImage("web:1")
	w.settle()
	d := deploymentOf(w)
	d.Spec.Paused, d.Spec.Replicas = true, new(int32(6))
	d.Spec.Template.Spec.Containers[0].Image = "web:2"
	w.put(d)
	w.settle()
	expect(t, "replica sets", revisions(w), []string{"2 web:0 0", "3 web:1 6"})
	expect(t, "conditions", conditions(deploymentOf(w)), "Progressing=Unknown DeploymentPaused, "+available)
	d = deploymentOf(w)
	d.Spec.Paused = false
	w.put(d)
	w.settle()
	expect(t, "replica sets", revisions(w), []string{"2 web:0 0", "3 web:1 0", "4 web:2 6"})
}

func TestScalingDuringARolloutSpreadsOverBothReplicaSets(t *testing.T) {
	w := newWorld(t)
	d := read[appsv1.Deployment](t, web)
	d.Spec.Replicas = new(int32(10))
	w.put(d)
	w.settle()
	w.setImage("web:missing")
	w.settle()
	sizes := func() (sizes []int32) {
		for _, set := range w.sets() {
			sizes = append(sizes, replicasOf(set))
		}
		return sizes
	}
	expect(t, "sizes", sizes(), []int32{8, 5})
	d = deploymentOf(w)
	d.Spec.Replicas = new(int32(20))
	w.put(d)
	w.settle()
	expect(t, "sizes", sizes(), []int32{15, 10})
}

func TestRecreateEndsAllOldPodsFirst(t *testing.T) {
	w := newWorld(t)
	d := read[appsv1.Deployment](t, web)
	d.Spec.Strategy.Type = appsv1.RecreateDeploymentStrategyType
	w.put(d)
	w.settle()
	w.each = func() {
		images := map[string]bool{}
		for _, pod := range w.pods.all() {
			images[pod.Spec.Containers[0].Image] = true
		}
		if len(images) > 1 {
			t.Error("old and new pods exist at the same time")
		}
	}
	w.setImage("web:2")
	w.settle()
	expect(t, "replica sets", revisions(w), []string{"1 web:1 0", "2 web:2 4"})
}

func TestHistoryKeepsAsManyReplicaSetsAsItsLimit(t *testing.T) {
	w := newWorld(t)
	d := read[appsv1.Deployment](t, web)
	d.Spec.RevisionHistoryLimit = new(int32(2))
	w.put(d)
	w.settle()
	for _, image := range []string{"web:2", "web:3", "web:4", "web:5"} {
		w.setImage(image)
		w.settle()
	}
	expect(t, "replica sets", revisions(w), []string{"3 web:3 0", "4 web:4 0", "5 web:5 4"})
}

func TestPodCountsAsAvailableOnlyAfterMinReadySeconds(t *testing.T) {
	w := newWorld(t)
	d := read[appsv1.Deployment](t, web)
	d.Spec.MinReadySeconds = 10
	w.put(d)
	next := w.settle()
	s := deploymentOf(w).Status
	expect(t, "ready and available", []int32{s.ReadyReplicas, s.AvailableReplicas}, []int32{4, 0})
	expect(t, "requeue delay", next, 10*time.Second)
	w.wait(next)
	expect(t, "available", deploymentOf(w).Status.AvailableReplicas, 4)
}

package controllers_test

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/testenv/controllers"
	"github.com/fairlead/fairlead/testenv/embedded"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"
)

// start runs controllers for a test, and makes sure that they end with it.
func start(t *testing.T, config *rest.Config, run func(context.Context, *rest.Config) error) kubernetes.Interface {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	own := rest.CopyConfig(config)
	go func() { ended <- run(ctx, own) }()
	config.QPS = -1
	transport, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		transport.CloseIdleConnections()
	})
	clientset, err := kubernetes.NewForConfigAndClient(config, transport)
	if err != nil {
		t.Fatal(err)
	}
	return clientset
}

// await follows an object until it is as wanted.
func await[T any](
	t *testing.T, follow func(context.Context, metav1.ListOptions) (watch.Interface, error), name string,
	wanted func(*T) bool,
) *T {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	w, err := follow(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + name})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Stop()
	var last *T
	for event := range w.ResultChan() {
		if o, is := event.Object.(any).(*T); is {
			if last = o; wanted(o) {
				return o
			}
		}
	}
	state, _ := json.MarshalIndent(last, "", " ")
	t.Fatalf("timed out waiting for %s; last state:\n%s", name, state)
	return nil
}

func parse[T any](t *testing.T, manifest string) *T {
	t.Helper()
	o := new(T)
	if err := yaml.UnmarshalStrict([]byte(manifest), o); err != nil {
		t.Fatal(err)
	}
	return o
}

func rolledOut(d *appsv1.Deployment) bool {
	s := d.Status
	done := func(c appsv1.DeploymentCondition) bool { return c.Reason == "NewReplicaSetAvailable" }
	return s.ObservedGeneration == d.Generation && s.Replicas == *d.Spec.Replicas &&
		s.AvailableReplicas == s.Replicas &&
		s.UpdatedReplicas == s.Replicas && *s.TerminatingReplicas == 0 && slices.ContainsFunc(s.Conditions, done)
}

func TestHundredsOfPodsBecomeReadyOnAnAPIServerWithoutNodes(t *testing.T) {
	client := start(t, embedded.Start(t), controllers.Run)
	d := parse[appsv1.Deployment](t, deployment)
	d.Spec.Replicas = new(int32(300))
	began := time.Now()
	if _, err := client.AppsV1().Deployments("default").Create(t.Context(), d, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	await(t, client.AppsV1().Deployments("default").Watch, "web", rolledOut)
	t.Log("300 pods are ready after", time.Since(began))
}

func TestNodesRunWhatTheyWereGivenAndGiveNothingThemselves(t *testing.T) {
	client := start(t, embedded.Start(t), controllers.Nodes)
	await(t, client.CoreV1().Nodes().Watch, "node-1", func(n *corev1.Node) bool { return len(n.Status.Conditions) > 0 })
	pods := client.CoreV1().Pods("default")
	pod := parse[corev1.Pod](t, "{metadata: {name: one}, spec: {containers: [{name: c, image: 'c:1'}]}}")
	if _, err := pods.Create(t.Context(), pod, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	given := pod.DeepCopy()
	given.Name, given.Spec.NodeName = "two", "node-1"
	if _, err := pods.Create(t.Context(), given, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	await(t, pods.Watch, "two", func(p *corev1.Pod) bool { return p.Status.Phase == corev1.PodRunning })
	waits, err := pods.Get(t.Context(), "one", metav1.GetOptions{})
	if err != nil || waits.Spec.NodeName != "" {
		t.Errorf("the unscheduled pod is on node %q: %v", waits.Spec.NodeName, err)
	}
}

const deployment = `
metadata: {name: web, annotations: {team: blue}}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: "web:1", ports: [{containerPort: 80}]}]}
`

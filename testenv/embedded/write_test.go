package embedded

import (
	"net"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// newClientset returns a clientset whose connections are closed when the test ends.
func newClientset(t *testing.T, config *rest.Config) *kubernetes.Clientset {
	t.Helper()
	config = rest.CopyConfig(config)
	// Otherwise client-go shares connections between clients with the same TLS settings.
	config.Dial = (&net.Dialer{}).DialContext
	config.QPS = -1
	httpClient, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { utilnet.CloseIdleConnectionsFor(httpClient.Transport) })
	client, err := kubernetes.NewForConfigAndClient(config, httpClient)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func newDeployment(name string) *appsv1.Deployment {
	labels := map[string]string{"app": name}
	return &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec: corev1.PodSpec{Containers: []corev1.Container{
					{Name: "main", Image: "registry.example.com/web",
						Ports: []corev1.ContainerPort{{ContainerPort: 80}}},
				}},
			},
		},
	}
}

func TestCreate_RetriesGeneratedNameCollision(t *testing.T) {
	client := newClientset(t, Start(t)).CoreV1().ConfigMaps("default")
	names := map[string]bool{}
	for range 3 {
		rand.Seed(1) // Force the same first name each time.
		created, err := client.Create(t.Context(),
			&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "made-"}}, metav1.CreateOptions{})
		if err != nil {
			t.Fatal(err)
		}
		names[created.Name] = true
	}
	if len(names) != 3 {
		t.Errorf("three objects have the names %v", names)
	}
}

func TestCreate_SetsWorkloadDefaults(t *testing.T) {
	client := newClientset(t, Start(t)).AppsV1().Deployments("default")
	created, err := client.Create(t.Context(), newDeployment("web"), metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	spec, container := created.Spec, created.Spec.Template.Spec.Containers[0]
	if *spec.Replicas != 1 || *spec.RevisionHistoryLimit != 10 || *spec.ProgressDeadlineSeconds != 600 ||
		spec.Strategy.RollingUpdate.MaxSurge.String() != "25%" {
		t.Errorf("the deployment: %+v", spec)
	}
	if container.ImagePullPolicy != corev1.PullAlways || container.TerminationMessagePath != "/dev/termination-log" ||
		container.Ports[0].Protocol != corev1.ProtocolTCP {
		t.Errorf("its container: %+v", container)
	}
	if created.Generation != 1 || created.UID == "" || created.CreationTimestamp.IsZero() {
		t.Errorf("its metadata: %+v", created.ObjectMeta)
	}
}

func TestUpdate_TracksVersionAndGeneration(t *testing.T) {
	client := newClientset(t, Start(t)).AppsV1().Deployments("default")
	created, err := client.Create(t.Context(), newDeployment("web"), metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	same, err := client.Update(t.Context(), created, metav1.UpdateOptions{})
	if err != nil || same.ResourceVersion != created.ResourceVersion {
		t.Errorf("no-op update: %v, version %s after %s", err, same.ResourceVersion, created.ResourceVersion)
	}
	same.Status.Replicas = 7 // Update must ignore this.
	replicas := int32(3)
	same.Spec.Replicas = &replicas
	next, err := client.Update(t.Context(), same, metav1.UpdateOptions{})
	if err != nil || next.Generation != 2 || next.Status.Replicas != 0 {
		t.Errorf("scaled: %v, generation %d, status %+v", err, next.Generation, next.Status)
	}
	next.Status.Replicas = 3
	updated, err := client.UpdateStatus(t.Context(), next, metav1.UpdateOptions{})
	if err != nil || updated.Generation != 2 || updated.Status.Replicas != 3 {
		t.Errorf("with a status: %v, generation %d, status %+v", err, updated.Generation, updated.Status)
	}
	if _, err := client.Update(t.Context(), created, metav1.UpdateOptions{}); !apierrors.IsConflict(err) {
		t.Errorf("update with a stale resource version: %v", err)
	}
}

func TestValidation_UsesAPIServerMessages(t *testing.T) {
	client := newClientset(t, Start(t))
	other := newDeployment("web")
	other.Spec.Template.Labels = map[string]string{"app": "other"}
	_, err := client.AppsV1().Deployments("default").Create(t.Context(), other, metav1.CreateOptions{})
	want := "Deployment.apps \"web\" is invalid: spec.template.metadata.labels: Invalid value: {\"app\":\"other\"}: `selector` does not match template `labels`"
	if err == nil || err.Error() != want {
		t.Errorf("labels that the selector does not match:\n%v\n%s", err, want)
	}
	_, err = client.CoreV1().ConfigMaps("default").Create(
		t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "A_b"}}, metav1.CreateOptions{},
	)
	if !apierrors.IsInvalid(err) || !strings.Contains(
		err.Error(), "metadata.name: Invalid value: \"A_b\": a lowercase RFC 1123 subdomain must consist of",
	) {
		t.Errorf("invalid name: %v", err)
	}
	_, err = client.CoreV1().ConfigMaps("not-there").Create(
		t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "a"}}, metav1.CreateOptions{},
	)
	if err == nil || err.Error() != `namespaces "not-there" not found` {
		t.Errorf("missing namespace: %v", err)
	}
	raw := []byte(`{"data":{"a":"b"},"dtaa":{}}`)
	_, err = client.CoreV1().ConfigMaps("default").Patch(
		t.Context(), rootCAConfigMap, types.MergePatchType, raw, metav1.PatchOptions{
			FieldValidation: metav1.FieldValidationStrict,
		},
	)
	if err == nil || !strings.Contains(err.Error(), `strict decoding error: unknown field "dtaa"`) {
		t.Errorf("unknown field: %v", err)
	}
}

func TestDryRun_WritesNothing(t *testing.T) {
	client := newClientset(t, Start(t)).AppsV1().Deployments("default")
	created, err := client.Create(t.Context(), newDeployment("web"),
		metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	if err != nil || *created.Spec.Replicas != 1 {
		t.Fatal(created, err)
	}
	if _, err := client.Get(t.Context(), "web", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("after a dry run: %v", err)
	}
}

func TestAuthentication_RejectsWrongToken(t *testing.T) {
	config := Start(t)
	config.BearerToken = "guessed"
	if _, err := newClientset(t, config).CoreV1().Namespaces().List(
		t.Context(), metav1.ListOptions{},
	); !apierrors.IsUnauthorized(err) {
		t.Errorf("a guessed token: %v", err)
	}
}

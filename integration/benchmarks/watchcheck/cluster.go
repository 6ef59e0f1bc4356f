package watchcheck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/countingproxy"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
)

const (
	namespace = "bench"
	// kubectlPageSize is the default of kubectl's --chunk-size.
	kubectlPageSize = 500
	// maxConcurrentCreates limits the requests that fill the cluster.
	maxConcurrentCreates = 8
)

// cluster is the API server under measurement. The traffic of counted passes proxy, and that of admin does not.
type cluster struct {
	admin, counted kubernetes.Interface
	proxy          *countingproxy.Proxy
	objectCount    int
}

// openCluster creates the namespace, starts the counting proxy, and writes a kubeconfig for the proxy to
// countedKubeconfig.
func openCluster(ctx context.Context, cleanups *setup.Cleanups, adminKubeconfig,
	countedKubeconfig string) (*cluster, error) {
	kubeconfig, err := clientcmd.LoadFromFile(adminKubeconfig)
	if err != nil {
		return nil, err
	}
	entry := kubeconfig.Clusters[kubeconfig.Contexts[kubeconfig.CurrentContext].Cluster]
	server, err := url.Parse(entry.Server)
	if err != nil {
		return nil, err
	}
	c := &cluster{proxy: countingproxy.New(server.Host)}
	cleanups.Add(c.proxy.Close)
	entry.Server = "https://" + c.proxy.Address()
	if err := clientcmd.WriteToFile(*kubeconfig, countedKubeconfig); err != nil {
		return nil, err
	}
	if c.admin, err = newClient(adminKubeconfig); err != nil {
		return nil, err
	}
	if c.counted, err = newClient(countedKubeconfig); err != nil {
		return nil, err
	}
	_, err = c.admin.CoreV1().Namespaces().Create(ctx,
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}, metav1.CreateOptions{})
	return c, err
}

func newClient(kubeconfig string) (kubernetes.Interface, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	return kubernetes.NewForConfig(config)
}

// growTo creates ReplicaSets until there are size of them, and waits until their controller has written every status.
func (c *cluster) growTo(ctx context.Context, size int) error {
	replicaSets := c.admin.AppsV1().ReplicaSets(namespace)
	g, createCtx := errgroup.WithContext(ctx)
	g.SetLimit(maxConcurrentCreates)
	for ; c.objectCount < size; c.objectCount++ {
		replicaSet := newReplicaSet(c.objectCount)
		g.Go(func() error {
			_, err := replicaSets.Create(createCtx, replicaSet, metav1.CreateOptions{})
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return poll(ctx, "every ReplicaSet has a status", func() (bool, error) {
		list, err := replicaSets.List(ctx, metav1.ListOptions{})
		return err == nil && !slices.ContainsFunc(list.Items, func(r appsv1.ReplicaSet) bool {
			return r.Status.ObservedGeneration == 0
		}), err
	})
}

// newReplicaSet returns a ReplicaSet without pods, with the labels and annotations that Spinnaker adds.
func newReplicaSet(n int) *appsv1.ReplicaSet {
	application := fmt.Sprintf("shop%d", n/10)
	name := fmt.Sprintf("%s-web-v%03d", application, n%10)
	labels := map[string]string{"app.kubernetes.io/name": application, "app.kubernetes.io/managed-by": "spinnaker",
		"moniker.spinnaker.io/sequence": strconv.Itoa(n % 10)}
	annotations := map[string]string{
		"artifact.spinnaker.io/location": namespace, "artifact.spinnaker.io/name": name,
		"artifact.spinnaker.io/type": "kubernetes/replicaSet", "moniker.spinnaker.io/application": application,
		"moniker.spinnaker.io/cluster": "replicaSet " + application + "-web",
	}
	container := corev1.Container{Name: "web", Image: "registry.example.com/" + application + ":" + strconv.Itoa(n),
		Ports: []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}}
	for i := range 10 {
		container.Env = append(container.Env,
			corev1.EnvVar{Name: fmt.Sprintf("SERVICE_%d_URL", i), Value: fmt.Sprintf("https://%s-%d.example.com", name,
				i)})
	}
	return &appsv1.ReplicaSet{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels, Annotations: annotations},
		Spec: appsv1.ReplicaSetSpec{
			Replicas: new(int32), Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels, Annotations: annotations},
				Spec: corev1.PodSpec{Containers: []corev1.Container{container}}},
		},
	}
}

// listLikeKubectl sends the list requests of "kubectl get replicasets -o json", without its discovery requests.
func (c *cluster) listLikeKubectl(ctx context.Context) (objects, pages int, err error) {
	for continueToken := ""; pages == 0 || continueToken != ""; pages++ {
		body, err := c.counted.AppsV1().RESTClient().Get().Namespace(namespace).Resource("replicasets").
			SetHeader("Accept", "application/json").Param("limit", strconv.Itoa(kubectlPageSize)).
			Param("continue", continueToken).DoRaw(ctx)
		if err != nil {
			return 0, 0, err
		}
		var page struct {
			Metadata metav1.ListMeta
			Items    []struct{}
		}
		if err := json.Unmarshal(body, &page); err != nil {
			return 0, 0, err
		}
		objects, continueToken = objects+len(page.Items), page.Metadata.Continue
	}
	return objects, pages, nil
}

// cost is the mean cost of one round.
type cost struct{ requests, bytes, cpuSeconds, seconds float64 }

// measure calls run, and divides what it cost by the number of rounds that it returns.
func (c *cluster) measure(ctx context.Context, run func() (rounds, requests int, err error)) (cost, error) {
	cpuBefore, err := c.cpuSeconds(ctx)
	if err != nil {
		return cost{}, err
	}
	startedAt, bytesBefore := time.Now(), c.proxy.Bytes()
	rounds, requests, err := run()
	if err != nil {
		return cost{}, err
	}
	elapsed, bytes := time.Since(startedAt), c.proxy.Bytes()-bytesBefore
	cpuAfter, err := c.cpuSeconds(ctx)
	n := float64(rounds)
	return cost{requests: float64(requests) / n, bytes: float64(bytes) / n, cpuSeconds: (cpuAfter - cpuBefore) / n,
		seconds: elapsed.Seconds() / n}, err
}

// cpuSeconds returns the CPU time that the API server has used, which excludes etcd.
func (c *cluster) cpuSeconds(ctx context.Context) (float64, error) {
	metrics, err := c.admin.CoreV1().RESTClient().Get().AbsPath("/metrics").SetHeader("Accept", "text/plain").DoRaw(ctx)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(metrics)) {
		if value, ok := strings.CutPrefix(line, "process_cpu_seconds_total "); ok {
			return strconv.ParseFloat(strings.TrimSpace(value), 64)
		}
	}
	return 0, errors.New("the API server's metrics have no process_cpu_seconds_total")
}

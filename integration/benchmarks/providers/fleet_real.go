package providers

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/lag"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/population"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// probeNamespace has the pods of the lag measurement, which no node runs.
const probeNamespace = metav1.NamespaceDefault

// realFleet has real control planes with simulated nodes, and the applications of a fake cluster in each.
type realFleet struct {
	*trafficCounter

	env     *testenv.Env
	models  *population.Clusters
	clients []kubernetes.Interface
	// mu guards clients against churn.
	mu sync.Mutex
}

func startRealFleet(ctx context.Context, dir string, cleanups *setup.Cleanups) (fleet, error) {
	servers, err := setup.StartClusters(ctx, cleanups)
	if err != nil {
		return nil, err
	}
	env, err := testenv.Up(ctx, testenv.Options{Dir: filepath.Join(dir, "clusters"), Clusters: realClusters,
		Clouddriver: testenv.NoClouddriver, WithoutFairlead: true, DiesWithParent: true})
	if err != nil {
		return nil, err
	}
	cleanups.Add(func() error { return env.Down(context.WithoutCancel(ctx)) })
	f := &realFleet{trafficCounter: newTrafficCounter(dir, cleanups), env: env,
		models: population.New(servers, clusterPrefix, population.DefaultTeamClusters)}
	startBackground(ctx, cleanups, f.churn)
	return f, nil
}

func (f *realFleet) growTo(ctx context.Context, size int) (added []cluster, err error) {
	for _, model := range f.models.GrowTo(size) {
		c, err := f.add(ctx, model)
		if err != nil {
			return nil, fmt.Errorf("fill cluster %s: %w", model.Name, err)
		}
		added = append(added, c)
	}
	return added, nil
}

func (f *realFleet) add(ctx context.Context, model *fakekube.Cluster) (cluster, error) {
	n := len(f.clients)
	admin := f.env.Clusters[n].Kubeconfig
	if err := copyApplications(ctx, model, admin); err != nil {
		return cluster{}, err
	}
	client, err := f.env.Kube(n)
	if err != nil {
		return cluster{}, err
	}
	if err := awaitRunningPods(ctx, client, model.Count("pods")); err != nil {
		return cluster{}, err
	}
	f.mu.Lock()
	f.clients = append(f.clients, client)
	f.mu.Unlock()

	kubeconfig, err := os.ReadFile(admin)
	if err != nil {
		return cluster{}, err
	}
	file, err := f.writeKubeconfig(model.Name, kubeconfig)
	return cluster{name: model.Name, kubeconfig: file}, err
}

func listRunningPods(ctx context.Context, client kubernetes.Interface) ([]corev1.Pod, error) {
	list, err := client.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "status.phase=Running"})
	if err != nil {
		return nil, err
	}
	return list.Items, nil
}

func awaitRunningPods(ctx context.Context, client kubernetes.Interface, want int) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	running := 0
	for range wake.Every(ctx, syncPollInterval) {
		pods, err := listRunningPods(ctx, client)
		if running = len(pods); err != nil || running >= want {
			return err
		}
	}
	return fmt.Errorf("%d of %d pods are running: %w", running, want, ctx.Err())
}

// churn changes a pod of each cluster at the rate of the fakes. Most changes update a status, and the others delete a
// pod, which its ReplicaSet replaces.
func (f *realFleet) churn(ctx context.Context) error {
	random := mathrand.New(mathrand.NewPCG(1, 0))
	for range wake.Every(ctx, time.Duration(float64(time.Second)/population.DefaultChurnRate)) {
		f.mu.Lock()
		clients := f.clients
		f.mu.Unlock()
		for _, client := range clients {
			if err := changePod(ctx, client, random); err != nil && ctx.Err() == nil {
				return fmt.Errorf("change a pod: %w", err)
			}
		}
	}
	return nil
}

func changePod(ctx context.Context, client kubernetes.Interface, random *mathrand.Rand) error {
	running, err := listRunningPods(ctx, client)
	if err != nil {
		return err
	}
	pod := running[random.IntN(len(running))]
	pods := client.CoreV1().Pods(pod.Namespace)
	if random.IntN(population.PodReplacementOdds) == 0 {
		return pods.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(0))
	}
	patch := fmt.Appendf(nil, `{"status":{"message":%q}}`, rand.Text())
	_, err = pods.Patch(ctx, pod.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	return err
}

func (f *realFleet) podCount() int { return f.models.PodCount() }

func (f *realFleet) addProbe(ctx context.Context, n int) (lag.Pod, error) {
	n %= len(f.clients)
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "probe-" + strings.ToLower(rand.Text())},
		Spec: corev1.PodSpec{SchedulerName: "none",
			Containers: []corev1.Container{{Name: "main", Image: podImage}}},
	}
	_, err := f.clients[n].CoreV1().Pods(probeNamespace).Create(ctx, pod, metav1.CreateOptions{})
	return lag.Pod{Account: f.models.Names[n], Namespace: probeNamespace, Name: pod.Name}, err
}

func (f *realFleet) removeProbes(ctx context.Context) error {
	for _, client := range f.clients {
		pods := client.CoreV1().Pods(probeNamespace)
		if err := pods.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}); err != nil {
			return err
		}
	}
	return nil
}

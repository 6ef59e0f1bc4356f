package release

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv/controllers"
	"github.com/fairlead/fairlead/testenv/embedded"
)

// cluster is an embedded cluster with controllers, which runs in this process.
type cluster struct {
	kubeconfig string
	client     kubernetes.Interface
}

func startClusters(ctx context.Context, cleanups *setup.Cleanups, dir string, count int) ([]*cluster, error) {
	debug.SetGCPercent(400) // Real clusters take no CPU time from Spinnaker.
	debug.SetMemoryLimit(8 << 30)
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	var running errgroup.Group
	cleanups.Add(func() error { stop(); return running.Wait() })
	clusters := make([]*cluster, count)
	for i := range clusters {
		clusters[i] = &cluster{kubeconfig: filepath.Join(dir, agentAccount(i)+".kubeconfig")}
		if err := clusters[i].start(ctx, &running); err != nil {
			return nil, err
		}
	}
	return clusters, nil
}

func (c *cluster) start(ctx context.Context, running *errgroup.Group) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	server, err := embedded.New(listener.Addr().String())
	if err != nil {
		return err
	}
	running.Go(func() error { return server.Run(ctx, listener) })
	content, err := server.Kubeconfig()
	if err != nil {
		return err
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(content)
	if err != nil {
		return err
	}
	config.QPS = -1
	if c.client, err = kubernetes.NewForConfig(config); err != nil {
		return err
	}
	running.Go(func() error { return controllers.Run(ctx, config) })
	return os.WriteFile(c.kubeconfig, content, 0o600)
}

func (c *cluster) ensureNamespace(ctx context.Context, name string) error {
	_, err := c.client.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}},
		metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}

// observation has the times at which a cluster got the first Deployment of a release, and ran only the release's pods.
type observation struct{ changedAt, healthyAt time.Time }

// observe watches the cluster directly until all Deployments of a release are healthy.
func (c *cluster) observe(ctx context.Context, r release) (o observation, err error) {
	for { // An overloaded cluster can lose its connections.
		if err = c.watchRelease(ctx, r, &o); err == nil || backoff.Sleep(ctx, time.Second) != nil {
			return o, err
		}
	}
}

func (c *cluster) watchRelease(ctx context.Context, r release, o *observation) error {
	watch, err := c.client.AppsV1().Deployments(r.namespace).Watch(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	defer watch.Stop()
	healthy := map[string]bool{}
	for event := range watch.ResultChan() {
		d, ok := event.Object.(*appsv1.Deployment)
		if !ok || !strings.HasSuffix(d.Spec.Template.Spec.Containers[0].Image, ":"+r.version) {
			continue
		}
		if o.changedAt.IsZero() {
			o.changedAt = time.Now()
		}
		if s := d.Status; s.ObservedGeneration == d.Generation && s.Replicas == replicas &&
			s.UpdatedReplicas == replicas && s.AvailableReplicas == replicas {
			healthy[d.Name] = true
		}
		if len(healthy) == applicationCount {
			o.healthyAt = time.Now()
			return nil
		}
	}
	return fmt.Errorf("%s: only %d Deployments of release %s are healthy", c.kubeconfig, len(healthy), r.version)
}

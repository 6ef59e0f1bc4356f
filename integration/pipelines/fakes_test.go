package pipelines

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// startFakeKubelet serves the pod logs of a real control plane until the test ends. As in an embedded cluster, a log
// has the name of the image.
func (c cluster) startFakeKubelet(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/containerLogs/{namespace}/{pod}/{container}", func(w http.ResponseWriter, r *http.Request) {
		pod, err := c.kube.CoreV1().Pods(r.PathValue("namespace")).
			Get(r.Context(), r.PathValue("pod"), metav1.GetOptions{})
		if err != nil {
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		}
		image := pod.Spec.Containers[0].Image
		if fmt.Fprintln(w, "starting", image); image == crashingImage {
			fmt.Fprintln(w, crashLogLine)
		}
	})
	server := httptest.NewTLSServer(mux)
	t.Cleanup(server.Close)
	address := server.Listener.Addr().(*net.TCPAddr)
	patch := fmt.Appendf(nil, `{"status": {"addresses": [{"type": "InternalIP", "address": %q}],
		"daemonEndpoints": {"kubeletEndpoint": {"Port": %d}}}}`, address.IP, address.Port)
	nodes := c.kube.CoreV1().Nodes()
	list, err := nodes.List(t.Context(), metav1.ListOptions{})
	must.NoError(t, err)
	for _, node := range list.Items {
		_, err := nodes.Patch(t.Context(), node.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
		must.NoError(t, err)
	}
}

// startFakeAutoscaler reports a scale-up for each pending pod that selects the value "autoscaled", as an embedded
// cluster does, until the test ends.
func (c cluster) startFakeAutoscaler(t *testing.T) {
	ctx := t.Context()
	pending, err := c.kube.CoreV1().Pods("").
		Watch(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=", ResourceVersion: "0"})
	must.NoError(t, err)
	var watcher sync.WaitGroup
	t.Cleanup(watcher.Wait)
	watcher.Go(func() {
		for change := range pending.ResultChan() {
			pod, ok := change.Object.(*corev1.Pod)
			if !ok || !slices.Contains(slices.Collect(maps.Values(pod.Spec.NodeSelector)), "autoscaled") {
				continue
			}
			if err := c.reportScaleUp(ctx, pod); err != nil && !apierrors.IsAlreadyExists(err) && ctx.Err() == nil {
				t.Errorf("fake autoscaler: %v", err)
			}
		}
	})
}

func (c cluster) reportScaleUp(ctx context.Context, pod *corev1.Pod) error {
	_, err := c.kube.CoreV1().Events(pod.Namespace).Create(ctx, &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{Name: string(pod.UID)},
		InvolvedObject: corev1.ObjectReference{
			APIVersion: "v1", Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID,
		},
		Source: corev1.EventSource{Component: "cluster-autoscaler"}, Type: corev1.EventTypeNormal,
		Reason: "TriggeredScaleUp", Message: "pod triggered scale-up",
		Count: 1, FirstTimestamp: metav1.Now(), LastTimestamp: metav1.Now(),
	}, metav1.CreateOptions{})
	return err
}

package execute

import (
	"context"
	"fmt"
	"io"
	"sort"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/kubectl/pkg/cmd/util/podcmd"
	"k8s.io/kubectl/pkg/polymorphichelpers"
	"k8s.io/kubectl/pkg/scheme"
	"k8s.io/kubectl/pkg/util/podutils"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// defaultPodWaitTimeout is how long a job's pod may take to appear. It is the default of kubectl logs
	// --pod-running-timeout.
	defaultPodWaitTimeout = 20 * time.Second
	// logBufferSize is how many bytes of a container log are in memory at a time. The remainder is not read from the
	// API server until the buffer has been written.
	logBufferSize = 32 << 10
)

// logs streams container logs. It does not use kubectl's implementation, which writes to the process's standard error
// and handles signals.
func (r *execution) logs(op *linkv1.Logs) error {
	options, err := logOptions(op)
	if err != nil {
		return err
	}
	object, err := r.logTarget(op)
	if err != nil {
		return err
	}
	config, err := r.ToRESTConfig()
	if err != nil {
		return err
	}
	client, err := corev1client.NewForConfig(config)
	if err != nil {
		return err
	}
	pod, err := r.selectPod(client, object)
	if err != nil {
		return err
	}
	containers, err := r.selectContainers(pod, op)
	if err != nil {
		return err
	}
	buffer := make([]byte, logBufferSize)
	for _, c := range containers {
		options.Container = c
		if err := r.copyLogs(client, pod, options, buffer); err != nil {
			return err
		}
	}
	return nil
}

func logOptions(op *linkv1.Logs) (*corev1.PodLogOptions, error) {
	options := &corev1.PodLogOptions{
		Previous:   op.GetPrevious(),
		Timestamps: op.GetTimestamps(),
		TailLines:  op.TailLines,
	}
	if s := op.GetSinceSeconds(); s != 0 {
		options.SinceSeconds = &s
	}
	if op.GetSinceTime() != "" {
		t, err := time.Parse(time.RFC3339, op.GetSinceTime())
		if err != nil {
			return nil, err
		}
		options.SinceTime = new(metav1.NewTime(t))
	}
	if b := op.GetLimitBytes(); b != 0 {
		options.LimitBytes = &b
	}
	return options, nil
}

// logTarget returns the pod or workload that op names.
func (r *execution) logTarget(op *linkv1.Logs) (runtime.Object, error) {
	namespace, target := r.namespaceOrDefault(op.GetNamespace()), op.GetName()
	if op.GetKind() != "" {
		target = op.GetKind() + "/" + target
	}
	infos, err := r.newCommand("logs", namespace).factory.NewBuilder().
		WithScheme(scheme.Scheme, scheme.Scheme.PrioritizedVersionsAllGroups()...).
		NamespaceParam(namespace).DefaultNamespace().
		SingleResourceType().
		ResourceNames("pods", target).
		Do().Infos()
	switch {
	case apierrors.IsNotFound(err):
		return nil, fmt.Errorf("error from server (NotFound): %w in namespace %q", err, namespace)
	case err != nil:
		return nil, err
	case len(infos) != 1:
		return nil, fmt.Errorf("expected a resource")
	}
	return infos[0].Object, nil
}

// selectPod returns object if it is a pod, and otherwise the workload's pod that kubectl would choose.
func (r *execution) selectPod(client corev1client.PodsGetter, object runtime.Object) (*corev1.Pod, error) {
	if pod, ok := object.(*corev1.Pod); ok {
		return pod, nil
	}
	namespace, selector, err := polymorphichelpers.SelectorsForObject(object)
	if err != nil {
		return nil, fmt.Errorf("cannot get the logs from %T: %w", object, err)
	}
	order := func(pods []*corev1.Pod) sort.Interface { return podutils.ByLogging(pods) }
	pod, count, err := polymorphichelpers.GetFirstPod(client, namespace, selector.String(), r.podWaitTimeout, order)
	if err != nil {
		return nil, err
	}
	if count > 1 {
		r.stderrLines = append(r.stderrLines, fmt.Sprintf("Found %v pods, using pod/%v", count, pod.Name))
	}
	return pod, nil
}

// selectContainers returns the names of the requested containers, in start order.
func (r *execution) selectContainers(pod *corev1.Pod, op *linkv1.Logs) ([]string, error) {
	if op.GetAllContainers() {
		return allContainers(pod), nil
	}
	name := op.GetContainer()
	if defaultName := pod.Annotations[podcmd.DefaultContainerAnnotationName]; name == "" && defaultName != "" {
		if found, _ := podcmd.FindContainerByName(pod, defaultName); found != nil {
			name = defaultName
		} else {
			r.stderrLines = append(r.stderrLines, fmt.Sprintf("Default container name %q not found in pod %s", defaultName, pod.Name))
		}
	}
	if name == "" {
		name = pod.Spec.Containers[0].Name
		if len(pod.Spec.Containers)+len(pod.Spec.InitContainers)+len(pod.Spec.EphemeralContainers) > 1 {
			r.stderrLines = append(r.stderrLines, fmt.Sprintf("Defaulted container %q out of: %s", name,
				podcmd.AllContainerNames(pod)))
		}
	}
	if found, _ := podcmd.FindContainerByName(pod, name); found == nil {
		return nil, fmt.Errorf("container %s is not valid for pod %s out of: %s", name, pod.Name,
			podcmd.AllContainerNames(pod))
	}
	return []string{name}, nil
}

func allContainers(pod *corev1.Pod) []string {
	var names []string
	for _, c := range pod.Spec.InitContainers {
		names = append(names, c.Name)
	}
	for _, c := range pod.Spec.Containers {
		names = append(names, c.Name)
	}
	for _, c := range pod.Spec.EphemeralContainers {
		names = append(names, c.Name)
	}
	return names
}

// copyLogs copies one container's log to the output, and reads only as fast as the output is consumed.
func (r *execution) copyLogs(client corev1client.PodsGetter, pod *corev1.Pod, options *corev1.PodLogOptions,
	buffer []byte) error {
	body, err := client.Pods(pod.Namespace).GetLogs(pod.Name, options).Stream(r.ctx)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	// The wrappers hide ReadFrom and WriteTo, so that the copy uses buffer.
	_, err = io.CopyBuffer(struct{ io.Writer }{outputWriter{r}}, struct{ io.Reader }{body}, buffer)
	if r.ctx.Err() != nil {
		return context.Cause(r.ctx)
	}
	return err
}

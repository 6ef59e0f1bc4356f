package embedded

import (
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/testenv/fakekube"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/utils/ptr"
	kjson "sigs.k8s.io/json"
)

// tables holds the columns that kubectl prints, keyed by resource. Other resources have only Name and Age.
var tables = map[string]*fakekube.Table{
	"deployments": newTable("Ready Up-to-date Available", func(o *appsv1.Deployment) []any {
		return []any{formatRatio(o.Status.ReadyReplicas, o.Spec.Replicas), o.Status.UpdatedReplicas,
			o.Status.AvailableReplicas}
	}),
	"replicasets": newTable("Desired Current Ready", func(o *appsv1.ReplicaSet) []any {
		return []any{ptr.Deref(o.Spec.Replicas, 0), o.Status.Replicas, o.Status.ReadyReplicas}
	}),
	"statefulsets": newTable("Ready", func(o *appsv1.StatefulSet) []any {
		return []any{formatRatio(o.Status.ReadyReplicas, o.Spec.Replicas)}
	}),
	"daemonsets": newTable("Desired Current Ready Up-to-date Available", func(o *appsv1.DaemonSet) []any {
		s := o.Status
		return []any{
			s.DesiredNumberScheduled, s.CurrentNumberScheduled, s.NumberReady, s.UpdatedNumberScheduled,
			s.NumberAvailable,
		}
	}),
	"jobs": newTable("Status Completions Duration", jobCells),
	"cronjobs": newTable("Schedule Suspend Active Last_Schedule", func(o *batchv1.CronJob) []any {
		last := "<none>"
		if o.Status.LastScheduleTime != nil {
			last = formatAge(*o.Status.LastScheduleTime)
		}
		return []any{o.Spec.Schedule, fmt.Sprint(o.Spec.Suspend != nil && *o.Spec.Suspend), len(o.Status.Active), last}
	}),
	"pods":     newTable("Ready Status Restarts", podCells),
	"services": newTable("Type Cluster-IP External-IP Port(s)", serviceCells),
	"configmaps": newTable("Data", func(o *corev1.ConfigMap) []any {
		return []any{len(o.Data) + len(o.BinaryData)}
	}),
	"secrets":    newTable("Type Data", func(o *corev1.Secret) []any { return []any{string(o.Type), len(o.Data)} }),
	"namespaces": newTable("Status", func(o *corev1.Namespace) []any { return []any{string(o.Status.Phase)} }),
	"nodes":      newTable("Status Version", nodeCells),
	"ingresses": newTable("Class Hosts Address Ports", func(o *networkingv1.Ingress) []any {
		class, hosts := "<none>", []string{}
		if o.Spec.IngressClassName != nil {
			class = *o.Spec.IngressClassName
		}
		for _, rule := range o.Spec.Rules {
			hosts = append(hosts, rule.Host)
		}
		ports := "80"
		if len(o.Spec.TLS) > 0 {
			ports = "80, 443"
		}
		return []any{class, strings.Join(hosts, ","), "", ports}
	}),
	"events": newTable("Last_Seen Type Reason Object Message", func(o *corev1.Event) []any {
		seen := o.LastTimestamp
		if seen.IsZero() {
			seen = o.CreationTimestamp
		}
		return []any{
			formatAge(seen), o.Type, o.Reason, strings.ToLower(o.InvolvedObject.Kind) + "/" + o.InvolvedObject.Name,
			o.Message,
		}
	}),
}

// newTable returns a table with Name, the space-separated columns, and Age. An underscore in a column name becomes a
// space.
func newTable[T any](columns string, cells func(*T) []any) *fakekube.Table {
	definitions := []metav1.TableColumnDefinition{{Name: "Name", Type: "string", Format: "name"}}
	for _, name := range append(strings.Fields(columns), "Age") {
		definitions = append(
			definitions, metav1.TableColumnDefinition{Name: strings.ReplaceAll(name, "_", " "), Type: "string"},
		)
	}
	return &fakekube.Table{Columns: definitions, Cells: func(raw []byte) []any {
		o, metadata := new(T), metav1.PartialObjectMetadata{}
		_ = kjson.UnmarshalCaseSensitivePreserveInts(raw, o)
		_ = kjson.UnmarshalCaseSensitivePreserveInts(raw, &metadata)
		return append(append([]any{metadata.Name}, cells(o)...), formatAge(metadata.CreationTimestamp))
	}}
}

func formatAge(since metav1.Time) string {
	if since.IsZero() {
		return "<unknown>"
	}
	return duration.HumanDuration(time.Since(since.Time))
}

func formatRatio(ready int32, total *int32) string {
	return fmt.Sprintf("%d/%d", ready, ptr.Deref(total, 0))
}

func jobCells(o *batchv1.Job) []any {
	status, elapsed := "Running", ""
	for _, condition := range o.Status.Conditions {
		if condition.Status == corev1.ConditionTrue {
			status = string(condition.Type)
		}
	}
	switch {
	case o.Status.StartTime == nil:
	case o.Status.CompletionTime == nil:
		elapsed = formatAge(*o.Status.StartTime)
	default:
		elapsed = duration.HumanDuration(o.Status.CompletionTime.Sub(o.Status.StartTime.Time))
	}
	return []any{status, formatRatio(o.Status.Succeeded, o.Spec.Completions), elapsed}
}

func podCells(o *corev1.Pod) []any {
	ready, restarts, status := 0, int32(0), string(o.Status.Phase)
	for _, container := range o.Status.ContainerStatuses {
		if restarts += container.RestartCount; container.Ready {
			ready++
		}
		switch state := container.State; {
		case state.Waiting != nil && state.Waiting.Reason != "":
			status = state.Waiting.Reason
		case state.Terminated != nil && state.Terminated.Reason != "":
			status = state.Terminated.Reason
		}
	}
	if o.DeletionTimestamp != nil {
		status = "Terminating"
	}
	return []any{fmt.Sprintf("%d/%d", ready, len(o.Spec.Containers)), status, fmt.Sprint(restarts)}
}

func serviceCells(o *corev1.Service) []any {
	ports, externalIP := []string{}, "<none>"
	for _, port := range o.Spec.Ports {
		if port.NodePort > 0 {
			ports = append(ports, fmt.Sprintf("%d:%d/%s", port.Port, port.NodePort, port.Protocol))
			continue
		}
		ports = append(ports, fmt.Sprintf("%d/%s", port.Port, port.Protocol))
	}
	if o.Spec.Type == corev1.ServiceTypeLoadBalancer {
		externalIP = "<pending>"
		for _, ingress := range o.Status.LoadBalancer.Ingress {
			externalIP = ingress.IP + ingress.Hostname
		}
	}
	return []any{string(o.Spec.Type), o.Spec.ClusterIP, externalIP, strings.Join(ports, ",")}
}

func nodeCells(o *corev1.Node) []any {
	status := "NotReady"
	for _, condition := range o.Status.Conditions {
		if condition.Type == corev1.NodeReady && condition.Status == corev1.ConditionTrue {
			status = "Ready"
		}
	}
	return []any{status, o.Status.NodeInfo.KubeletVersion}
}

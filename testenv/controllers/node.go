package controllers

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
)

// newNodes returns the nodes to create in a cluster that has none.
func newNodes(now time.Time) (nodes []*corev1.Node) {
	for i := 1; i <= 3; i++ {
		name := fmt.Sprintf("node-%d", i)
		nodes = append(nodes, &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{
				corev1.LabelHostname: name, corev1.LabelOSStable: "linux", corev1.LabelArchStable: "amd64",
			}},
			Status: nodeStatus(now),
		})
	}
	return nodes
}

// nodeStatus returns the status of a simulated node. The node has no address, because no kubelet listens for it: for a
// pod's logs, the API server would resolve the host name, or connect to port 10250 of the IP address.
func nodeStatus(now time.Time) corev1.NodeStatus {
	capacity := corev1.ResourceList{
		corev1.ResourceCPU: resource.MustParse("32"), corev1.ResourceMemory: resource.MustParse("128Gi"),
		corev1.ResourceEphemeralStorage: resource.MustParse("500Gi"), corev1.ResourcePods: resource.MustParse("10000"),
	}
	at := metav1.NewTime(now)
	status := corev1.NodeStatus{
		Capacity: capacity, Allocatable: capacity,
		NodeInfo: corev1.NodeSystemInfo{
			OperatingSystem:         "linux",
			Architecture:            "amd64",
			OSImage:                 "Fairlead test environment",
			KernelVersion:           "none",
			ContainerRuntimeVersion: "none://0",
			KubeletVersion:          "v1.37.2",
		},
	}
	for _, c := range []struct {
		kind            corev1.NodeConditionType
		is              corev1.ConditionStatus
		reason, message string
	}{
		{corev1.NodeMemoryPressure, corev1.ConditionFalse, "KubeletHasSufficientMemory",
			"has sufficient memory available"},
		{corev1.NodeDiskPressure, corev1.ConditionFalse, "KubeletHasNoDiskPressure", "has no disk pressure"},
		{corev1.NodePIDPressure, corev1.ConditionFalse, "KubeletHasSufficientPID", "has sufficient PID available"},
		{corev1.NodeReady, corev1.ConditionTrue, "KubeletReady", "is posting ready status"},
	} {
		status.Conditions = append(status.Conditions, corev1.NodeCondition{
			Type: c.kind, Status: c.is, Reason: c.reason, Message: "kubelet " + c.message,
			LastHeartbeatTime: at, LastTransitionTime: at,
		})
	}
	return status
}

// nodeAddress returns the host IP of the pods on a node, or a placeholder if the node has no address.
func nodeAddress(nodes []*corev1.Node, name string) string {
	for _, node := range nodes {
		for _, a := range node.Status.Addresses {
			if node.Name == name && a.Type == corev1.NodeInternalIP {
				return a.Address
			}
		}
	}
	return "10.0.0.10"
}

// fitsNode reports whether the node selector and required affinity of pod allow it to run on node. It ignores resources
// and taints.
func fitsNode(pod *corev1.Pod, node *corev1.Node) bool {
	unschedulable := node.Spec.Unschedulable && !isDaemonSetPod(pod) || node.DeletionTimestamp != nil
	if unschedulable || !labels.SelectorFromSet(pod.Spec.NodeSelector).Matches(labels.Set(node.Labels)) {
		return false
	}
	required := requiredNodeSelector(pod)
	return required == nil || slices.ContainsFunc(required.NodeSelectorTerms, func(term corev1.NodeSelectorTerm) bool {
		fields := map[string]string{metav1.ObjectNameField: node.Name}
		return len(term.MatchExpressions)+len(term.MatchFields) > 0 &&
			matchesRequirements(term.MatchExpressions, node.Labels) && matchesRequirements(term.MatchFields, fields)
	})
}

// requiredNodeSelector returns the required node affinity of pod, or nil if there is none.
func requiredNodeSelector(pod *corev1.Pod) *corev1.NodeSelector {
	if a := pod.Spec.Affinity; a != nil && a.NodeAffinity != nil {
		return a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	}
	return nil
}

func matchesRequirements(requirements []corev1.NodeSelectorRequirement, values map[string]string) bool {
	operators := map[corev1.NodeSelectorOperator]selection.Operator{
		corev1.NodeSelectorOpIn: selection.In, corev1.NodeSelectorOpNotIn: selection.NotIn,
		corev1.NodeSelectorOpExists: selection.Exists, corev1.NodeSelectorOpDoesNotExist: selection.DoesNotExist,
		corev1.NodeSelectorOpGt: selection.GreaterThan, corev1.NodeSelectorOpLt: selection.LessThan,
	}
	return !slices.ContainsFunc(requirements, func(r corev1.NodeSelectorRequirement) bool {
		requirement, err := labels.NewRequirement(r.Key, operators[r.Operator], r.Values)
		return err != nil || !requirement.Matches(labels.Set(values))
	})
}

func isDaemonSetPod(pod *corev1.Pod) bool {
	owner := metav1.GetControllerOfNoCopy(pod)
	return owner != nil && owner.Kind == "DaemonSet"
}

// ipAllocator allocates unique pod IP addresses, starting at 10.128.0.1.
type ipAllocator struct{ last atomic.Uint32 }

func (a *ipAllocator) next() string {
	n := a.last.Add(1)
	return fmt.Sprintf("10.%d.%d.%d", 128+n/254/256%128, n/254%256, n%254+1)
}

// reserve advances the allocator past an address that is already in use.
func (a *ipAllocator) reserve(address string) {
	var parts [4]uint32
	_, err := fmt.Sscanf(address, "%d.%d.%d.%d", &parts[0], &parts[1], &parts[2], &parts[3])
	if err != nil || parts[0] != 10 || parts[1] < 128 {
		return
	}
	n := ((parts[1]-128)*256+parts[2])*254 + parts[3] - 1
	for last := a.last.Load(); last < n && !a.last.CompareAndSwap(last, n); last = a.last.Load() {
	}
}

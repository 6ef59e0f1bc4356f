package controllers

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/rand"
)

const (
	// maxEndpointsPerSlice and maxEndpointsAddresses are the Kubernetes limits on the addresses in an EndpointSlice and
	// in an Endpoints object.
	maxEndpointsPerSlice, maxEndpointsAddresses = 100, 1000

	overCapacityAnnotation = "endpoints.kubernetes.io/over-capacity"
	managedByLabel         = "endpoints.kubernetes.io/managed-by"
	endpointsManager       = "endpoint-controller"
	endpointSliceManager   = "endpointslice-controller.k8s.io"
)

var serviceKind = corev1.SchemeGroupVersion.WithKind("Service")

// backendGroup is a set of pods that serve a Service on the same ports.
type backendGroup struct {
	ports []discoveryv1.EndpointPort
	pods  []*corev1.Pod
}

// planService syncs the Endpoints and EndpointSlices of a Service with its pods. pods are all pods in the namespace,
// and endpoints is nil if the object does not exist.
func planService(
	service *corev1.Service, pods []*corev1.Pod, endpoints *corev1.Endpoints,
	currentSlices []*discoveryv1.EndpointSlice,
) (p plan) {
	if service.DeletionTimestamp != nil {
		return p
	}
	if service.Spec.Type == corev1.ServiceTypeLoadBalancer && len(service.Status.LoadBalancer.Ingress) == 0 {
		after := service.DeepCopy()
		after.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{
			{IP: loadBalancerIP(service.UID), IPMode: new(corev1.LoadBalancerIPModeVIP)},
		}
		p.add(updateStatus, after)
	}
	if len(service.Spec.Selector) == 0 || service.Spec.Type == corev1.ServiceTypeExternalName {
		return p // The user manages the endpoints.
	}
	groups := groupBackends(service, pods)
	after := newEndpoints(service, groups)
	switch {
	case endpoints == nil:
		p.add(create, after)
	case !isEqual(&after.Subsets, &endpoints.Subsets) || !isEqual(after.Labels, endpoints.Labels):
		after.ResourceVersion, after.UID = endpoints.ResourceVersion, endpoints.UID
		p.add(update, after)
	}
	planSlices(&p, service, groups, currentSlices)
	return p
}

// planIngress assigns an address to an Ingress.
func planIngress(ingress *networkingv1.Ingress) (p plan) {
	if ingress.DeletionTimestamp == nil && len(ingress.Status.LoadBalancer.Ingress) == 0 {
		after := ingress.DeepCopy()
		address := networkingv1.IngressLoadBalancerIngress{IP: loadBalancerIP(ingress.UID)}
		after.Status.LoadBalancer.Ingress = []networkingv1.IngressLoadBalancerIngress{address}
		p.add(updateStatus, after)
	}
	return p
}

// loadBalancerIP returns the address of a simulated load balancer, from the range reserved for benchmarks.
func loadBalancerIP(uid types.UID) string {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(uid))
	n := hash.Sum32()
	return fmt.Sprintf("198.%d.%d.%d", 18+n>>16&1, n>>8&255, n&255)
}

func groupBackends(service *corev1.Service, pods []*corev1.Pod) (groups []backendGroup) {
	selector := labels.SelectorFromSet(service.Spec.Selector)
	pods = slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool {
		return pod.Status.PodIP == "" || isTerminated(pod) || !selector.Matches(labels.Set(pod.Labels))
	})
	slices.SortFunc(pods, func(a, b *corev1.Pod) int { return cmp.Compare(a.Name, b.Name) })
	for _, pod := range pods {
		ports := portsOf(service, pod)
		i := slices.IndexFunc(groups, func(g backendGroup) bool { return isEqual(g.ports, ports) })
		if i < 0 {
			i, groups = len(groups), append(groups, backendGroup{ports: ports})
		}
		groups[i].pods = append(groups[i].pods, pod)
	}
	return groups
}

// portsOf resolves the ports of service for pod. A named port can differ between pods or be missing.
func portsOf(service *corev1.Service, pod *corev1.Pod) (ports []discoveryv1.EndpointPort) {
	for _, port := range service.Spec.Ports {
		number := port.TargetPort.IntVal
		if port.TargetPort.Type == intstr.String {
			for _, c := range pod.Spec.Containers {
				for _, p := range c.Ports {
					if p.Name == port.TargetPort.StrVal {
						number = p.ContainerPort
					}
				}
			}
			if number == 0 {
				continue
			}
		}
		protocol := cmp.Or(port.Protocol, corev1.ProtocolTCP)
		ports = append(ports, discoveryv1.EndpointPort{
			Name:        new(port.Name),
			Protocol:    &protocol,
			Port:        new(cmp.Or(number, port.Port)),
			AppProtocol: port.AppProtocol,
		})
	}
	return ports
}

func newEndpoints(service *corev1.Service, groups []backendGroup) *corev1.Endpoints {
	e := &corev1.Endpoints{ObjectMeta: metav1.ObjectMeta{
		Namespace: service.Namespace,
		Name:      service.Name,
		Labels:    withEntry(service.Labels, managedByLabel, endpointsManager),
	}}
	if service.Spec.ClusterIP == corev1.ClusterIPNone {
		e.Labels[corev1.IsHeadlessService] = ""
	}
	remaining := maxEndpointsAddresses
	for _, g := range groups {
		var subset corev1.EndpointSubset
		for _, port := range g.ports {
			subset.Ports = append(subset.Ports, corev1.EndpointPort{
				Name: *port.Name, Protocol: *port.Protocol, Port: *port.Port, AppProtocol: port.AppProtocol,
			})
		}
		for _, pod := range g.pods {
			if pod.DeletionTimestamp != nil {
				continue
			}
			if remaining--; remaining < 0 {
				e.Annotations = map[string]string{overCapacityAnnotation: "truncated"}
				break
			}
			address := corev1.EndpointAddress{
				IP: pod.Status.PodIP, NodeName: new(pod.Spec.NodeName), TargetRef: podReference(pod),
			}
			if readySince(pod) != nil || service.Spec.PublishNotReadyAddresses {
				subset.Addresses = append(subset.Addresses, address)
			} else {
				subset.NotReadyAddresses = append(subset.NotReadyAddresses, address)
			}
		}
		if len(subset.Addresses)+len(subset.NotReadyAddresses) > 0 {
			e.Subsets = append(e.Subsets, subset)
		}
	}
	return e
}

func podReference(pod *corev1.Pod) *corev1.ObjectReference {
	return &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID}
}

// planSlices creates, updates and deletes EndpointSlices to match groups. A Service without pods has one empty slice.
func planSlices(p *plan, service *corev1.Service, groups []backendGroup, before []*discoveryv1.EndpointSlice) {
	if len(groups) == 0 {
		groups = []backendGroup{{}}
	}
	existing := map[string]*discoveryv1.EndpointSlice{}
	for _, s := range before {
		if s.Labels[discoveryv1.LabelServiceName] == service.Name &&
			s.Labels[discoveryv1.LabelManagedBy] == endpointSliceManager {
			existing[s.Name] = s
		}
	}
	number := 0
	for _, g := range groups {
		for first := 0; first == 0 || first < len(g.pods); first += maxEndpointsPerSlice {
			after := newEndpointSlice(service, backendGroup{g.ports, g.pods[first:min(first+maxEndpointsPerSlice,
				len(g.pods))]}, number)
			number++
			current := existing[after.Name]
			delete(existing, after.Name)
			switch {
			case current == nil:
				p.add(create, after)
			case !isEqual(after.Endpoints, current.Endpoints) || !isEqual(after.Ports, current.Ports) ||
				!isEqual(after.Labels, current.Labels):
				after.ResourceVersion, after.UID = current.ResourceVersion, current.UID
				p.add(update, after)
			}
		}
	}
	for _, s := range existing {
		p.add(remove, s)
	}
}

func newEndpointSlice(service *corev1.Service, g backendGroup, number int) *discoveryv1.EndpointSlice {
	hash := fnv.New32a()
	_, _ = fmt.Fprint(hash, service.UID, number)
	prefix := service.Name + "-"
	s := &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: service.Namespace, GenerateName: prefix,
			Name:            prefix + rand.SafeEncodeString(fmt.Sprintf("%05d", hash.Sum32()))[:5],
			Labels:          withEntry(service.Labels, discoveryv1.LabelServiceName, service.Name),
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(service, serviceKind)},
		},
		AddressType: discoveryv1.AddressTypeIPv4, Ports: g.ports, Endpoints: []discoveryv1.Endpoint{},
	}
	s.Labels[discoveryv1.LabelManagedBy] = endpointSliceManager
	if service.Spec.ClusterIP == corev1.ClusterIPNone {
		s.Labels[corev1.IsHeadlessService] = ""
	}
	for _, pod := range g.pods {
		serving, terminating := readySince(pod) != nil, pod.DeletionTimestamp != nil
		s.Endpoints = append(s.Endpoints, discoveryv1.Endpoint{
			Addresses: []string{pod.Status.PodIP}, NodeName: new(pod.Spec.NodeName), TargetRef: podReference(pod),
			Conditions: discoveryv1.EndpointConditions{
				Ready:       new(service.Spec.PublishNotReadyAddresses || serving && !terminating),
				Serving:     &serving,
				Terminating: &terminating,
			},
		})
	}
	return s
}

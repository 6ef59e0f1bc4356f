package install

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mattfenwick/cyclonus/pkg/matcher"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// endpoint is a pod with its named ports. If namespace is empty, it is an address outside the cluster.
type endpoint struct {
	name, namespace string
	labels          map[string]string
	ports           map[int]string
}

func (e endpoint) peer() *matcher.TrafficPeer {
	if e.namespace == "" {
		return &matcher.TrafficPeer{IP: "203.0.113.7"}
	}
	return &matcher.TrafficPeer{IP: "10.0.0.1", Internal: &matcher.InternalPeer{Namespace: e.namespace,
		PodLabels: e.labels, NamespaceLabels: map[string]string{"kubernetes.io/metadata.name": e.namespace}}}
}

func endpointOf(name string, d *appsv1.Deployment, namespace string) endpoint {
	e := endpoint{name: name, namespace: namespace, labels: d.Spec.Template.Labels, ports: map[int]string{}}
	for _, c := range d.Spec.Template.Spec.Containers {
		for _, p := range c.Ports {
			e.ports[int(p.ContainerPort)] = p.Name
		}
	}
	return e
}

// policiesIn returns the NetworkPolicies in all. Policies without a namespace get the given one.
func policiesIn(t *testing.T, all []*object, namespace string) (policies []*networkingv1.NetworkPolicy) {
	t.Helper()
	for _, o := range all {
		if o.GetKind() != "NetworkPolicy" {
			continue
		}
		p := &networkingv1.NetworkPolicy{}
		must.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, p))
		if p.Namespace == "" {
			p.Namespace = namespace
		}
		policies = append(policies, p)
	}
	if len(policies) == 0 {
		t.Fatal("no network policy")
	}
	return policies
}

// documentedPorts lists the ports in the documentation: agents, plugin, peer bridges, metrics, admin API, Clouddriver,
// and Clouddriver's monitoring.
var documentedPorts = []int{9091, 9092, 9093, 9094, 8082, 7002, 8008}

// sourceFilter reports whether a source may connect to a port.
type sourceFilter func(endpoint) bool

func anySource(endpoint) bool { return true }
func anyPod(e endpoint) bool  { return e.namespace != "" }

func onlyPod(pod endpoint) sourceFilter {
	return func(e endpoint) bool { return e.name == pod.name }
}

// TestNetworkPolicies_AllowOnlyDocumentedTraffic evaluates each pair of pods and each port with the matcher of
// cyclonus, a test tool for network plugins. It needs no network that enforces policies.
func TestNetworkPolicies_AllowOnlyDocumentedTraffic(t *testing.T) {
	outsiders := []endpoint{{name: "an address outside"},
		{name: "Prometheus", namespace: "monitoring",
			labels: map[string]string{"app.kubernetes.io/name": "prometheus"}},
		{name: "Orca", namespace: "spinnaker", labels: map[string]string{"app.kubernetes.io/name": "orca"}},
		{name: "somebody else's Clouddriver", namespace: "tenant",
			labels: map[string]string{"app.kubernetes.io/name": "clouddriver"}},
		{name: "somebody else's bridge", namespace: "tenant",
			labels: map[string]string{"app.kubernetes.io/name": "fairlead-bridge"}}}
	bridgePolicies := policiesIn(t, renderObjects(t, func() ([]byte, error) {
		return os.ReadFile(filepath.Join(operatorFolder, "networkpolicy.yml"))
	}), "spinnaker")

	for _, path := range sidecarInstallPaths {
		t.Run("bridges beside Clouddriver by "+path.name, func(t *testing.T) {
			d, _ := path.deployment(t)
			clouddriver := endpointOf("Clouddriver", d, "spinnaker")
			checkIngress(t, bridgePolicies, clouddriver, append(outsiders, clouddriver),
				map[int]sourceFilter{9091: anySource,
					9093: onlyPod(clouddriver), 7002: anyPod, 8008: anyPod, 9094: anyPod})
		})
	}
	t.Run(standaloneInstallPath.name, func(t *testing.T) {
		d, all := standaloneInstallPath.deployment(t)
		clouddriver := endpointOf("Clouddriver", d, "spinnaker")
		bridge := endpointOf("a bridge", standaloneInstallPath.bridges(t, all), "spinnaker")
		checkIngress(t, bridgePolicies, bridge, append(outsiders, clouddriver, bridge),
			map[int]sourceFilter{9091: anySource,
				9092: onlyPod(clouddriver), 9093: onlyPod(bridge), 9094: anyPod})
	})
	for name, render := range map[string]func() ([]byte, error){
		"the chart": func() ([]byte, error) {
			return helmTemplate(chartDirectory, "fairlead-agent", "fairlead", map[string]any{
				"bridge": map[string]any{
					"address": "bridge:9091", "caPin": "sha256:" + strings.Repeat("ab", 32),
				},
				"networkPolicy": map[string]any{"enabled": true},
				"token":         map[string]any{"secretName": "t"}})
		},
		"kustomize": func() ([]byte, error) { return buildOverlay(t, "agent", "networkpolicy") },
	} {
		t.Run("an agent by "+name, func(t *testing.T) {
			all := renderObjects(t, render)
			agent := endpointOf("an agent", deploymentOf(t, all, "fairlead-agent"), "fairlead")
			checkIngress(t, policiesIn(t, all, "fairlead"), agent, append(outsiders, agent),
				map[int]sourceFilter{8008: anySource})
		})
	}
}

// checkIngress compares the sources that the policies allow on each port with the expected ones.
func checkIngress(t *testing.T, policies []*networkingv1.NetworkPolicy, to endpoint, from []endpoint,
	open map[int]sourceFilter) {
	t.Helper()
	policy := matcher.BuildNetworkPolicies(false, policies)
	ports := append(slices.Collect(maps.Keys(to.ports)), documentedPorts...)
	ports = append(ports, 22, 10250) // ports that no component uses
	slices.Sort(ports)
	checked := 0
	for _, port := range slices.Compact(ports) {
		for _, source := range from {
			checked++
			allowed := policy.IsTrafficAllowed(&matcher.Traffic{Source: source.peer(), Destination: to.peer(),
				ResolvedPort: port, ResolvedPortName: to.ports[port], Protocol: corev1.ProtocolTCP}).IsAllowed()
			if want := open[port] != nil && open[port](source); allowed != want {
				t.Errorf("%s to port %d (%s) of %s: allowed = %t, want %t", source.name, port, to.ports[port],
					to.name, allowed, want)
			}
		}
	}
	t.Logf("%d connections to %s", checked, to.name)
}

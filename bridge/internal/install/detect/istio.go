package detect

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

// The pod annotations that exclude ports from Istio's sidecar.
const (
	IstioInboundAnnotation  = "traffic.sidecar.istio.io/excludeInboundPorts"
	IstioOutboundAnnotation = "traffic.sidecar.istio.io/excludeOutboundPorts"
)

// IstioSettings keeps the bridge's own TLS connections out of an Istio mesh. With strict mutual TLS, a sidecar rejects
// connections to a pod IP, as between bridges, and those of agents outside the mesh.
type IstioSettings struct {
	// PodAnnotations has the annotations of each pod with a bridge, including the user's own ports. Its key is a
	// Clouddriver service, or spinnaker.BridgeContainerName for standalone bridges.
	PodAnnotations map[string]map[string]string `json:"podAnnotations,omitempty"`
	// NeedsDestinationRule is true if the cluster has Istio and the agent port is excluded. Without the rule, agents
	// and gateways in the mesh would still send Istio's TLS to that port.
	NeedsDestinationRule bool `json:"destinationRule,omitempty"`
}

func (m *IstioSettings) resolve(ctx context.Context, s *sources, p *Plan) (err error) {
	agentPort := strconv.Itoa(AgentPort)
	if p.AgentAccess.CoexistsWithArmory {
		agentPort = strconv.Itoa(ArmoryCoexistencePort)
	}
	required := s.requiredExclusions(p, agentPort)
	services := slices.Concat(p.Clouddriver.Services, spinnaker.SplitClouddriverServices(), []string{"clouddriver"})
	if s.Standalone {
		services = []string{spinnaker.BridgeContainerName}
	}
	m.PodAnnotations = map[string]map[string]string{}
	for _, service := range services {
		m.PodAnnotations[service] = map[string]string{}
		for key, ports := range required {
			ports = slices.Concat(ports, splitPorts(s.recordedAnnotation(service, key)))
			if merged := mergePorts(s.podAnnotation(service, key), ports); merged != "" {
				m.PodAnnotations[service][key] = merged
			}
		}
	}
	if !hasPort(m.PodAnnotations[services[0]][IstioInboundAnnotation], agentPort) {
		return nil
	}
	if isPlaintext(p.Bridge.Config) {
		s.Warn("agents.plaintext is set, but Istio does not encrypt port %s. Remove it from the pod annotation %s.",
			agentPort, IstioInboundAnnotation)
	} else if s.cluster != nil {
		m.NeedsDestinationRule, err = s.cluster.hasIstio(ctx)
	} else {
		m.NeedsDestinationRule = s.offlineRecord().Istio.NeedsDestinationRule
	}
	return err
}

// requiredExclusions returns the ports to add to each annotation. An upgrade adds only the inbound peer port. The
// agent port may be subject to the user's mesh policies, and an outbound annotation replaces the mesh-wide list.
func (s *sources) requiredExclusions(p *Plan, agentPort string) map[string][]string {
	_, peerPort, _ := net.SplitHostPort(configuredValue(p.Bridge.Config, "peers", "address"))
	peerPort = cmp.Or(peerPort, "9093")
	_, _, isUpgrade := s.keptVariable(DSNEnvVar)
	if !isUpgrade && s.cluster == nil && p.EncryptionKey.AlreadyExists {
		isUpgrade = true
		s.Warn("Cannot read the installed bridge's Istio exclusions offline. If you use Istio, keep its " +
			"traffic.sidecar.istio.io pod annotations; see docs/reference/installation.md#istio.")
	}
	required := map[string][]string{IstioInboundAnnotation: {peerPort}, IstioOutboundAnnotation: nil}
	for key, port := range map[string]string{IstioInboundAnnotation: agentPort, IstioOutboundAnnotation: peerPort} {
		installed := cmp.Or(s.recordedAnnotation(p.Clouddriver.Services[0], key),
			s.recordedAnnotation(spinnaker.BridgeContainerName, key), s.PreviousBridge.podAnnotation(key))
		// The agent port changes at the end of a migration from Armory.
		wasExcluded := hasPort(installed, port) ||
			port == agentPort && hasPort(installed, strconv.Itoa(ArmoryCoexistencePort))
		if (!isUpgrade || wasExcluded) && (port != agentPort || !isPlaintext(p.Bridge.Config)) {
			required[key] = append(required[key], port)
		}
	}
	return required
}

// isPlaintext reports whether agents rely on the mesh for encryption.
func isPlaintext(bridgeConfig []byte) bool {
	value := strings.ToLower(configuredValue(bridgeConfig, "agents", "plaintext"))
	return value != "" && value != "false"
}

// podAnnotation returns an annotation of a service's pods from the base, or else from the cluster.
func (s *sources) podAnnotation(service, key string) (value string) {
	if s.Standalone && s.PreviousBridge.IsStandalone() {
		return s.PreviousBridge.podAnnotation(key)
	}
	if s.Base.Halyard != nil {
		value = s.Base.Halyard.PodAnnotation(service, key)
	}
	if s.Spinnaker != nil {
		for _, d := range s.Spinnaker.ServiceDeployments(service) {
			value = cmp.Or(value, d.Spec.Template.Annotations[key])
		}
	}
	return value
}

func (s *sources) recordedAnnotation(service, key string) string {
	if s.Recorded == nil {
		return ""
	}
	return s.Recorded.Istio.PodAnnotations[service][key]
}

func splitPorts(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

func hasPort(list, port string) bool { return slices.Contains(splitPorts(list), port) }

// mergePorts returns a sorted, comma-separated list without duplicates.
func mergePorts(list string, ports []string) string {
	ports = append(splitPorts(list), ports...)
	slices.Sort(ports)
	return strings.Join(slices.Compact(ports), ",")
}

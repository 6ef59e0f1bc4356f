package detect

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/internal/safeyaml"
)

const (
	AgentPort = 9091
	// ArmoryCoexistencePort is the port on which the bridge accepts agents while the Armory Scale Agent plugin occupies
	// AgentPort in the same pod.
	ArmoryCoexistencePort = 9191

	SidecarServiceName           = "spin-clouddriver-grpc"
	standaloneServiceName        = "fairlead-bridge-grpc"
	ArmoryCoexistenceServiceName = "fairlead-grpc"
)

// AgentAccess describes the Service, address and TLS names through which agents reach the bridges.
type AgentAccess struct {
	ServiceName        string
	CoexistsWithArmory bool
	// AdvertiseAddress consists of the host and the port.
	AdvertiseAddress, Host string
	Port                   int
	// chosenAddress is the AdvertiseAddress if a repeat cannot derive it from the Service or the bridge configuration.
	chosenAddress string
	// NeedsDNSRecord is true if the user requested a load balancer, and must point the host at it.
	NeedsDNSRecord bool
	TLSNames       []string
	// ServiceSpec holds only the Service's type and its load balancer fields.
	ServiceSpec         corev1.ServiceSpec
	Labels, Annotations map[string]string
}

func (a *AgentAccess) resolve(ctx context.Context, s *sources, bridgeConfig []byte) error {
	a.resolveAgentService(s)
	internal := a.ServiceName + "." + s.Namespace
	internalNames := []string{internal + ".svc", internal + ".svc.cluster.local", internal, a.ServiceName}
	var previousNames []string
	if names := s.PreviousBridge.envValue(AgentTLSNamesEnvVar); names != "" {
		previousNames = strings.Split(strings.ReplaceAll(names, " ", ""), ",")
	}

	recorded := cmp.Or(s.Recorded, &Record{}).Agents

	address, source := s.AgentAddress, "--agent-address"
	if address == "" {
		address, source = configuredAdvertiseAddress(bridgeConfig), "the bridge configuration"
	}
	if address == "" && s.PreviousBridge.IsStandalone() == s.Standalone {
		address, source = s.PreviousBridge.envValue(AdvertiseAddressEnvVar), PreviousBridgeSource
		if address == "" && len(previousNames) > 0 {
			address = previousNames[0]
		}
	}
	host, port, ok := splitAddress(address)
	if !ok {
		host, port, source = internalNames[0], AgentPort, "the Service for agents"
	}
	a.Host, a.Port = host, port
	a.AdvertiseAddress = net.JoinHostPort(host, strconv.Itoa(port))
	s.RecordSetting("Agent address", a.AdvertiseAddress, source)
	configured := configuredAdvertiseAddress(bridgeConfig)
	isDerived := address == configured
	if configured == "" {
		isDerived = host == internalNames[0] && port == AgentPort
	}
	if !isDerived {
		a.chosenAddress = a.AdvertiseAddress
	}
	// Keep the previous TLS names, because installed agents still verify the bridge's certificate against them.
	a.TLSNames = appendMissing([]string{host},
		slices.Concat(s.TLSNames, recorded.TLSNames, previousNames, internalNames)...)

	if err := a.resolveLoadBalancer(ctx, s); err != nil {
		return err
	}
	switch isInternal := slices.Contains(internalNames, host); {
	case isInternal && len(s.LoadBalancerSourceRanges) > 0:
		return report.InvalidOptionf("--load-balancer-source-range requires --agent-address; specify the DNS name that you will " +
			"point at the load balancer")
	case isInternal:
		s.Warn("Only agents in Spinnaker's cluster can reach %s. For other clusters, pass --agent-address and "+
			"--load-balancer-source-range.", a.AdvertiseAddress)
	case a.ServiceSpec.Type == "" && s.AgentAddress != "":
		s.Warn("Route %s to port %d of Service %s with TLS passthrough, or pass --load-balancer-source-range to create "+
			"a load balancer.", a.AdvertiseAddress, AgentPort, a.ServiceName)
	}
	return nil
}

func appendMissing(list []string, items ...string) []string {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

func (a *AgentAccess) resolveAgentService(s *sources) {
	var source string
	switch {
	case s.Standalone:
		a.ServiceName = standaloneServiceName
		return
	case s.CoexistWithArmory != nil:
		a.CoexistsWithArmory, source = *s.CoexistWithArmory, "--beside-armory"
	case s.PreviousBridge.envValue(ListenAddressEnvVar) == ":"+strconv.Itoa(ArmoryCoexistencePort):
		a.CoexistsWithArmory, source = true, PreviousBridgeSource
	case s.clouddriverConfig != nil:
		a.CoexistsWithArmory = s.clouddriverConfig.IsTrue("spinnaker.extensibility.plugins.Armory.Kubesvc.enabled") ||
			s.clouddriverConfig.IsTrue("armory.kubesvc.enabled")
		source = "Clouddriver's configuration"
	}
	a.ServiceName = SidecarServiceName
	if a.CoexistsWithArmory {
		a.ServiceName = ArmoryCoexistenceServiceName
		s.RecordSetting("Armory Scale Agent", "keeps port 9091 and Service "+SidecarServiceName, source)
	}
}

// configuredAdvertiseAddress returns agents.advertise from the bridge configuration, or "" if it is not set. The
// generated manifests must copy this value to FAIRLEAD_AGENTS_ADVERTISE, because that variable overrides the setting.
func configuredAdvertiseAddress(bridgeConfig []byte) string {
	var config struct{ Agents struct{ Advertise string } }
	if safeyaml.Unmarshal(bridgeConfig, &config) != nil {
		return ""
	}
	return config.Agents.Advertise
}

func (a *AgentAccess) resolveLoadBalancer(ctx context.Context, s *sources) error {
	a.Annotations = map[string]string{}
	source := "--load-balancer-source-range"
	if s.PreviousBridge != nil && s.cluster != nil {
		var live corev1.Service
		found, err := s.cluster.get(ctx, s.Namespace, "services", a.ServiceName, &live)
		if err != nil {
			return err
		}
		if !found && len(s.LoadBalancerSourceRanges) == 0 {
			s.Warn("Service %s does not exist. If agents need a load balancer, pass --load-balancer-source-range.", a.ServiceName)
		}
		a.Labels = live.Labels
		for _, port := range live.Spec.Ports {
			isGenerated := port.Port == AgentPort || port.Name == "external"
			if !isGenerated && (int(port.Port) != a.Port || live.Spec.Type != corev1.ServiceTypeLoadBalancer) {
				s.RequireReview("The output omits port %d of Service %s. Expose it with a Service of your own.", port.Port, a.ServiceName)
			}
		}
		maps.Copy(a.Annotations, live.Annotations)
		delete(a.Annotations, corev1.LastAppliedConfigAnnotation)
		delete(a.Annotations, ExistingKeyAnnotation)
		if spec := live.Spec; spec.Type == corev1.ServiceTypeLoadBalancer ||
			spec.Type == corev1.ServiceTypeNodePort {
			a.ServiceSpec = corev1.ServiceSpec{Type: spec.Type, LoadBalancerSourceRanges: spec.LoadBalancerSourceRanges,
				LoadBalancerClass: spec.LoadBalancerClass, LoadBalancerIP: spec.LoadBalancerIP,
				ExternalTrafficPolicy: spec.ExternalTrafficPolicy}
		}
	}
	keptSource := "the installed Service"
	if s.Recorded != nil {
		if a.ServiceSpec.Type != "" && s.Recorded.Agents.Service.Type == "" && len(s.LoadBalancerSourceRanges) == 0 {
			s.RequireReview("Service %s has the type %s, which %s omits. To keep it, write to a new --output-dir.",
				a.ServiceName, a.ServiceSpec.Type, RecordFile)
		}
		a.ServiceSpec, a.Labels, keptSource = s.Recorded.Agents.Service, s.Recorded.Agents.ServiceLabels, RecordFile
		a.Annotations = map[string]string{}
		maps.Copy(a.Annotations, s.Recorded.Agents.ServiceAnnotations)
	}
	for _, annotation := range s.ServiceAnnotations {
		key, value, _ := strings.Cut(annotation, "=")
		a.Annotations[key] = value
	}
	if a.NeedsDNSRecord = len(s.LoadBalancerSourceRanges) > 0; a.NeedsDNSRecord {
		a.ServiceSpec.Type, a.ServiceSpec.LoadBalancerSourceRanges = corev1.ServiceTypeLoadBalancer,
			s.LoadBalancerSourceRanges
	} else {
		source = keptSource
	}
	if a.ServiceSpec.Type != corev1.ServiceTypeLoadBalancer {
		return nil
	}
	ranges := a.ServiceSpec.LoadBalancerSourceRanges
	s.RecordSetting("Load balancer", "allows "+cmp.Or(strings.Join(ranges, ", "), "all addresses"), source)
	isOpen := func(cidr string) bool { return strings.HasSuffix(cidr, "/0") }
	if len(ranges) == 0 || slices.ContainsFunc(ranges, isOpen) {
		s.Warn("The load balancer accepts connections from any address. Unless an annotation makes it internal, most " +
			"clouds expose it to the internet.")
	} else if len(a.Annotations) == 0 {
		s.Warn("Most clouds give a load balancer a public address, which only your source ranges can connect to. For an " +
			"internal address, pass your cloud's annotation with --service-annotation.")
	}
	return nil
}

package install

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"
)

const (
	agentPort = 9091
	// armoryCoexistencePort is the port on which the bridge accepts agents while the Armory Scale Agent plugin occupies
	// agentPort in the same pod.
	armoryCoexistencePort = 9191

	sidecarServiceName           = "spin-clouddriver-grpc"
	standaloneServiceName        = "fairlead-bridge-grpc"
	armoryCoexistenceServiceName = "fairlead-grpc"
)

// agentAccess describes the Service, address and TLS names through which agents reach the bridges.
type agentAccess struct {
	serviceName        string
	coexistsWithArmory bool
	// advertiseAddress consists of the host and the port.
	advertiseAddress, host string
	port                   int
	// needsDNSRecord is true if the user requested a load balancer, and must point the host at it.
	needsDNSRecord bool
	tlsNames       []string
	// serviceSpec holds only the Service's type and its load balancer fields.
	serviceSpec corev1.ServiceSpec
	annotations map[string]string
}

func (a *agentAccess) resolve(ctx context.Context, s *sources, bridgeConfig []byte) error {
	a.resolveAgentService(s)
	internal := a.serviceName + "." + s.namespace
	internalNames := []string{internal + ".svc", internal + ".svc.cluster.local", internal, a.serviceName}
	var previousNames []string
	if names := s.previousBridge.envValue(agentTLSNamesEnvVar); names != "" {
		previousNames = strings.Split(strings.ReplaceAll(names, " ", ""), ",")
	}

	address, source := s.AgentAddress, "--agent-address"
	if address == "" {
		address, source = configuredAdvertiseAddress(bridgeConfig), "the bridge configuration"
	}
	if address == "" && s.previousBridge.isStandalone() == s.standalone {
		address, source = s.previousBridge.envValue(advertiseAddressEnvVar), previousBridgeSource
		if address == "" && len(previousNames) > 0 {
			address = previousNames[0]
		}
	}
	host, port, ok := splitAddress(address)
	if !ok {
		host, port, source = internalNames[0], agentPort, "the Service for agents"
	}
	a.host, a.port = host, port
	a.advertiseAddress = net.JoinHostPort(host, strconv.Itoa(port))
	s.recordSetting("Agent address", a.advertiseAddress, source)
	// Keep the previous TLS names, because installed agents still verify the bridge's certificate against them.
	for _, name := range slices.Concat([]string{host}, s.TLSNames, previousNames, internalNames) {
		if !slices.Contains(a.tlsNames, name) {
			a.tlsNames = append(a.tlsNames, name)
		}
	}

	if err := a.resolveLoadBalancer(ctx, s); err != nil {
		return err
	}
	switch isInternal := slices.Contains(internalNames, host); {
	case isInternal && len(s.LoadBalancerSourceRanges) > 0:
		return invalidOptionf("--load-balancer-source-range requires --agent-address; specify the DNS name that you will " +
			"point at the load balancer")
	case isInternal:
		s.warn("Only agents in Spinnaker's cluster can reach %s. For other clusters, pass --agent-address and "+
			"--load-balancer-source-range.", a.advertiseAddress)
	case a.serviceSpec.Type == "" && s.AgentAddress != "":
		s.warn("Route %s to port %d of Service %s with TLS passthrough, or pass --load-balancer-source-range to create "+
			"a load balancer.", a.advertiseAddress, agentPort, a.serviceName)
	}
	return nil
}

func (a *agentAccess) resolveAgentService(s *sources) {
	var source string
	switch {
	case s.standalone:
		a.serviceName = standaloneServiceName
		return
	case s.CoexistWithArmory != nil:
		a.coexistsWithArmory, source = *s.CoexistWithArmory, "--beside-armory"
	case s.previousBridge.envValue(listenAddressEnvVar) == ":"+strconv.Itoa(armoryCoexistencePort):
		a.coexistsWithArmory, source = true, previousBridgeSource
	case s.clouddriverConfig != nil:
		a.coexistsWithArmory = s.clouddriverConfig.isTrue("spinnaker.extensibility.plugins.Armory.Kubesvc.enabled") ||
			s.clouddriverConfig.isTrue("armory.kubesvc.enabled")
		source = "Clouddriver's configuration"
	}
	a.serviceName = sidecarServiceName
	if a.coexistsWithArmory {
		a.serviceName = armoryCoexistenceServiceName
		s.recordSetting("Armory Scale Agent", "keeps port 9091 and Service "+sidecarServiceName, source)
	}
}

// configuredAdvertiseAddress returns agents.advertise from the bridge configuration, or "" if it is not set. The
// generated manifests must copy this value to FAIRLEAD_AGENTS_ADVERTISE, because that variable overrides the setting.
func configuredAdvertiseAddress(bridgeConfig []byte) string {
	var config struct{ Agents struct{ Advertise string } }
	if yaml.Unmarshal(bridgeConfig, &config) != nil {
		return ""
	}
	return config.Agents.Advertise
}

func (a *agentAccess) resolveLoadBalancer(ctx context.Context, s *sources) error {
	a.annotations = map[string]string{}
	source := "--load-balancer-source-range"
	if s.previousBridge != nil {
		var live corev1.Service
		if _, err := s.cluster.get(ctx, s.namespace, "services", a.serviceName, &live); err != nil {
			return err
		}
		maps.Copy(a.annotations, live.Annotations)
		delete(a.annotations, corev1.LastAppliedConfigAnnotation)
		delete(a.annotations, existingKeyAnnotation)
		if spec := live.Spec; spec.Type == corev1.ServiceTypeLoadBalancer ||
			spec.Type == corev1.ServiceTypeNodePort {
			a.serviceSpec = corev1.ServiceSpec{Type: spec.Type, LoadBalancerSourceRanges: spec.LoadBalancerSourceRanges,
				LoadBalancerClass: spec.LoadBalancerClass, LoadBalancerIP: spec.LoadBalancerIP,
				ExternalTrafficPolicy: spec.ExternalTrafficPolicy}
		}
	}
	for _, annotation := range s.ServiceAnnotations {
		key, value, _ := strings.Cut(annotation, "=")
		a.annotations[key] = value
	}
	if a.needsDNSRecord = len(s.LoadBalancerSourceRanges) > 0; a.needsDNSRecord {
		a.serviceSpec.Type, a.serviceSpec.LoadBalancerSourceRanges = corev1.ServiceTypeLoadBalancer,
			s.LoadBalancerSourceRanges
	} else {
		source = "the installed Service"
	}
	if a.serviceSpec.Type != corev1.ServiceTypeLoadBalancer {
		return nil
	}
	ranges := a.serviceSpec.LoadBalancerSourceRanges
	s.recordSetting("Load balancer", "allows "+cmp.Or(strings.Join(ranges, ", "), "all addresses"), source)
	isOpen := func(cidr string) bool { return strings.HasSuffix(cidr, "/0") }
	if len(ranges) == 0 || slices.ContainsFunc(ranges, isOpen) {
		s.warn("The load balancer accepts connections from any address. Unless an annotation makes it internal, most " +
			"clouds expose it to the internet.")
	} else if len(a.annotations) == 0 {
		s.warn("Most clouds give a load balancer a public address, which only your source ranges can connect to. For an " +
			"internal address, pass your cloud'spec annotation with --service-annotation.")
	}
	return nil
}

// editAgentService applies the plan to the Service that agents connect to.
func (c *customizer) editAgentService(service *yaml.Node) {
	a := c.agentAccess
	spec := nodeAt(service, "spec")
	setKey(nodeAt(service, "metadata"), "name", scalarNode(a.serviceName))
	for _, key := range slices.Sorted(maps.Keys(a.annotations)) {
		setKey(ensureMapping(service, "metadata", "annotations"), key, quotedScalar(a.annotations[key]))
	}
	if c.encryptionKey.needsExistingKeyAnnotation {
		setKey(ensureMapping(service, "metadata", "annotations"), existingKeyAnnotation, quotedScalar("true"))
	}
	if a.coexistsWithArmory {
		setKey(listItems(nodeAt(spec, "ports"))[0], "targetPort", numberNode(armoryCoexistencePort))
	}
	if a.serviceSpec.Type == "" {
		return
	}
	setKey(spec, "type", scalarNode(string(a.serviceSpec.Type)))
	if len(a.serviceSpec.LoadBalancerSourceRanges) > 0 {
		setKey(spec, "loadBalancerSourceRanges", listNode(a.serviceSpec.LoadBalancerSourceRanges...))
	}
	if a.serviceSpec.LoadBalancerClass != nil {
		setKey(spec, "loadBalancerClass", scalarNode(*a.serviceSpec.LoadBalancerClass))
	}
	if a.serviceSpec.LoadBalancerIP != "" {
		setKey(spec, "loadBalancerIP", scalarNode(a.serviceSpec.LoadBalancerIP))
	}
	if a.serviceSpec.ExternalTrafficPolicy != "" {
		setKey(spec, "externalTrafficPolicy", scalarNode(string(a.serviceSpec.ExternalTrafficPolicy)))
	}
	if a.port != agentPort && a.serviceSpec.Type == corev1.ServiceTypeLoadBalancer {
		ports := nodeAt(spec, "ports")
		external := cloneNode(ports.Content[0])
		setKey(external, "name", scalarNode("external"))
		setKey(external, "port", numberNode(int64(a.port)))
		ports.Content = append(ports.Content, external)
	}
}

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
	// besideArmoryPort is the bridge's port while the Armory Scale Agent plugin listens on agentPort in the same pod.
	besideArmoryPort = 9191

	sidecarService      = "spin-clouddriver-grpc"
	standaloneService   = "fairlead-bridge-grpc"
	besideArmoryService = "fairlead-grpc"
)

// agentAccess is how agents reach the bridges.
type agentAccess struct {
	service      string
	besideArmory bool
	advertise    string
	tlsNames     []string
	// spec holds the type of the Service and the fields that belong to a load balancer.
	spec        corev1.ServiceSpec
	annotations map[string]string
}

func (p *plan) resolveAgentAccess(ctx context.Context) error {
	a := &p.agents
	p.resolveAgentService()
	internal := a.service + "." + p.namespace
	internalNames := []string{internal + ".svc", internal + ".svc.cluster.local", internal, a.service}
	var previousNames []string
	if names := p.previous.variable(tlsNamesVariable); names != "" {
		previousNames = strings.Split(strings.ReplaceAll(names, " ", ""), ",")
	}

	address, source := p.AgentAddress, "--agent-address"
	if address == "" {
		address, source = p.configuredAdvertise(), "the bridge configuration"
	}
	if address == "" && p.previous.isStandalone() == p.standalone {
		address, source = p.previous.variable(advertiseVariable), previousSource
		if address == "" && len(previousNames) > 0 {
			address = previousNames[0]
		}
	}
	host, port, ok := splitAddress(address)
	if !ok {
		host, port, source = internalNames[0], agentPort, "the Service for agents"
	}
	a.advertise = net.JoinHostPort(host, strconv.Itoa(port))
	p.recordSetting("Agent address", a.advertise, source)
	// Agents that are already installed verify the name that they were given, so earlier names stay.
	for _, name := range slices.Concat([]string{host}, p.TLSNames, previousNames, internalNames) {
		if !slices.Contains(a.tlsNames, name) {
			a.tlsNames = append(a.tlsNames, name)
		}
	}

	if err := p.resolveLoadBalancer(ctx); err != nil {
		return err
	}
	switch isInternal := slices.Contains(internalNames, host); {
	case isInternal && len(p.SourceRanges) > 0:
		return invalidf("--load-balancer-source-range requires --agent-address; specify the DNS name that you will " +
			"point at the load balancer")
	case isInternal:
		p.warn("Only agents in Spinnaker's cluster can reach %s. For other clusters, pass --agent-address and "+
			"--load-balancer-source-range.", a.advertise)
	case a.spec.Type == "" && p.AgentAddress != "":
		p.warn("Route %s to port %d of Service %s with TLS passthrough, or pass --load-balancer-source-range to create "+
			"a load balancer.", a.advertise, agentPort, a.service)
	}
	return nil
}

func (p *plan) resolveAgentService() {
	a, source := &p.agents, ""
	switch {
	case p.standalone:
		a.service = standaloneService
		return
	case p.BesideArmory != nil:
		a.besideArmory, source = *p.BesideArmory, "--beside-armory"
	case p.previous.variable(listenVariable) == ":"+strconv.Itoa(besideArmoryPort):
		a.besideArmory, source = true, previousSource
	case p.config != nil:
		a.besideArmory = p.config.isTrue("spinnaker.extensibility.plugins.Armory.Kubesvc.enabled") ||
			p.config.isTrue("armory.kubesvc.enabled")
		source = "Clouddriver's configuration"
	}
	a.service = sidecarService
	if a.besideArmory {
		a.service = besideArmoryService
		p.recordSetting("Armory Scale Agent", "keeps port 9091 and Service "+sidecarService, source)
	}
}

// configuredAdvertise returns agents.advertise from the bridge configuration, which the variable would override.
func (p *plan) configuredAdvertise() string {
	var config struct{ Agents struct{ Advertise string } }
	if yaml.Unmarshal(p.bridgeConfig, &config) != nil {
		return ""
	}
	return config.Agents.Advertise
}

func (p *plan) resolveLoadBalancer(ctx context.Context) error {
	a := &p.agents
	a.annotations = map[string]string{}
	source := "--load-balancer-source-range"
	if p.previous != nil {
		var live corev1.Service
		if _, err := p.cluster.get(ctx, p.namespace, "services", a.service, &live); err != nil {
			return err
		}
		maps.Copy(a.annotations, live.Annotations)
		delete(a.annotations, corev1.LastAppliedConfigAnnotation)
		delete(a.annotations, existingKeyAnnotation)
		if s := live.Spec; s.Type == corev1.ServiceTypeLoadBalancer || s.Type == corev1.ServiceTypeNodePort {
			a.spec = corev1.ServiceSpec{Type: s.Type, LoadBalancerSourceRanges: s.LoadBalancerSourceRanges,
				LoadBalancerClass: s.LoadBalancerClass, LoadBalancerIP: s.LoadBalancerIP,
				ExternalTrafficPolicy: s.ExternalTrafficPolicy}
		}
	}
	for _, annotation := range p.ServiceAnnotations {
		key, value, _ := strings.Cut(annotation, "=")
		a.annotations[key] = value
	}
	if len(p.SourceRanges) > 0 {
		a.spec.Type, a.spec.LoadBalancerSourceRanges = corev1.ServiceTypeLoadBalancer, p.SourceRanges
	} else {
		source = "the installed Service"
	}
	if a.spec.Type != corev1.ServiceTypeLoadBalancer {
		return nil
	}
	ranges := a.spec.LoadBalancerSourceRanges
	p.recordSetting("Load balancer", "allows "+cmp.Or(strings.Join(ranges, ", "), "all addresses"), source)
	isOpen := func(cidr string) bool { return strings.HasSuffix(cidr, "/0") }
	if len(ranges) == 0 || slices.ContainsFunc(ranges, isOpen) {
		p.warn("The load balancer accepts connections from any address. Unless an annotation makes it internal, most " +
			"clouds expose it to the internet.")
	} else if len(a.annotations) == 0 {
		p.warn("Most clouds give a load balancer a public address, which only your source ranges can connect to. For an " +
			"internal address, pass your cloud's annotation with --service-annotation.")
	}
	return nil
}

// editAgentService applies the plan to the Service that agents connect to.
func (p *plan) editAgentService(service *yaml.Node) {
	a := p.agents
	spec := child(service, "spec")
	set(child(service, "metadata"), "name", scalar(a.service))
	for _, key := range slices.Sorted(maps.Keys(a.annotations)) {
		set(ensure(service, "metadata", "annotations"), key, quotedScalar(a.annotations[key]))
	}
	if p.key.recordExisting {
		set(ensure(service, "metadata", "annotations"), existingKeyAnnotation, quotedScalar("true"))
	}
	if a.besideArmory {
		set(items(child(spec, "ports"))[0], "targetPort", number(besideArmoryPort))
	}
	if a.spec.Type == "" {
		return
	}
	set(spec, "type", scalar(string(a.spec.Type)))
	if len(a.spec.LoadBalancerSourceRanges) > 0 {
		set(spec, "loadBalancerSourceRanges", list(a.spec.LoadBalancerSourceRanges...))
	}
	if a.spec.LoadBalancerClass != nil {
		set(spec, "loadBalancerClass", scalar(*a.spec.LoadBalancerClass))
	}
	if a.spec.LoadBalancerIP != "" {
		set(spec, "loadBalancerIP", scalar(a.spec.LoadBalancerIP))
	}
	if a.spec.ExternalTrafficPolicy != "" {
		set(spec, "externalTrafficPolicy", scalar(string(a.spec.ExternalTrafficPolicy)))
	}
	if _, port, _ := splitAddress(a.advertise); port != agentPort && a.spec.Type == corev1.ServiceTypeLoadBalancer {
		ports := child(spec, "ports")
		external := clone(ports.Content[0])
		set(external, "name", scalar("external"))
		set(external, "port", number(int64(port)))
		ports.Content = append(ports.Content, external)
	}
}

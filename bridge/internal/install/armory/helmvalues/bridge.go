package helmvalues

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// This file converts the values for the bridge connection and the agent's identity.

// armoryCloudHost is the default host in Armory's earlier chart, agent-k8s.
const armoryCloudHost = "agents.cloud.armory.io"

func (m *converter) convertBridge() {
	address := cmp.Or(stringValue(popPath(m.agentConfig, "clouddriver", "grpc")), stringValue(m.popValue("grpcUrl")))
	comments := []string{"TODO: set caPin to the CA pin shown by `fairlead status`."}
	cloud := strings.HasPrefix(address, armoryCloudHost+":")
	if cloud {
		address = ""
	}
	if hub := m.popValue("hub"); hub != nil || cloud {
		m.recordOmitted("hub", "Armory Cloud has been shut down")
		if address == "" {
			comments = append(comments, m.addTODO("bridge.address",
				"set the HOST:PORT of the bridges; the Armory agent connected through Armory Cloud"))
		}
	} else if address == "" {
		address = "spin-clouddriver-grpc:9091" // This is the Armory agent's default address.
	}
	if _, port, err := net.SplitHostPort(address); address != "" && (err != nil || !isValidPort(port)) {
		comments = append(comments, m.addTODO("bridge.address", fmt.Sprintf("set the HOST:PORT of the bridges, without a scheme; the previous value was %q",
			address)))
		address = ""
	}
	if address != "" {
		comments = append(comments,
			"This is the address that the Armory agent used. While the Armory plugin is running, the bridges need a different one:",
			"use fairlead-grpc.spinnaker:9091 or its load balancer (see docs/guides/migrate-from-armory.md).")
	}
	bridge := map[string]any{"address": address, "caPin": ""}
	if name := stringValue(popPath(m.agentConfig, "clouddriver", "tls", "serverName")); name != "" {
		bridge["serverName"] = name
	}
	if file := stringValue(popPath(m.agentConfig, "clouddriver", "tls", "cacertFile")); file != "" {
		comments = append(comments, "If the bridge certificates are signed by the CA in "+sanitizeForComment(file)+
			", you can instead set ca.secretName to a Secret that contains that CA.")
	}
	if stringValue(popPath(m.agentConfig, "clouddriver", "insecure")) == "true" {
		m.recordOmitted("config.clouddriver.insecure", "agents use TLS; set bridge.plaintext only if another layer encrypts the connection")
	}
	if stringValue(popPath(m.agentConfig, "clouddriver", "tls", "insecureSkipVerify")) == "true" {
		m.recordOmitted("config.clouddriver.tls.insecureSkipVerify", "the bridge's certificate is always verified")
	}
	m.writeSection("bridge", bridge, comments...)
}

func isValidPort(port string) bool {
	n, err := strconv.Atoi(port)
	return err == nil && n > 0 && n < 65536
}

func (m *converter) convertIdentity() {
	if popPath(m.agentConfig, "clouddriver", "auth", "token") != nil {
		m.todos = append(m.todos, "config.clouddriver.auth.token: omitted because a ConfigMap must not contain secrets; "+
			"if a proxy between the agent and the bridges requires this token, use clouddriver.auth.tokenCommand")
		m.recordOmitted("config.clouddriver.auth.token", "a ConfigMap must not contain secrets")
	}
	certificate := false
	for _, key := range []string{"clientCertFile", "clientKeyFile", "clientKeyFilePassword", "clientKeyPassword"} {
		certificate = popPath(m.agentConfig, "clouddriver", "tls", key) != nil || certificate
	}
	if certificate {
		m.writeSection("clientCertificate", map[string]any{"secretName": ""},
			"TODO: either set secretName to a kubernetes.io/tls Secret with the existing client certificate,",
			"and delete the token section, or keep that section and leave secretName empty.")
	}
	m.writeSection("token",
		map[string]any{"secretName": "fairlead-agent-token", "certificateSecret": "fairlead-agent-token"},
		"TODO: create this Secret with an enrollment token. The token must cover the accounts in this file and any",
		"dynamic accounts that the agent should serve: `fairlead token create --accounts NAME,PATTERN --uses 1 --ttl 1h`.",
		"The agent stores its key in certificateSecret. If a controller overwrites that Secret, choose another name.")
}

// writeZoneComment writes a TODO comment if zoneId is not set. The default zone cannot be converted, because the Armory
// agent derived it from its Deployment and not from the Helm values.
func (m *converter) writeZoneComment() {
	if stringValue(m.agentConfig["zoneId"]) == "" {
		m.out.WriteString("\n# TODO: set config.zoneId if the Armory agent has dynamic accounts. " +
			"Its zone was DEPLOYMENT_NAMESPACE.\n" +
			"# Run `fairlead migrate armory --plan --prepare` to see the zone.\n")
	}
}

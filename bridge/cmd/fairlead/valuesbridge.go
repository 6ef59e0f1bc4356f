package main

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// This file converts the values that say where the bridges are, and who the agent is.

// armoryCloud is the host that Armory's earlier chart, agent-k8s, has by default.
const armoryCloud = "agents.cloud.armory.io"

func (m *valuesMaker) bridge() {
	address := cmp.Or(word(taken(m.config, "clouddriver", "grpc")), word(m.take("grpcUrl")))
	comments := []string{"To add: caPin, the CA PIN that `fairlead status` shows."}
	cloud := strings.HasPrefix(address, armoryCloud+":")
	if cloud {
		address = ""
	}
	if hub := m.take("hub"); hub != nil || cloud {
		m.leave("hub", "Armory Cloud is no more")
		if address == "" {
			comments = append(comments, m.decide("bridge.address",
				"HOST:PORT of the bridges; the former agent came through Armory Cloud"))
		}
	} else if address == "" {
		address = "spin-clouddriver-grpc:9091" // the former agent's default
	}
	if _, port, err := net.SplitHostPort(address); address != "" && (err != nil || !isNumber(port)) {
		comments = append(comments, m.decide("bridge.address", fmt.Sprintf("HOST:PORT of the bridges, without a scheme; it was %q",
			address)))
		address = ""
	}
	if address != "" {
		comments = append(comments,
			"This address is the former agent's. While Armory's plugin runs it leads there, and the bridges have another:",
			"fairlead-grpc.spinnaker:9091, or its load balancer (docs/migrate-from-armory.md).")
	}
	bridge := map[string]any{"address": address, "caPin": ""}
	if name := word(taken(m.config, "clouddriver", "tls", "serverName")); name != "" {
		bridge["serverName"] = name
	}
	if file := word(taken(m.config, "clouddriver", "tls", "cacertFile")); file != "" {
		comments = append(comments, "Or, if the bridges have certificates of the CA in "+clean(file)+": ca.secretName, a Secret with it.")
	}
	if word(taken(m.config, "clouddriver", "insecure")) == "true" {
		m.leave("config.clouddriver.insecure", "agents speak TLS; bridge.plaintext is for where something else encrypts")
	}
	if word(taken(m.config, "clouddriver", "tls", "insecureSkipVerify")) == "true" {
		m.leave("config.clouddriver.tls.insecureSkipVerify", "the bridge's certificate is always verified")
	}
	m.section("bridge", bridge, comments...)
}

func isNumber(port string) bool {
	n, err := strconv.Atoi(port)
	return err == nil && n > 0 && n < 65536
}

func (m *valuesMaker) identity() {
	if taken(m.config, "clouddriver", "auth", "token") != nil {
		m.open = append(m.open, "config.clouddriver.auth.token: is left out, because a ConfigMap is for everybody to read; "+
			"if something between agent and bridges wants it, use clouddriver.auth.tokenCommand")
		m.leave("config.clouddriver.auth.token", "would stand in a ConfigMap for everybody to read")
	}
	certificate := false
	for _, key := range []string{"clientCertFile", "clientKeyFile", "clientKeyFilePassword", "clientKeyPassword"} {
		certificate = taken(m.config, "clouddriver", "tls", key) != nil || certificate
	}
	if certificate {
		m.section("clientCertificate", map[string]any{"secretName": ""},
			"To add: either secretName, a Secret of type kubernetes.io/tls with the former client certificate,",
			"or the token below; not both.")
	}
	m.section("token", map[string]any{"secretName": "fairlead-agent-token"},
		"To add: this Secret, with the agent's token. It must cover the accounts in this file and the dynamic ones",
		"that the agent is to get: `fairlead token create --accounts NAME,PATTERN`.")
}

// zoneComment asks for the zone if the former agent made its own of its Deployment's name, which values do not tell.
func (m *valuesMaker) zoneComment() {
	if word(m.config["zoneId"]) == "" {
		m.out.WriteString("\n# To add, if the former agent has dynamic accounts: config.zoneId. " +
			"Its zone was DEPLOYMENT_NAMESPACE,\n" +
			"# and `fairlead migrate armory --plan --prepare` shows it.\n")
	}
}

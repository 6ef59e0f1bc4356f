// Package operator_test checks properties of the manifests that Kubernetes itself does not validate.
package operator_test

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// readDocuments returns the YAML documents in a file.
func readDocuments(t *testing.T, file string) (list []map[string]any) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for decoder := yaml.NewDecoder(f); ; {
		var document map[string]any
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return list
		case err != nil:
			t.Fatal(err)
		}
		list = append(list, document)
	}
}

func readFile(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// The guide asks users to uncomment this line. The result must be valid YAML that sets the variable.
func TestManifests_HaveDatabaseCASetting(t *testing.T) {
	commented := regexp.MustCompile(`# (.*FAIRLEAD_DATABASE_CA_FILE.*/etc/fairlead/database-ca)`)
	for _, file := range []string{"spinnakerservice/bridge.yml", "kustomize/deployment.yml",
		"kustomize-bridges/bridges.yml", "uninstall.yml", "../halyard/config.yml"} {
		var document any
		if err := yaml.Unmarshal([]byte(commented.ReplaceAllString(readFile(t, file), "$1")), &document); err != nil {
			t.Fatal(file, err)
		}
		if !strings.Contains(fmt.Sprint(document), "FAIRLEAD_DATABASE_CA_FILE") {
			t.Errorf("%s has no FAIRLEAD_DATABASE_CA_FILE", file)
		}
	}
}

// Azure's load balancer probes with HTTP or HTTPS if appProtocol specifies it, and then expects status 200 (see
// buildHealthProbeRulesForPort in cloud-provider-azure, pkg/provider/azure_loadbalancer_healthprobe.go). Bridges serve
// only gRPC on this port.
func TestServices_UseTCPProbesForAgentPort(t *testing.T) {
	found := 0
	for _, file := range []string{"service.yml", "spinnakerservice/service.yml", "kustomize/service.yml",
		"kustomize-bridges/bridges.yml"} {
		for _, object := range readDocuments(t, file) {
			if object["kind"] != "Service" {
				continue
			}
			for _, p := range object["spec"].(map[string]any)["ports"].([]any) {
				if port := p.(map[string]any); port["name"] == "grpc" {
					found++
					if port["appProtocol"] != "tcp" {
						t.Errorf("%s: appProtocol %v", file, port["appProtocol"])
					}
				}
			}
		}
	}
	if found != 4 {
		t.Errorf("%d Services for agents, want 4", found)
	}
}

// Every bridge port except 8082 needs a rule. That port is only used by probes and kubectl port-forward, which come
// from the node and are not subject to network policies.
func TestNetworkPolicies_CoverBridgePorts(t *testing.T) {
	allowedPorts := map[string][]int{}
	for _, policy := range readDocuments(t, "networkpolicy.yml") {
		name := policy["metadata"].(map[string]any)["name"].(string)
		for _, rule := range policy["spec"].(map[string]any)["ingress"].([]any) {
			for _, port := range rule.(map[string]any)["ports"].([]any) {
				allowedPorts[name] = append(allowedPorts[name], port.(map[string]any)["port"].(int))
			}
		}
	}
	for file, name := range map[string]string{
		"kustomize/deployment.yml":      "fairlead-bridge-beside-clouddriver",
		"kustomize-bridges/bridges.yml": "fairlead-bridge",
	} {
		ports := 0
		pod := readDocuments(t, file)[0]["spec"].(map[string]any)["template"].(map[string]any)["spec"].(map[string]any)
		for _, c := range pod["containers"].([]any) {
			if container := c.(map[string]any); container["name"] == "fairlead-bridge" {
				for _, p := range container["ports"].([]any) {
					port := p.(map[string]any)["containerPort"].(int)
					ports++
					if port != 8082 && !slices.Contains(allowedPorts[name], port) {
						t.Errorf("%s: policy %s has no rule for port %d", file, name, port)
					}
				}
			}
		}
		if ports < 4 {
			t.Errorf("%s: %d ports", file, ports)
		}
	}
}

// Halyard does not support topologySpreadConstraints, so it uses the equivalent pod anti-affinity.
func TestManifests_SpreadBridgesAcrossNodes(t *testing.T) {
	spread := map[string]string{} // the labels of the pods to spread, by Deployment
	collect := func(deployment string, document map[string]any) {
		constraints, _ := nestedValue(document, "spec", "template", "spec", "topologySpreadConstraints").([]any)
		for _, c := range constraints {
			c := c.(map[string]any)
			if c["topologyKey"] != "kubernetes.io/hostname" || c["whenUnsatisfiable"] != "ScheduleAnyway" {
				t.Errorf("%s: %v", deployment, c)
			}
			spread[deployment] += fmt.Sprint(nestedValue(c, "labelSelector", "matchLabels"))
		}
	}
	for _, file := range []string{"kustomize/deployment.yml", "kustomize-bridges/bridges.yml"} {
		collect(file, readDocuments(t, file)[0])
	}
	for service, patch := range nestedValue(readDocuments(t, "spinnakerservice/clouddriver.yml")[0],
		"data").(map[string]any) {
		var document map[string]any
		if err := yaml.Unmarshal([]byte(patch.(string)), &document); err != nil {
			t.Fatal(err)
		}
		collect(service, document)
	}
	for service, affinity := range nestedValue(readDocuments(t, "../halyard/config.yml")[0], "deploymentEnvironment",
		"affinity").(map[string]any) {
		for _, term := range nestedValue(affinity, "podAntiAffinity",
			"preferredDuringSchedulingIgnoredDuringExecution").([]any) {
			spread["Halyard's "+service] += fmt.Sprint(nestedValue(term, "podAffinityTerm"))
		}
	}
	if want := map[string]string{
		"kustomize/deployment.yml":      "map[app.kubernetes.io/name:clouddriver]",
		"kustomize-bridges/bridges.yml": "map[app.kubernetes.io/name:fairlead-bridge]",
		"clouddriver":                   "map[cluster:spin-clouddriver]",
		"clouddriver-rw":                "map[cluster:spin-clouddriver-rw]",
		"clouddriver-ro":                "map[cluster:spin-clouddriver-ro]",
		"clouddriver-ro-deck":           "map[cluster:spin-clouddriver-ro-deck]",
		"clouddriver-caching":           "map[cluster:spin-clouddriver-caching]",
		"Halyard's spin-clouddriver": "map[labelSelector:map[matchExpressions:[map[key:cluster operator:In " +
			"values:[spin-clouddriver spin-clouddriver-rw]]]] topologyKey:kubernetes.io/hostname]",
	}; !maps.Equal(spread, want) {
		t.Errorf("spread over nodes:\n%v\nwant\n%v", spread, want)
	}
}

// nestedValue returns the value at a path of map keys, or nil if there is none.
func nestedValue(value any, keys ...string) any {
	for _, key := range keys {
		section, _ := value.(map[string]any)
		value = section[key]
	}
	return value
}

// Users edit the same file with every install method.
func TestManifests_ShareBridgeConfigFile(t *testing.T) {
	want := nestedValue(readDocuments(t, "bridge-config.yml")[0], "data", "fairlead-bridge.yml")
	for _, component := range []string{"spinnakerservice", "kustomize", "kustomize-bridges"} {
		content, err := os.ReadFile(component + "/files/fairlead-bridge.yml")
		if err != nil {
			t.Fatal(err)
		}
		if string(content) != want {
			t.Errorf("%s/files/fairlead-bridge.yml is\n%s\nand bridge-config.yml has\n%s", component, content, want)
		}
	}
}

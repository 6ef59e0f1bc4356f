package helmvalues

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// This file converts the values of the agent's pod.

func (m *converter) convertImage() {
	image, comments := map[string]any{}, []string{}
	const repository = "REGISTRY/fairlead-agent, the image that you pushed with `make push`"
	if from := stringValue(m.popValue("image", "repository")); from != "" && !strings.HasPrefix(from, "armory/") {
		comments = append(comments,
			m.addTODO("image.repository", "set this to "+repository+"; the Armory agent used "+
				sanitizeForComment(from)))
	} else {
		comments = append(comments, "TODO: set image.repository to "+repository)
	}
	if tag := stringValue(m.popValue("image", "tag")); tag != "" {
		m.recordOmitted("image.tag", tag+" is an Armory agent version")
	}
	switch policy := stringValue(m.popValue("image", "imagePullPolicy")); policy {
	case "":
	case "Always", "IfNotPresent", "Never":
		image["pullPolicy"] = policy
	default:
		m.recordOmitted("image.imagePullPolicy", fmt.Sprintf("%q is not a valid pull policy",
			sanitizeForComment(policy)))
	}
	secrets := []any{}
	for _, value := range []any{m.popValue("image", "imagePullSecrets"), m.popValue("imagePullSecrets")} {
		items, isList := value.([]any)
		if !isList {
			items = []any{value}
		}
		for _, item := range items {
			if named, ok := item.(map[string]any); ok {
				item = named["name"]
			}
			if name := stringValue(item); name != "" {
				secrets = append(secrets, map[string]any{"name": name})
			}
		}
	}
	if len(secrets) > 0 {
		image["pullSecrets"] = secrets
	}
	m.writeSection("image", image, comments...)
}

func (m *converter) convertEnv() {
	proxy, others := map[string]any{}, []any{}
	env, _ := m.popValue("env").([]any)
	names := map[string]string{"HTTP_PROXY": "http", "HTTPS_PROXY": "https", "NO_PROXY": "exclude"}
	for _, item := range env {
		variable, _ := item.(map[string]any)
		name := stringValue(variable["name"])
		proxyKey, ok := names[strings.ToUpper(name)]
		switch value, hasValue := variable["value"]; {
		case name == "", name == "ARMORY_HUB":
		case ok && hasValue:
			proxy[proxyKey] = stringValue(value)
		default:
			if hasValue {
				variable["value"] = fmt.Sprint(value)
			}
			others = append(others, variable)
		}
	}
	if len(proxy) > 0 {
		m.writeSection("proxy", proxy)
	}
	if len(others) > 0 {
		m.writeSection("extraEnv", others)
	}
}

// convertPod converts the values that have the same name in both charts.
func (m *converter) convertPod() {
	if value := m.popValue("replicas"); value != nil {
		n, err := strconv.Atoi(stringValue(value))
		if err != nil || n < 0 {
			m.recordOmitted("replicas", fmt.Sprintf("%q is not a valid replica count",
				sanitizeForComment(stringValue(value))))
		} else {
			m.writeSection("replicas", n)
		}
	}
	for _, key := range []string{"podLabels", "podAnnotations"} {
		texts, _ := m.sourceValues[key].(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(texts)) {
			texts[name] = fmt.Sprint(texts[name])
			if strings.HasPrefix(name, "app.kubernetes.io/") {
				delete(texts, name)
				m.recordOmitted(key+"."+name, "reserved for the chart")
			}
		}
	}
	for _, key := range []string{"podLabels", "podAnnotations", "resources", "nodeSelector", "affinity"} {
		if keys, ok := m.sourceValues[key].(map[string]any); ok {
			if m.popValue(key); len(keys) > 0 {
				m.writeSection(key, keys)
			}
		}
	}
	if list, ok := m.sourceValues["tolerations"].([]any); ok {
		m.popValue("tolerations")
		m.writeSection("tolerations", list)
	}
	if namespace := stringValue(m.popValue("namespace")); namespace != "" {
		m.recordOmitted("namespace", "pass it to Helm as --namespace "+sanitizeForComment(namespace))
	}
}

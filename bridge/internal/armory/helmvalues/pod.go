package helmvalues

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// This file converts the values of the agent's pod.

func (m *valuesMaker) image() {
	image, comments := map[string]any{}, []string{}
	const repository = "REGISTRY/fairlead-agent, the image that you pushed with `make push`"
	if from := word(m.take("image", "repository")); from != "" && !strings.HasPrefix(from, "armory/") {
		comments = append(comments,
			m.decide("image.repository", "set this to "+repository+"; the Armory agent used "+clean(from)))
	} else {
		comments = append(comments, "TODO: set image.repository to "+repository)
	}
	if tag := word(m.take("image", "tag")); tag != "" {
		m.leave("image.tag", tag+" is an Armory agent version")
	}
	switch policy := word(m.take("image", "imagePullPolicy")); policy {
	case "":
	case "Always", "IfNotPresent", "Never":
		image["pullPolicy"] = policy
	default:
		m.leave("image.imagePullPolicy", fmt.Sprintf("%q is not a valid pull policy", clean(policy)))
	}
	secrets := []any{}
	for _, given := range []any{m.take("image", "imagePullSecrets"), m.take("imagePullSecrets")} {
		all, list := given.([]any)
		if !list {
			all = []any{given}
		}
		for _, one := range all {
			if named, is := one.(map[string]any); is {
				one = named["name"]
			}
			if name := word(one); name != "" {
				secrets = append(secrets, map[string]any{"name": name})
			}
		}
	}
	if len(secrets) > 0 {
		image["pullSecrets"] = secrets
	}
	m.section("image", image, comments...)
}

func (m *valuesMaker) environment() {
	proxy, others := map[string]any{}, []any{}
	given, _ := m.take("env").([]any)
	names := map[string]string{"HTTP_PROXY": "http", "HTTPS_PROXY": "https", "NO_PROXY": "exclude"}
	for _, item := range given {
		variable, _ := item.(map[string]any)
		name := word(variable["name"])
		at, is := names[strings.ToUpper(name)]
		switch value, plain := variable["value"]; {
		case name == "", name == "ARMORY_HUB":
		case is && plain:
			proxy[at] = word(value)
		default:
			if plain {
				variable["value"] = fmt.Sprint(value)
			}
			others = append(others, variable)
		}
	}
	if len(proxy) > 0 {
		m.section("proxy", proxy)
	}
	if len(others) > 0 {
		m.section("extraEnv", others)
	}
}

// pod takes what both charts call the same.
func (m *valuesMaker) pod() {
	if given := m.take("replicas"); given != nil {
		n, err := strconv.Atoi(word(given))
		if err != nil || n < 0 {
			m.leave("replicas", fmt.Sprintf("%q is not a valid replica count", clean(word(given))))
		} else {
			m.section("replicas", n)
		}
	}
	for _, key := range []string{"podLabels", "podAnnotations"} {
		texts, _ := m.former[key].(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(texts)) {
			texts[name] = fmt.Sprint(texts[name])
			if strings.HasPrefix(name, "app.kubernetes.io/") {
				delete(texts, name)
				m.leave(key+"."+name, "reserved for the chart")
			}
		}
	}
	for _, key := range []string{"podLabels", "podAnnotations", "resources", "nodeSelector", "affinity"} {
		if keys, is := m.former[key].(map[string]any); is {
			if m.take(key); len(keys) > 0 {
				m.section(key, keys)
			}
		}
	}
	if list, is := m.former["tolerations"].([]any); is {
		m.take("tolerations")
		m.section("tolerations", list)
	}
	if namespace := word(m.take("namespace")); namespace != "" {
		m.leave("namespace", "pass it to Helm as --namespace "+clean(namespace))
	}
}

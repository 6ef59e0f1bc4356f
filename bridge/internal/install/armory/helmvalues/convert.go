// Package helmvalues converts the Helm values of the Armory Scale Agent (chart agent-k8s-full) to values for the
// fairlead-agent chart.
//
// The conversion runs offline. Values that have no equivalent are listed in comments in the result.
package helmvalues

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// converter converts values of the agent-k8s-full chart to values of fairlead-agent. It lists every value that it does
// not convert, so that nothing is dropped silently.
type converter struct {
	sourceValues map[string]any
	// agentConfig is the Armory agent's configuration. It is the chart value "agentyml" with the chart value "config"
	// merged over it.
	agentConfig map[string]any
	out         strings.Builder
	// omittedValues lists the values that have no equivalent, each with the reason. todos lists the problems that the
	// user
	// must resolve.
	omittedValues, todos []string
}

// Convert returns the new values and the problems that the user must resolve.
func Convert(file string, content []byte) (converted []byte, todos []string, err error) {
	if strings.TrimSpace(string(content)) == "" { // Empty input suggests a failed pipe, because Helm prints "null" for a release without values.
		return nil, nil, fmt.Errorf("%s is empty; if the chart was installed with default values, provide a values file that contains only {}", file)
	}
	m := &converter{}
	if m.sourceValues, err = parseMapping(file, content); err != nil {
		return nil, nil, err
	}
	if kind := stringValue(m.sourceValues["kind"]); kind != "" && m.sourceValues["apiVersion"] != nil {
		return nil, nil, fmt.Errorf("%s is a Kubernetes manifest (%s), not a Helm values file; "+
			"run `helm get values RELEASE -o yaml` to get the values", file, sanitizeForComment(kind))
	}
	if m.agentConfig, err = m.mergeConfig(file); err != nil {
		return nil, nil, err
	}
	m.out.WriteString("# Values for the fairlead-agent chart, converted from agent-k8s-full.\n")
	m.convertBridge()
	m.convertIdentity()
	m.convertAccounts()
	m.convertImage()
	m.convertEnv()
	m.convertPod()
	m.convertRemaining()
	return []byte(m.out.String()), m.todos, nil
}

func (m *converter) mergeConfig(file string) (map[string]any, error) {
	config := map[string]any{}
	if text, ok := m.popValue("agentyml").(string); ok {
		var err error
		if config, err = parseMapping(file+": agentyml", []byte(text)); err != nil {
			return nil, err
		}
	}
	overrides := m.popValue("config")
	section, ok := overrides.(map[string]any)
	if overrides != nil && !ok {
		return nil, fmt.Errorf("%s: config must be a mapping of armory-agent.yml settings", file)
	}
	mergeInto(config, section)
	return config, nil
}

// popValue removes the value at path from sourceValues and returns it.
func (m *converter) popValue(path ...string) any { return popPath(m.sourceValues, path...) }

// writeSection writes a top-level key, preceded by comments.
func (m *converter) writeSection(name string, value any, comments ...string) {
	m.out.WriteString("\n")
	for _, c := range comments {
		if c != "" {
			m.out.WriteString("# " + c + "\n")
		}
	}
	text, err := yaml.Marshal(map[string]any{name: value})
	if err != nil { // Unlikely, because the value was decoded from YAML.
		m.todos = append(m.todos, name+": "+err.Error())
		return
	}
	m.out.Write(text)
}

func (m *converter) recordOmitted(key, reason string) {
	m.omittedValues = append(m.omittedValues, key+": "+reason)
}

// addTODO records a value that the user must supply or fix, and returns the comment to write next to it.
func (m *converter) addTODO(key, action string) string {
	m.todos = append(m.todos, key+": "+action)
	return "TODO: " + action
}

// unsupportedSettings are the keys of the agent configuration that cannot work in the chart's pod.
var unsupportedSettings = []struct {
	path []string
	why  string
}{
	{[]string{"server", "host"}, "kubelet probes must reach the agent at the pod IP"},
	{[]string{"server", "ssl"}, "the chart's probes do not use TLS"},
	{[]string{"logging", "file"}, "the container file system is read-only; logs go to standard error"},
	{[]string{"certFile"}, "the agent ignores this setting"},
	{[]string{"hub"}, "Armory Cloud has been shut down"},
}

// convertRemaining writes the rest of the agent configuration, and lists the values that were not converted.
func (m *converter) convertRemaining() {
	for _, u := range unsupportedSettings {
		if popPath(m.agentConfig, u.path...) != nil {
			m.recordOmitted("config."+strings.Join(u.path, "."), u.why)
		}
	}
	m.writeZoneComment()
	if pruneEmpty(m.agentConfig); len(m.agentConfig) > 0 {
		m.writeSection("config", m.agentConfig,
			"Copied from armory-agent.yml. Run `fairlead-agent config check` to find settings that behave differently.")
	}
	for _, key := range leafPaths("", m.sourceValues) {
		m.recordOmitted(key, "no equivalent")
		m.todos = append(m.todos, sanitizeForComment(key)+": no equivalent in the fairlead-agent chart")
	}
	if len(m.omittedValues) > 0 {
		m.out.WriteString("\n# Omitted:\n")
	}
	for _, line := range m.omittedValues {
		m.out.WriteString("#   " + sanitizeForComment(line) + "\n")
	}
}

// sanitizeForComment reduces untrusted text to one printable line for use in a comment.
func sanitizeForComment(text string) string {
	printable := strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || unicode.IsPrint(r) {
			return r
		}
		return utf8.RuneError
	}, text)
	return strings.Join(strings.Fields(printable), " ")
}

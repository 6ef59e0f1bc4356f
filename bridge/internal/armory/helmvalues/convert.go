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

// valuesMaker turns values of the chart agent-k8s-full into those of fairlead-agent. What it does not take from the
// former is named: a value is never dropped in silence.
type converter struct {
	source map[string]any
	// config is the agent's configuration of former: agentyml with config laid over it.
	config map[string]any
	out    strings.Builder
	// left are former values without a counterpart, each with the reason; open are problems for a person.
	omitted, todos []string
}

// Convert returns the new values, and what a person has to decide.
func Convert(file string, content []byte) (converted []byte, todos []string, err error) {
	if strings.TrimSpace(string(content)) == "" { // a command that failed before a pipe; Helm prints no values as null
		return nil, nil, fmt.Errorf("%s is empty; if the chart was installed with default values, provide a values file that contains only {}", file)
	}
	m := &converter{}
	if m.source, err = parseMapping(file, content); err != nil {
		return nil, nil, err
	}
	if kind := stringValue(m.source["kind"]); kind != "" && m.source["apiVersion"] != nil {
		return nil, nil, fmt.Errorf("%s is a Kubernetes manifest (%s), not a Helm values file; "+
			"run `helm get values RELEASE -o yaml` to get the values", file, sanitize(kind))
	}
	if m.config, err = m.mergeConfig(file); err != nil {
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
	if text, ok := m.pop("agentyml").(string); ok {
		var err error
		if config, err = parseMapping(file+": agentyml", []byte(text)); err != nil {
			return nil, err
		}
	}
	overrides := m.pop("config")
	section, ok := overrides.(map[string]any)
	if overrides != nil && !ok {
		return nil, fmt.Errorf("%s: config must be a mapping of armory-agent.yml settings", file)
	}
	mergeInto(config, section)
	return config, nil
}

// take returns a former value, and notes that it was seen.
func (m *converter) pop(path ...string) any { return popPath(m.source, path...) }

// section writes a key with what is to be said of it.
func (m *converter) writeSection(name string, value any, comments ...string) {
	m.out.WriteString("\n")
	for _, c := range comments {
		if c != "" {
			m.out.WriteString("# " + c + "\n")
		}
	}
	text, err := yaml.Marshal(map[string]any{name: value})
	if err != nil { // what came out of YAML goes into it
		m.todos = append(m.todos, name+": "+err.Error())
		return
	}
	m.out.Write(text)
}

func (m *converter) omit(key, reason string) { m.omitted = append(m.omitted, key+": "+reason) }

// decide leaves a value out, or to be filled in, and says so where a person looks first.
func (m *converter) addTODO(key, action string) string {
	m.todos = append(m.todos, key+": "+action)
	return "TODO: " + action
}

// unfit are keys of the agent's configuration that cannot work in the chart's pod.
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

// rest writes what is left of the agent's configuration, and names what is left of the values.
func (m *converter) convertRemaining() {
	for _, u := range unsupportedSettings {
		if popPath(m.config, u.path...) != nil {
			m.omit("config."+strings.Join(u.path, "."), u.why)
		}
	}
	m.writeZoneComment()
	if pruneEmpty(m.config); len(m.config) > 0 {
		m.writeSection("config", m.config,
			"Copied from armory-agent.yml. Run `fairlead-agent config check` to find settings that behave differently.")
	}
	for _, key := range leafPaths("", m.source) {
		m.omit(key, "no equivalent")
		m.todos = append(m.todos, sanitize(key)+": no equivalent in the fairlead-agent chart")
	}
	if len(m.omitted) > 0 {
		m.out.WriteString("\n# Omitted:\n")
	}
	for _, line := range m.omitted {
		m.out.WriteString("#   " + sanitize(line) + "\n")
	}
}

// clean is a text of others' within a comment: on one line.
func sanitize(text string) string {
	printable := strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || unicode.IsPrint(r) {
			return r
		}
		return utf8.RuneError
	}, text)
	return strings.Join(strings.Fields(printable), " ")
}

package dynamic

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/labels"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/spelling"
)

// Definition is the desired configuration of a dynamic account.
type Definition struct {
	Name, Zone string
	Labels     map[string]string
	// AgentConfigJSON is the account's entry in the format of the agent configuration. It omits the name and the
	// credentials, and
	// its keys are sorted.
	AgentConfigJSON string
	// Kubeconfig contains only the selected context with its cluster and user.
	Kubeconfig []byte
	// Warning describes the unknown keys in a stored definition. It is "" if there are none to report.
	Warning string
	// KeepKubeconfig is true if the definition refers to the kubeconfig that is already stored.
	KeepKubeconfig bool
}

// agentConfigKeys are the keys of the agent configuration that apply to dynamic accounts. The agent validates their
// values.
var agentConfigKeys = []string{
	"context",
	"insecure",
	"noProxy",
	"defaultNamespace",
	"namespaces",
	"omitNamespaces",
	"kinds",
	"omitKinds",
	"onlyNamespacedResources",
	"onlySpinnakerManaged",
	"metrics",
	"customResourceDefinitions",
	"permissions",
	"environment",
	"accountType",
	"debug",
	"namingStrategy",
	"requiredGroupMembership",
	"cacheAllApplicationRelationships",
	"customResources",
	"cachingPolicies",
	"rawResourcesEndpointConfig",
}

// bridgeHandledKeys are the keys that Parse interprets on the bridge.
var bridgeHandledKeys = []string{
	"name",
	"zoneId",
	"labels",
	"kubeconfigContents",
	"kubeconfigAgent",
	"kubeconfigFile",
	"type",
	"context",
	"serviceAccount",
	"server",
}

// ignoredKeys are keys of Clouddriver, Halyard and the Armory Scale Agent that have no effect. They are accepted
// because users paste existing definitions.
var ignoredKeys = []string{
	"type",
	"kubectlRequestTimeoutSeconds",
	"serviceAccountName",
	"maxResumableResourceAgeMs",
	"skipServerSideApply",
	"skipManifestDefaults",
	"oAuthScopes",
	"oAuthServiceAccount",
	"kubectlExecutable",
	"cacheThreads",
	"cacheIntervalSeconds",
	"checkPermissionsOnStartup",
	"liveManifestCalls",
	"providerVersion",
	"configureImagePullSecrets",
	"dockerRegistries",
	"kubeconfigEncoded",
	"state",
	"cluster",
	"user",
	"skin",
	"kubectlPath",
	"oAuthTokenCommand",
	"streamingCaching",
}

// maxDefinitionBytes is the maximum size of a definition without its kubeconfig.
const maxDefinitionBytes = limits.DefinitionBytes

// Parse parses an account definition that a user or an API client submitted. servers lists the API servers that its
// kubeconfig may use (see MinifyKubeconfig).
func Parse(content []byte, servers []string) (Definition, error) {
	return parse(content, servers, rejectUnknownKeys)
}

// ParseStored parses a definition that Clouddriver or the Armory Scale Agent stored. An unknown key comes from another
// release of those programs, so it is not a typo and must not stop the account from syncing. Clouddriver also ignores
// such keys, so they are only reported in Warning.
func ParseStored(content []byte, servers []string) (Definition, error) {
	warning := ""
	d, err := parse(content, servers, func(unknown map[string]json.RawMessage) error {
		if problem := rejectUnknownKeys(unknown); problem != nil {
			warning = problem.Error()
		}
		return nil
	})
	d.Warning = warning
	return d, err
}

// parse parses a definition and passes its unknown keys to onUnknown.
func parse(content []byte, servers []string, onUnknown func(map[string]json.RawMessage) error) (Definition, error) {
	var raw map[string]json.RawMessage
	if err := json.Unmarshal(content, &raw); err != nil {
		// Do not wrap the JSON error, because it may quote a credential.
		return Definition{}, errors.New("an account must be a JSON object")
	}
	d := Definition{}
	raw, unknown, err := normalizeKeys(raw)
	if err != nil {
		return d, err
	}
	var kubeconfig, agentKubeconfig, file, kind, context, server string
	var serviceAccount bool
	fields := []struct {
		key    string
		target any
	}{{"name", &d.Name}, {"zoneId", &d.Zone}, {"labels", &d.Labels}, {"kubeconfigContents", &kubeconfig},
		{"kubeconfigAgent", &agentKubeconfig}, {"kubeconfigFile", &file}, {"type", &kind},
		{"context", &context}, {"serviceAccount", &serviceAccount}, {"server", &server}}
	for _, t := range fields {
		if value, ok := raw[t.key]; ok {
			if json.Unmarshal(value, t.target) != nil {
				return d, fmt.Errorf("%s: invalid type", t.key)
			}
			if t.key != "context" {
				delete(raw, t.key)
			}
		}
	}
	if problem := decision.CheckName(d.Name); problem != "" {
		return d, errors.New(problem)
	}
	switch {
	case kind != "" && kind != "kubernetes":
		return d, fmt.Errorf("type: invalid value %q: must be kubernetes", kind)
	case serviceAccount:
		return d, errors.New(
			"serviceAccount: true is allowed only in the agent configuration; a dynamic account requires a kubeconfig",
		)
	case file != "":
		return d, errors.New(
			"kubeconfigFile: not supported for dynamic accounts; put the file's contents in kubeconfigContents",
		)
	case kubeconfig == "" && agentKubeconfig == "" && server != "":
		return d, errors.New("server: an address without a kubeconfig is not supported, because agents need " +
			"credentials; replace it with a kubeconfig, or install an agent in the cluster")
	case kubeconfig == "" && agentKubeconfig == "":
		return d, errors.New("kubeconfigContents: required field is missing")
	case agentKubeconfig != "":
		// Prefer kubeconfigAgent. If both are set, kubeconfigContents is meant for Clouddriver.
		// The same is true of server.
		kubeconfig, server = agentKubeconfig, ""
	}
	if err := onUnknown(unknown); err != nil {
		return d, err
	}
	if kubeconfig == store.KubeconfigPlaceholder(d.Name) {
		d.KeepKubeconfig = true
		return d, errors.Join(d.setAgentConfig(raw), labels.Validate(d.Labels))
	}
	if IsSecretReference(kubeconfig) {
		return d, errors.New(
			"kubeconfigContents: secret references are not supported for dynamic accounts; " +
				"provide the kubeconfig inline (it is stored encrypted), or define the account in the agent configuration, which supports references",
		)
	}
	if err := d.setAgentConfig(raw); err != nil {
		return d, err
	}
	if d.Kubeconfig, err = MinifyKubeconfig([]byte(kubeconfig), context, servers); err != nil {
		return d, fmt.Errorf("kubeconfigContents: %w", err)
	}
	if err := checkServer(server, d.Kubeconfig); err != nil {
		return d, err
	}
	return d, labels.Validate(d.Labels)
}

// IsSecretReference reports whether value is a Spinnaker secret reference.
func IsSecretReference(value string) bool {
	return slices.ContainsFunc([]string{"encrypted:", "encryptedFile:", "secret://"}, func(prefix string) bool {
		return strings.HasPrefix(value, prefix)
	})
}

// normalizeKeys splits raw into known keys, in their canonical case, and unknown keys. It drops null values.
func normalizeKeys(raw map[string]json.RawMessage) (known, unknown map[string]json.RawMessage, err error) {
	known, unknown = map[string]json.RawMessage{}, map[string]json.RawMessage{}
	names := slices.Concat(agentConfigKeys, bridgeHandledKeys, ignoredKeys)
	for _, key := range slices.Sorted(maps.Keys(raw)) {
		value := raw[key]
		if bytes.Equal(bytes.TrimSpace(value), []byte("null")) {
			continue
		}
		index := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, key) })
		if index < 0 {
			unknown[key] = value
			continue
		}
		if previous, duplicate := known[names[index]]; duplicate && !bytes.Equal(previous, value) &&
			!slices.Contains(ignoredKeys, names[index]) {
			return nil, nil, fmt.Errorf(
				"%s: also set as %s with a different value; remove one of them",
				names[index],
				key,
			)
		}
		known[names[index]] = value
	}
	return known, unknown, nil
}

// rejectUnknownKeys returns an error for unknown keys that look like typos or have a non-zero value.
func rejectUnknownKeys(unknown map[string]json.RawMessage) error {
	var problems []string
	for _, key := range slices.Sorted(maps.Keys(unknown)) {
		if suggestion := spelling.ClosestMatch(key, slices.Concat(agentConfigKeys, bridgeHandledKeys),
			min(len(key)/4, 3)+
				1); suggestion != "" {
			problems = append(problems, fmt.Sprintf("%s: unknown account field; did you mean %s?", key, suggestion))
		} else if hasNonZeroValue(unknown[key]) {
			problems = append(problems, key+": unknown account field")
		}
	}
	if len(problems) > 0 {
		return errors.New(strings.Join(problems, "; "))
	}
	return nil
}

// hasNonZeroValue reports whether value holds anything but JSON zero values.
func hasNonZeroValue(value json.RawMessage) bool {
	var members map[string]json.RawMessage
	if json.Unmarshal(value, &members) == nil {
		return slices.ContainsFunc(slices.Collect(maps.Values(members)), hasNonZeroValue)
	}
	switch text := string(bytes.TrimSpace(value)); text {
	case "null", "false", "0", `""`, "[]":
		return false
	}
	return true
}

// setAgentConfig validates the keys that are sent to the agent and stores them in d.AgentConfigJSON.
func (d *Definition) setAgentConfig(raw map[string]json.RawMessage) error {
	fields := map[string]json.RawMessage{}
	for key, value := range raw {
		if slices.Contains(agentConfigKeys, key) && key != "context" {
			fields[key] = value
		}
	}
	// Clouddriver's API returns rawResourcesEndpointConfig even if it is not set, so drop an empty value.
	if !hasNonZeroValue(fields["rawResourcesEndpointConfig"]) {
		delete(fields, "rawResourcesEndpointConfig")
	}
	for _, pair := range [][2]string{{"namespaces", "omitNamespaces"}, {"kinds", "omitKinds"}} {
		if isNonEmptyCollection(fields[pair[0]]) && isNonEmptyCollection(fields[pair[1]]) {
			return fmt.Errorf("%s and %s are mutually exclusive", pair[0], pair[1])
		}
	}
	if !isNonEmptyCollection(fields["permissions"]) {
		// Clouddriver writes {} for an unrestricted account.
		if value := bytes.TrimSpace(
			fields["permissions"],
		); len(value) > 0 && !bytes.Equal(value, []byte("{}")) &&
			!bytes.Equal(value, []byte("[]")) {
			return errors.New("permissions: expected READ, WRITE or EXECUTE, each with a list of roles")
		}
		delete(fields, "permissions")
	}
	text, err := json.Marshal(fields)
	if err == nil && len(text) > maxDefinitionBytes {
		err = fmt.Errorf("the definition is too large (%d bytes without the kubeconfig, maximum %d)", len(text), maxDefinitionBytes)
	}
	d.AgentConfigJSON = string(text)
	return err
}

// isNonEmptyCollection reports whether value is a non-empty JSON array or object.
func isNonEmptyCollection(value json.RawMessage) bool {
	var list []any
	var object map[string]any
	return json.Unmarshal(value, &list) == nil && len(list) > 0 ||
		json.Unmarshal(value, &object) == nil && len(object) > 0
}

// WithZone returns the definition with its zone replaced. It returns content unchanged if zone is empty.
func WithZone(content []byte, zone string) json.RawMessage {
	var raw map[string]json.RawMessage
	if zone == "" || json.Unmarshal(content, &raw) != nil {
		return content // Parse reports invalid JSON.
	}
	text, err := json.Marshal(zone)
	if err != nil {
		return content
	}
	raw["zoneId"] = text
	if content, err = json.Marshal(raw); err != nil {
		return nil
	}
	return content
}

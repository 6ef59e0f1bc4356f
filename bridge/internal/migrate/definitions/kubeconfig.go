package definitions

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	kubeconfigs "github.com/fairlead/fairlead/internal/kubeconfig"
)

// This file extracts the kubeconfig from an account definition of the Armory Scale Agent. References to secrets and
// files are never resolved. Otherwise, any caller of the Armory API could make the bridge send any secret to an agent.

// SecretKeyRef identifies a key of a Kubernetes Secret. An empty Namespace means Clouddriver's namespace.
type SecretKeyRef struct{ Namespace, Name, Key string }

// KubeconfigReferenceError means that a definition references its kubeconfig instead of containing it.
type KubeconfigReferenceError struct {
	key, value string
}

// Error returns a message that omits the referenced value, because an "encrypted:noop!" reference contains the secret
// in plain text.
func (e *KubeconfigReferenceError) Error() string {
	if dynamic.IsSecretReference(e.value) {
		return e.key + " references a secret, and kubesvc_accounts has no copy of the kubeconfig"
	}
	return e.key + " references a file, and kubesvc_accounts has no copy of the kubeconfig"
}

// kubernetesNamePattern matches the namespace, name or key in a Secret reference. It is strict, because users paste
// these values into shell commands.
var kubernetesNamePattern = regexp.MustCompile(`^[A-Za-z0-9_.][A-Za-z0-9_.-]{0,252}$`)

// Secret returns the referenced Kubernetes Secret. It returns nil for any other kind of reference.
func (e *KubeconfigReferenceError) Secret() *SecretKeyRef {
	_, reference, _ := strings.Cut(e.value, ":")
	parameters, ok := strings.CutPrefix(reference, "k8s!")
	if !ok || !dynamic.IsSecretReference(e.value) {
		return nil
	}
	params := map[string]string{}
	for parameter := range strings.SplitSeq(parameters, "!") {
		name, value, _ := strings.Cut(parameter, ":")
		if !kubernetesNamePattern.MatchString(value) {
			return nil
		}
		params[name] = value
	}
	if params["n"] == "" || params["k"] == "" {
		return nil
	}
	return &SecretKeyRef{Namespace: params["ns"], Name: params["n"], Key: params["k"]}
}

// kubeconfigKeys are the keys that can contain or reference a kubeconfig, in order of precedence.
var kubeconfigKeys = []string{"kubeconfigAgent", "kubeconfigContents", "kubeconfigFile"}

// inlineKubeconfig moves the kubeconfig of a definition to kubeconfigContents and removes the other kubeconfig keys. A
// non-empty override replaces the kubeconfig.
func inlineKubeconfig(raw map[string]json.RawMessage, override string) (notes []string, err error) {
	if file, ok := raw["kubeConfigFile"]; ok { // Armory's documentation uses both spellings.
		delete(raw, "kubeConfigFile")
		if other, _ := decodeString(raw["kubeconfigFile"]); other == "" {
			raw["kubeconfigFile"] = file
		}
	}
	content := override
	for _, key := range kubeconfigKeys {
		value, _ := decodeString(raw[key])
		switch {
		case content != "" || value == "":
		case key != "kubeconfigFile" && !dynamic.IsSecretReference(value):
			content = value
		default:
			if content = findResolvedKubeconfig(raw); content == "" {
				return nil, &KubeconfigReferenceError{key, value}
			}
			notes = append(notes, "the kubeconfig is the Armory Scale Agent's copy of a secret or file; "+
				"later changes to the original are not synced")
		}
	}
	if content == "" {
		return nil, nil // dynamic.ParseStored reports the missing kubeconfig.
	}
	for _, key := range kubeconfigKeys {
		delete(raw, key)
	}
	if raw["kubeconfigContents"], err = json.Marshal(content); err != nil {
		return nil, fmt.Errorf("kubeconfigContents: %w", err)
	}
	return notes, nil
}

// findResolvedKubeconfig searches a definition for the kubeconfig that the Armory plugin loaded from a secret or file.
// It returns "" if it finds no kubeconfig or several different kubeconfigs.
//
// The Armory plugin adds the base64-encoded kubeconfig to the account before it sends the account to an agent (see
// Armory's "Dynamic Accounts Architecture and Features"). Armory does not document the key, so this function tries to
// parse every value as a kubeconfig.
func findResolvedKubeconfig(raw map[string]json.RawMessage) (found string) {
	for key, value := range raw {
		encoded, _ := decodeString(value)
		decoded, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil || key == "kubeconfigContents" { // That key holds Clouddriver's own kubeconfig.
			continue
		}
		if _, err := kubeconfigs.Parse(decoded); err != nil || !strings.Contains(string(decoded), "clusters") {
			continue
		}
		if found != "" && found != encoded {
			return ""
		}
		found = encoded
	}
	return found
}

// StoredContext returns the kubeconfig context in an account's definition, even if a dynamic account may not use it. It
// returns nil if there is none.
func StoredContext(definition []byte) *kubeconfigs.Context {
	raw, err := decodeObject(definition)
	if err != nil {
		return nil
	}
	if _, err := inlineKubeconfig(raw, ""); err != nil {
		return nil
	}
	content, _ := decodeString(raw["kubeconfigContents"])
	name, _ := decodeString(raw["context"])
	return SelectContext([]byte(content), name)
}

// SelectContext returns a context of a kubeconfig, or nil. An empty name selects the current context.
func SelectContext(kubeconfig []byte, name string) *kubeconfigs.Context {
	file, err := kubeconfigs.Parse(kubeconfig)
	if err != nil {
		return nil
	}
	selected, err := file.Context(name)
	if err != nil {
		return nil
	}
	return selected
}

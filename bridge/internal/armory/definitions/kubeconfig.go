package definitions

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	kubeconfigs "github.com/fairlead/fairlead/internal/kubeconfig"
)

// This file finds the kubeconfig in a definition of the Armory Scale Agent. Nothing here resolves a reference: whoever
// could call its API could name any secret, and would have it sent to an agent.

// Secret identifies a key of a Kubernetes Secret. An empty Namespace means Clouddriver's namespace.
type Secret struct{ Namespace, Name, Key string }

// KubeconfigReferenceError means that a definition references its kubeconfig instead of containing it.
type KubeconfigReferenceError struct {
	key, value string
}

// Error does not quote the value: encrypted:noop! has the secret itself.
func (e *KubeconfigReferenceError) Error() string {
	if dynamic.IsReference(e.value) {
		return e.key + " references a secret, and kubesvc_accounts has no copy of the kubeconfig"
	}
	return e.key + " references a file, and kubesvc_accounts has no copy of the kubeconfig"
}

// kubernetesName is narrow, because people put these names into commands.
var kubernetesNamePattern = regexp.MustCompile(`^[A-Za-z0-9_.][A-Za-z0-9_.-]{0,252}$`)

// Secret returns the referenced Kubernetes Secret. It returns nil for any other kind of reference.
func (e *KubeconfigReferenceError) Secret() *Secret {
	_, reference, _ := strings.Cut(e.value, ":")
	parameters, ok := strings.CutPrefix(reference, "k8s!")
	if !ok || !dynamic.IsReference(e.value) {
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
	return &Secret{Namespace: params["ns"], Name: params["n"], Key: params["k"]}
}

// kubeconfigKeys are where a definition has or names its kubeconfig. The first one that is set counts.
var kubeconfigKeys = []string{"kubeconfigAgent", "kubeconfigContents", "kubeconfigFile"}

// inline leaves a definition with its kubeconfig in kubeconfigContents alone. given, if there is one, is taken instead
// of its own.
func inlineKubeconfig(raw map[string]json.RawMessage, override string) (notes []string, err error) {
	if file, ok := raw["kubeConfigFile"]; ok { // its documentation has both spellings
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
		case key != "kubeconfigFile" && !dynamic.IsReference(value):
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
		return nil, nil // dynamic.ParseStored says what is missing
	}
	for _, key := range kubeconfigKeys {
		delete(raw, key)
	}
	if raw["kubeconfigContents"], err = json.Marshal(content); err != nil {
		return nil, fmt.Errorf("kubeconfigContents: %w", err)
	}
	return notes, nil
}

// resolvedCopy is what the Armory Scale Agent's plugin made of a reference. Its documentation ("Dynamic Accounts
// Architecture and Features") says that it adds this to the account in base64 before it sends the account to an agent,
// but not under which key. So it is known by its content. "": there is none, or there are several that differ.
func findResolvedKubeconfig(raw map[string]json.RawMessage) (found string) {
	for key, value := range raw {
		encoded, _ := decodeString(value)
		decoded, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil || key == "kubeconfigContents" { // beside kubeconfigAgent that one is Clouddriver's
			continue
		}
		if _, err := kubeconfigs.Read(decoded); err != nil || !strings.Contains(string(decoded), "clusters") {
			continue
		}
		if found != "" && found != encoded {
			return ""
		}
		found = encoded
	}
	return found
}

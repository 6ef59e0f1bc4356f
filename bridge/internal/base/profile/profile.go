// Package profile finds Clouddriver's settings in the files that users have: a Spring profile, a Halyard configuration,
// or Kubernetes manifests with a SpinnakerService, ConfigMap or Secret. Every command reads such files through this
// package, so that all commands accept the same formats.
//
// Invariants:
//   - Line numbers refer to the file that the user passed, even for a profile that is embedded as a string.
//   - Errors quote no values, because profiles contain passwords.
package profile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// Profile is one of Clouddriver's configuration files.
type Profile struct {
	// Name is the file name that Spring sees, such as "clouddriver-local.yml". It is empty if the user passed the
	// profile itself, and for the settings that Halyard generates.
	Name string
	// Origin describes where a SpinnakerService embeds the profile, for messages.
	Origin string
	// Service is the SpinnakerService that embeds the profile, or nil.
	Service *yaml.Node
	// Documents are YAML mappings. Later documents override earlier ones.
	Documents []*yaml.Node
}

// Parse returns the profiles in a file, from the lowest precedence to the highest. file is used only in errors.
func Parse(file string, content []byte) ([]Profile, error) {
	documents, err := parseMappings(file, content)
	if err != nil {
		return nil, err
	}
	var profiles []Profile
	objects := Objects(documents)
	for _, object := range objects {
		var found []Profile
		switch kind := scalarAt(object, "kind"); {
		case IsSpinnakerService(object):
			found, err = ServiceProfiles(file, object)
			generated := generatedProfile(NodeAt(object, "spec", "spinnakerConfig", "config"))
			generated.Service = object
			found = append(found, generated)
		case kind == "ConfigMap" || kind == "Secret":
			found, err = dataProfiles(file, object)
		case isHalyardConfig(object):
			var deployment *yaml.Node
			if _, deployment, err = HalyardDeployment(file, object); err == nil {
				found = []Profile{generatedProfile(deployment)}
			}
		case kind == "" || scalarAt(object, "apiVersion") == "":
			found = []Profile{{Documents: []*yaml.Node{object}}}
		}
		if err != nil {
			return nil, err
		}
		profiles = append(profiles, found...)
	}
	if len(documents) > 0 && len(profiles) == 0 {
		return nil, fmt.Errorf("%s has Kubernetes manifests, but no SpinnakerService, and no ConfigMap or Secret "+
			"with a Clouddriver profile", file)
	}
	slices.SortStableFunc(profiles, func(a, b Profile) int { return comparePrecedence(a.Name, b.Name) })
	return profiles, nil
}

// Documents is like Parse, but returns only the documents of the profiles.
func Documents(file string, content []byte) (documents []*yaml.Node, err error) {
	profiles, err := Parse(file, content)
	for _, p := range profiles {
		documents = append(documents, p.Documents...)
	}
	return documents, err
}

// KubernetesAccountNames is like Parse, but returns only the names of the Kubernetes accounts in the profiles.
func KubernetesAccountNames(file string, content []byte) (names []string, err error) {
	documents, err := Documents(file, content)
	for _, document := range documents {
		for _, list := range []*yaml.Node{
			NodeAt(document, "kubernetes", "accounts"), NodeAt(document, "kubernetes.accounts"),
		} {
			if list.Kind != 0 && list.Kind != yaml.SequenceNode && !yamltree.IsNull(list) {
				return nil, fmt.Errorf("%s:%d: kubernetes.accounts: expected a list", file, list.Line)
			}
			for _, account := range list.Content {
				if name := scalarAt(yamltree.ResolveAlias(account), "name"); name != "" {
					names = append(names, name)
				}
			}
		}
	}
	return names, err
}

// parseMappings parses a YAML stream in which every document must be a mapping.
func parseMappings(file string, content []byte) ([]*yaml.Node, error) {
	documents, err := textfile.ParseYAMLDocuments(file, content)
	for _, document := range documents {
		if document.Kind != yaml.MappingNode {
			return nil, fmt.Errorf("%s:%d: expected a YAML mapping", file, document.Line)
		}
	}
	return documents, err
}

// isProfileName reports whether any Clouddriver service loads a file with this name.
func isProfileName(name string) bool {
	application, _ := splitName(name)
	return (application == "clouddriver" || application == "spinnaker") &&
		(strings.HasSuffix(name, ".yml") || strings.HasSuffix(name, ".yaml"))
}

// splitName splits a file name such as "clouddriver-rw-local.yml" into "clouddriver" and "rw-local".
func splitName(name string) (application, springProfile string) {
	application, springProfile, _ = strings.Cut(strings.TrimSuffix(strings.TrimSuffix(name, ".yml"), ".yaml"), "-")
	return application, springProfile
}

// comparePrecedence orders file names as Spring loads them: by Spring profile, and then by application. Halyard
// activates the profiles of a split service in the order "rw,local,rw-local".
func comparePrecedence(a, b string) int {
	rank := func(name string) (profileRank, applicationRank int) {
		application, springProfile := splitName(name)
		switch {
		case strings.HasSuffix(springProfile, "-local"):
			profileRank = 3
		case springProfile == "local":
			profileRank = 2
		case springProfile != "":
			profileRank = 1
		}
		return profileRank, slices.Index([]string{"spinnaker", "clouddriver"}, application)
	}
	profileA, applicationA := rank(a)
	profileB, applicationB := rank(b)
	return cmp.Or(cmp.Compare(profileA, profileB), cmp.Compare(applicationA, applicationB))
}

// IsForSecondaryService reports whether only the read-only or caching service of a split Clouddriver loads the named
// file. The settings in such a file do not apply to the service that agents connect to.
func IsForSecondaryService(name string) bool {
	_, springProfile := splitName(name)
	return isSecondaryProfile(springProfile)
}

// IsSecondaryActivation reports whether a document's spring.config.activate.on-profile expression, such as
// "ro | ro-deck", selects only the read-only or caching services of a split Clouddriver.
func IsSecondaryActivation(expression string) bool {
	names := strings.FieldsFunc(expression, func(r rune) bool { return strings.ContainsRune(",| ", r) })
	return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return !isSecondaryProfile(name) })
}

func isSecondaryProfile(springProfile string) bool {
	return slices.Contains([]string{"ro", "ro-deck", "caching"}, strings.TrimSuffix(springProfile, "-local"))
}

// IsTrue reports whether Spring reads a value as true.
func IsTrue(value string) bool {
	return slices.Contains([]string{"true", "yes", "on", "1"}, strings.ToLower(strings.TrimSpace(value)))
}

// IsFalse reports whether Spring reads a value as false.
func IsFalse(value string) bool {
	return slices.Contains([]string{"false", "no", "off", "0"}, strings.ToLower(strings.TrimSpace(value)))
}

func entries(n *yaml.Node) []yamltree.MappingEntry {
	found, _ := yamltree.MappingEntries(n, yamltree.CaseSensitive)
	return found
}

// NodeAt returns the node at a path of nested keys, or an empty node if there is none.
func NodeAt(n *yaml.Node, path ...string) *yaml.Node {
	for _, name := range path {
		next := &yaml.Node{}
		for _, entry := range entries(n) {
			if entry.Key.Value == name {
				next = entry.Value
			}
		}
		n = next
	}
	return n
}

func scalarAt(n *yaml.Node, path ...string) string {
	if n = NodeAt(n, path...); yamltree.IsNull(n) {
		return ""
	}
	return n.Value
}

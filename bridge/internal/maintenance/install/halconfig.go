package install

import (
	"fmt"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/profile"
)

// halyardConfig is a Halyard configuration, read from Halyard's directory or from a SpinnakerService.
type halyardConfig struct {
	// document is the whole config file, and deployment is the current entry of its deploymentConfigurations.
	document, deployment *yaml.Node
	// deploymentName is the name of the Halyard deployment. The directory with the deployment's files has the same
	// name.
	deploymentName string
	// profiles are the user's profiles, by file name.
	profiles map[string]profileFile
	// serviceSettings holds the files in the service-settings directory, by service name.
	serviceSettings map[string]*yaml.Node
}

func (h *halyardConfig) deploymentEnvironment() *yaml.Node {
	return nodeAt(h.deployment, "deploymentEnvironment")
}

func (h *halyardConfig) isClouddriverSplit() bool {
	return scalarAt(h.deploymentEnvironment(), "haServices", "clouddriver", "enabled") == "true"
}

// hasPlugin reports whether the configuration already has Fairlead's init container.
func (h *halyardConfig) hasPlugin() bool {
	for _, containers := range mappingEntries(nodeAt(h.deploymentEnvironment(), "initContainers")) {
		if findItem(containers, pluginContainerName) != nil {
			return true
		}
	}
	return false
}

// clouddriverServices returns the names of the Clouddriver services that Halyard deploys.
func (h *halyardConfig) clouddriverServices() []string {
	if !h.isClouddriverSplit() {
		return []string{"clouddriver"}
	}
	if scalarAt(h.deploymentEnvironment(), "haServices", "clouddriver", "disableClouddriverRoDeck") == "true" {
		return splitClouddriverServices()[:3]
	}
	return splitClouddriverServices()
}

// springConfig returns the Spring configuration of the Clouddriver service that agents connect to. It includes only the
// user's profiles, not the profiles that Halyard generates.
func (h *halyardConfig) springConfig(read secretOrConfigMapReader) (*springConfig, error) {
	env := map[string]springProperty{}
	if h.isClouddriverSplit() {
		env["SPRING_PROFILES_ACTIVE"] = springProperty{text: "rw,local,rw-local"}
	}
	for name, value := range mappingEntries(nodeAt(rootNode(h.serviceSettings[h.clouddriverServices()[0]]), "env")) {
		env[name] = springProperty{text: value.Value, origin: "variable " + name}
	}
	return newSpringConfig(h.profiles, env, read)
}

func readHalyardDirectory(directory string) (*halyardConfig, error) {
	file := filepath.Join(directory, "config")
	document, err := readUserDocument(file)
	if err != nil {
		return nil, err
	}
	h := &halyardConfig{document: document, profiles: map[string]profileFile{},
		serviceSettings: map[string]*yaml.Node{}}
	if h.deploymentName, h.deployment, err = profile.HalyardDeployment(file, rootNode(document)); err != nil {
		return nil, fmt.Errorf("%w; %s", err, baseFlagHint)
	}
	profiles, err := profile.HalyardProfileFiles(directory, h.deploymentName)
	if err != nil {
		return nil, err
	}
	for _, file := range profiles {
		content, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		name := filepath.Base(file)
		h.profiles[name] = profileFile{content, h.deploymentName + "/profiles/" + name}
	}
	for _, service := range append(splitClouddriverServices(), "clouddriver") {
		if file := filepath.Join(directory, h.deploymentName, "service-settings", service+".yml"); isFile(file) {
			if h.serviceSettings[service], err = readUserDocument(file); err != nil {
				return nil, err
			}
		}
	}
	return h, nil
}

// readUserDocument reads one of the user's YAML files. The file must be empty or contain a single document that is a
// mapping.
func readUserDocument(file string) (*yaml.Node, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	documents, err := parseUserYAML(file, content)
	switch {
	case err != nil:
		return nil, err
	case len(documents) == 0:
		return newDocument(), nil
	case len(documents) > 1:
		return nil, fmt.Errorf("%s has several YAML documents; combine them into one", file)
	}
	return documents[0], nil
}

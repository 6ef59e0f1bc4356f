package spinnaker

import (
	"fmt"
	"path/filepath"
	"regexp"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/textfile"
)

// HalyardConfig is a Halyard configuration, read from Halyard's directory or from a SpinnakerService.
type HalyardConfig struct {
	// Document is the whole config file, and deployment is the current entry of its deploymentConfigurations.
	Document, deployment *yaml.Node
	// DeploymentName is the name of the Halyard deployment. The directory with the deployment's files has the same
	// name.
	DeploymentName string
	// Profiles are the user's profiles, by file name.
	Profiles map[string]ProfileFile
	// ServiceSettings holds the files in the service-settings directory, by service name.
	ServiceSettings map[string]*yaml.Node
	Gate            GateConfig
	// Files holds those of EditedHalyardFiles and HalyardRecordFile that Halyard's directory has.
	Files map[string][]byte
	// spec is that of a SpinnakerService.
	spec *yaml.Node
	// patches is spec.kustomize of a SpinnakerService.
	patches *yaml.Node
}

func (h *HalyardConfig) DeploymentEnvironment() *yaml.Node {
	return yamledit.Get(h.deployment, "deploymentEnvironment")
}

func (h *HalyardConfig) isClouddriverSplit() bool {
	return profile.IsTrue(yamledit.GetString(h.DeploymentEnvironment(), "haServices", "clouddriver", "enabled"))
}

// DeployAccount returns the Kubernetes account to which Halyard deploys Spinnaker, or nil.
func (h *HalyardConfig) DeployAccount() *yaml.Node {
	return yamledit.FindItem(yamledit.Get(h.deployment, "providers", "kubernetes", "accounts"),
		yamledit.GetString(h.DeploymentEnvironment(), "accountName"))
}

// officialVersionPattern matches Spinnaker's releases, but not Armory's (2.x) or a custom bill of materials.
var officialVersionPattern = regexp.MustCompile(`^(1|20\d\d)\.\d+\.\d+$`)

// IsOfficialRelease reports whether the configuration selects a release of open source Spinnaker.
func (h *HalyardConfig) IsOfficialRelease() bool {
	return officialVersionPattern.MatchString(yamledit.GetString(h.deployment, "version"))
}

// HasPlugin reports whether the configuration already has Fairlead's init container.
func (h *HalyardConfig) HasPlugin() bool {
	for _, containers := range yamledit.Entries(yamledit.Get(h.DeploymentEnvironment(), "initContainers")) {
		if yamledit.FindItem(containers, PluginContainerName) != nil {
			return true
		}
	}
	return false
}

// ClouddriverServices returns the names of the Clouddriver services that Halyard deploys.
func (h *HalyardConfig) ClouddriverServices() []string {
	if !h.isClouddriverSplit() {
		return []string{"clouddriver"}
	}
	if profile.IsTrue(yamledit.GetString(h.DeploymentEnvironment(), "haServices", "clouddriver",
		"disableClouddriverRoDeck")) {
		return SplitClouddriverServices()[:3]
	}
	return SplitClouddriverServices()
}

// SpringConfig returns the Spring configuration of the Clouddriver service that agents connect to. It includes only the
// user's profiles, not the profiles that Halyard generates.
func (h *HalyardConfig) SpringConfig(read SecretOrConfigMapReader) (*SpringConfig, error) {
	env := map[string]SpringProperty{}
	if h.isClouddriverSplit() {
		env["SPRING_PROFILES_ACTIVE"] = SpringProperty{Text: "rw,local,rw-local"}
	}
	for name, value := range yamledit.Entries(yamledit.Get(yamledit.Root(h.ServiceSettings[h.ClouddriverServices()[0]]),
		"env")) {
		env[name] = SpringProperty{Text: value.Value, Origin: "variable " + name}
	}
	return newSpringConfig(h.Profiles, env, read)
}

// HalyardRecordFile lists the settings that installs have changed. It is in the directory of a Halyard deployment.
const HalyardRecordFile = "fairlead-changes.yml"

// EditedHalyardFiles returns the files in the directory of a Halyard deployment that an install can change.
func EditedHalyardFiles() []string {
	files := []string{"profiles/clouddriver-local.yml", "profiles/spinnaker-local.yml", GateProfilePath,
		GateSettingsPath}
	for _, service := range AllClouddriverServices() {
		files = append(files, "service-settings/"+service+".yml")
	}
	return files
}

// ReadHalyardDirectory reads the current deployment in Halyard's directory.
func ReadHalyardDirectory(directory string) (*HalyardConfig, error) {
	file := filepath.Join(directory, "config")
	document, err := readUserDocument(file)
	if err != nil {
		return nil, err
	}
	h := &HalyardConfig{Document: document, Profiles: map[string]ProfileFile{},
		ServiceSettings: map[string]*yaml.Node{}}
	if h.DeploymentName, h.deployment, err = profile.HalyardDeployment(file, yamledit.Root(document)); err != nil {
		return nil, fmt.Errorf("%w; %s", err, baseFlagHint)
	}
	profiles, err := profile.HalyardProfileFiles(directory, h.DeploymentName)
	if err != nil {
		return nil, err
	}
	for _, file := range profiles {
		content, err := textfile.ReadBytes(file)
		if err != nil {
			return nil, err
		}
		name := filepath.Base(file)
		h.Profiles[name] = ProfileFile{Content: content, Origin: h.DeploymentName + "/profiles/" + name}
	}
	for _, service := range AllClouddriverServices() {
		if file := filepath.Join(directory, h.DeploymentName, "service-settings", service+".yml"); IsFile(file) {
			if h.ServiceSettings[service], err = readUserDocument(file); err != nil {
				return nil, err
			}
		}
	}
	h.Files = map[string][]byte{}
	for _, name := range append(EditedHalyardFiles(), HalyardRecordFile) {
		if file := filepath.Join(directory, h.DeploymentName, name); IsFile(file) {
			if h.Files[name], err = textfile.ReadBytes(file); err != nil {
				return nil, err
			}
		}
	}
	h.Gate = readHalyardGate(filepath.Join(directory, h.DeploymentName))
	return h, nil
}

// readUserDocument reads one of the user's YAML files. The file must be empty or contain a single document that is a
// mapping.
func readUserDocument(file string) (*yaml.Node, error) {
	content, err := textfile.ReadBytes(file)
	if err != nil {
		return nil, err
	}
	documents, err := yamledit.ParseUserFile(file, content)
	switch {
	case err != nil:
		return nil, err
	case len(documents) == 0:
		return yamledit.NewDocument(), nil
	case len(documents) > 1:
		return nil, fmt.Errorf("%s has several YAML documents; combine them into one", file)
	}
	return documents[0], nil
}

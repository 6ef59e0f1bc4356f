package render

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fairlead/fairlead/bridge/internal/maintenance/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/maintenance/install/report"
	"github.com/fairlead/fairlead/bridge/internal/maintenance/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/maintenance/install/yamledit"
	"github.com/fairlead/fairlead/halyard"
	"github.com/fairlead/fairlead/operator"
)

// HalyardFragmentFile is the output file with the settings that the user must merge into ~/.hal/config by hand. It is
// written only if --base is not set.
const HalyardFragmentFile = HalyardDir + "/deployment-environment.yml"

type halyardRenderer struct{ *renderer }

// render generates the files for a Halyard installation. These are a kustomization with the resources that
// Halyard does not create, and a directory with the layout of ~/.hal. If --base is set, that directory contains the
// user's files with Fairlead's settings merged in.
func (r halyardRenderer) render(files FileSet) error {
	source := FileSet{}
	if err := r.addEmbeddedFiles(source, "", halyard.Files, "."); err != nil {
		return err
	}
	profile, config := source["clouddriver-local.yml"], source["config.yml"]
	if err := r.addHalyardResources(files, profile.root()); err != nil {
		return err
	}
	yamledit.Set(yamledit.EnsureMapping(profile.root(), "spinnaker", "extensibility"), "plugins-root-path",
		yamledit.Scalar(r.Clouddriver.PluginsDirectory))
	r.keepLargerHeaderLimits(source["spinnaker-local.yml"].root())

	hal := cmp.Or(r.Base.Halyard, &spinnaker.HalyardConfig{DeploymentName: "default"})
	directory := HalyardDir + "/" + hal.DeploymentName
	for _, name := range []string{"clouddriver-local.yml", "spinnaker-local.yml"} {
		merged, err := mergeProfile(hal.Profiles[name], source[name])
		if err != nil {
			return err
		}
		files[directory+"/profiles/"+name] = merged
	}

	target := &File{documents: []*yaml.Node{yamledit.NewDocument()}}
	deployment := target.root()
	files[HalyardFragmentFile] = target
	if r.Base.Halyard != nil {
		if err := CheckDuplicateKeys("config", hal.Document); err != nil {
			return err
		}
		target.documents[0], target.IsSensitive, target.compactLists = yamledit.Clone(hal.Document), true, true
		deployment = yamledit.FindItem(yamledit.Get(target.root(), "deploymentConfigurations"), hal.DeploymentName)
		delete(files, HalyardFragmentFile)
		files[HalyardDir+"/config"] = target
	}
	settings := source["service-settings-clouddriver.yml"]
	if r.Standalone {
		settings = source["service-settings-clouddriver-bridges.yml"]
	}
	for _, service := range r.Clouddriver.Services {
		merged, pluginVolume, err := r.renderServiceSettings(service, hal.ServiceSettings[service], settings)
		if err != nil {
			return err
		}
		if pluginVolume == spinnaker.PluginContainerName && service == r.Clouddriver.Services[0] {
			r.warnAboutHiddenPlugins()
		}
		files[directory+"/service-settings/"+service+".yml"] = merged
		r.mergeEnvironment(yamledit.EnsureMapping(deployment, "deploymentEnvironment"),
			yamledit.Clone(yamledit.Get(config.root(), "deploymentEnvironment")), service, pluginVolume)
	}
	return nil
}

func (r halyardRenderer) addHalyardResources(files FileSet, profile *yaml.Node) error {
	component := newKustomization("The resources that the bridge needs in addition to those that Halyard creates.")
	files[componentDir+"/"+KustomizationFile] = component
	config := "files/" + detect.BridgeConfigFile
	if err := r.addEmbeddedFiles(files, componentDir+"/"+config, operator.Files, "kustomize/"+config); err != nil {
		return err
	}
	generator := yamledit.Mapping("name", spinnaker.BridgeConfigMap)
	r.setNamespace(generator)
	yamledit.Set(generator, "files", yamledit.List(config))
	yamledit.Set(yamledit.EnsureMapping(generator, "options"), "disableNameSuffixHash",
		&yaml.Node{Kind: yaml.ScalarNode, Value: "true"})
	yamledit.PutItem(component.root(), "configMapGenerator", generator)
	if r.Standalone {
		_, err := r.addStandaloneBridges(files, profile)
		return err
	}
	if err := r.addEmbeddedFiles(files, componentDir+"/service.yml", operator.Files, "service.yml"); err != nil {
		return err
	}
	service := files[componentDir+"/service.yml"]
	r.customizeResources(service)
	yamledit.Set(yamledit.Get(service.root(), "spec", "selector"), "cluster",
		yamledit.Scalar("spin-"+r.Clouddriver.Services[0]))
	yamledit.Set(yamledit.Get(service.root(), "metadata", "labels"), "cluster",
		yamledit.Scalar("spin-"+r.Clouddriver.Services[0]))
	yamledit.PutItem(component.root(), "resources", yamledit.Scalar("service.yml"))
	return cmp.Or(r.checkHalyardSecrets(), r.checkHalyardVariables())
}

// checkHalyardVariables rejects environment variable values that contain a double quote or a backslash, because Halyard
// quotes the values without escaping them.
func (r halyardRenderer) checkHalyardVariables() error {
	for _, v := range r.bridgeVariables() {
		if strings.ContainsAny(v.value, `"\`) {
			return report.InvalidOptionf("the value of %s contains a double quote or a backslash, which Halyard cannot pass to a "+
				"sidecar; percent-encode the character as %%22 or %%5C", v.name)
		}
	}
	return nil
}

// checkHalyardSecrets rejects database Secrets that Halyard cannot mount in a sidecar. Halyard uses the Secret's name
// as the volume name. The name must therefore be a valid volume name that the pod does not use yet.
func (r halyardRenderer) checkHalyardSecrets() error {
	for secret := range r.databaseSecrets() {
		mounted := r.Base.Halyard != nil &&
			yamledit.FindItem(yamledit.Get(yamledit.Root(r.Base.Halyard.ServiceSettings[r.Clouddriver.Services[0]]),
				"kubernetes",
				"volumes"),
				secret) != nil
		if r.Spinnaker != nil {
			for _, mount := range spinnaker.MainContainer(r.Spinnaker.PrimaryClouddriver()).VolumeMounts {
				mounted = mounted || mount.Name == secret
			}
		}
		if mounted || len(validation.IsDNS1123Label(secret)) > 0 {
			return report.InvalidOptionf("cannot mount Secret %s in the bridge, because Halyard would give its volume an invalid or "+
				"duplicate name; use --database-password-file and --database-ca-file, or another Secret", secret)
		}
	}
	return nil
}

// mergeProfile merges the generated settings into a copy of the user's profile. It uses the last YAML document that has
// no activation condition, so that the settings always apply.
func mergeProfile(userConfig spinnaker.ProfileFile, generated *File) (*File, error) {
	documents, err := yamledit.ParseUserFile(userConfig.Origin, userConfig.Content)
	if err != nil {
		return nil, report.InvalidOptionf("--base: %v", err)
	}
	if len(documents) == 0 {
		return generated, nil
	}
	target := -1
	for i, document := range documents {
		if err := CheckDuplicateKeys(userConfig.Origin, document); err != nil {
			return nil, err
		}
		documents[i] = yamledit.Clone(document)
		values := map[string]spinnaker.SpringProperty{}
		if spinnaker.FlattenProperties(values, "", yamledit.Root(documents[i]),
			""); spinnaker.ActivationExpression(values) == "" {
			target = i
		}
	}
	if target < 0 {
		documents, target = slices.Insert(documents, 0, yamledit.NewDocument()), 0
	}
	removeOverriddenSettings(yamledit.Root(documents[target]), "", generated.root())
	yamledit.MergeMappings(yamledit.Root(documents[target]), generated.root())
	return &File{documents: documents, IsSensitive: true}, nil
}

// removeOverriddenSettings removes the settings from n that generated also defines. It matches every spelling that
// Spring accepts, such as the dotted key "kubernetes.enabled". Otherwise the merged profile could define a setting
// twice.
func removeOverriddenSettings(n *yaml.Node, prefix string, generated *yaml.Node) {
	values := map[string]spinnaker.SpringProperty{}
	spinnaker.FlattenProperties(values, "", generated, "")
	for key, value := range yamledit.Entries(n) {
		if value.Kind == yaml.MappingNode {
			if removeOverriddenSettings(value, prefix+spinnaker.NormalizeKey(key), generated); len(value.Content) == 0 {
				value.Style = yaml.FlowStyle
			}
		} else if _, ok := values[prefix+spinnaker.NormalizeKey(key)]; ok {
			yamledit.RemoveKeys(n, key)
		}
	}
}

// renderServiceSettings returns the service-settings file for one service, merged with the user's file. It also returns
// the name of the volume that is mounted at the plugin directory.
func (r halyardRenderer) renderServiceSettings(service string, userConfig *yaml.Node, template *File) (*File, string,
	error) {
	generated := &File{documents: []*yaml.Node{yamledit.Clone(template.documents[0])}}
	kubernetes := yamledit.Get(generated.root(), "kubernetes")
	yamledit.Set(yamledit.FindItem(yamledit.Get(kubernetes, "volumes"), spinnaker.PluginContainerName), "mountPath",
		yamledit.Scalar(r.Clouddriver.PluginsDirectory))
	for _, secret := range r.Bridge.PullSecrets(true) {
		yamledit.PutItem(kubernetes, "imagePullSecrets", yamledit.Scalar(secret))
	}
	r.setUserAndGroupIDs(kubernetes)
	r.setIstioAnnotations(service, kubernetes, "podAnnotations")

	// Only one volume can be mounted at the plugin directory. If the user already mounts one for other plugins,
	// Fairlead's init container writes to that volume.
	volume := spinnaker.PluginContainerName
	if r.Spinnaker != nil && userConfig == nil {
		volume = cmp.Or(spinnaker.VolumeMountedAt(r.Spinnaker.PrimaryClouddriver(), r.Clouddriver.PluginsDirectory),
			volume)
	}
	for _, v := range yamledit.Items(yamledit.Get(yamledit.Root(userConfig), "kubernetes", "volumes")) {
		if path.Clean(yamledit.GetString(v, "mountPath")) != r.Clouddriver.PluginsDirectory {
			continue
		}
		volume = yamledit.ItemName(v)
		if kind := cmp.Or(yamledit.GetString(v, "type"), "secret"); kind == "secret" || kind == "configMap" {
			return nil, "", report.InvalidOptionf("--base: volume %s of %s is a read-only %s at the plugin directory %s; use an "+
				"emptyDir that an init container fills", volume, service, kind, r.Clouddriver.PluginsDirectory)
		}
	}
	if volume != spinnaker.PluginContainerName {
		yamledit.RemoveItems(kubernetes, "volumes", spinnaker.PluginContainerName)
	}
	if userConfig == nil {
		return generated, volume, nil
	}
	if err := CheckDuplicateKeys("service-settings/"+service+".yml", userConfig); err != nil {
		return nil, "", err
	}
	merged := &File{documents: []*yaml.Node{yamledit.Clone(userConfig)}, IsSensitive: true}
	for field := range yamledit.Entries(yamledit.Get(merged.root(), "kubernetes", "securityContext")) {
		yamledit.RemoveKeys(yamledit.Get(kubernetes, "securityContext"), field)
	}
	if security := yamledit.Get(merged.root(), "kubernetes", "securityContext"); r.Security.OpenShift &&
		(yamledit.Get(security, "runAsUser") != nil || yamledit.Get(security, "fsGroup") != nil) {
		r.Warn("Your service settings for %s set a user or group ID, which OpenShift's restricted-v2 constraint rejects.",
			service)
	}
	yamledit.MergeMappings(merged.root(), generated.root())
	return merged, volume, nil
}

// mergeEnvironment adds the init container, the sidecar and the affinity for one service to a DeploymentEnvironment.
func (r halyardRenderer) mergeEnvironment(environment, template *yaml.Node, service, pluginVolume string) {
	first := func(section string) *yaml.Node { return yamledit.Get(template, section).Content[1] }
	// key returns the name of the entry to edit in a section, such as "sidecars". Halyard uses the shared "clouddriver"
	// entry only if the service has no entry of its own. If only the shared entry exists, key selects that entry,
	// because a new entry for the service would hide the user's containers.
	key := func(section string) string {
		isSet := func(key string) bool {
			n := yamledit.Get(environment, section, key)
			return n != nil && len(n.Content) > 0
		}
		if !isSet("spin-"+service) && isSet("clouddriver") {
			return "clouddriver"
		}
		return "spin-" + service
	}

	if len(r.Clouddriver.Services) > 1 && pluginVolume != spinnaker.PluginContainerName &&
		key("initContainers") == "clouddriver" {
		// Give this service its own copy of the shared init containers, because the other services may not have the
		// plugin volume.
		lists := yamledit.Get(environment, "initContainers")
		yamledit.Set(lists, "spin-"+service, yamledit.Clone(yamledit.Get(lists, "clouddriver")))
	}
	plugin := yamledit.FindItem(first("initContainers"), spinnaker.PluginContainerName)
	yamledit.Set(yamledit.FindItem(yamledit.Get(plugin, "volumeMounts"), spinnaker.PluginContainerName), "name",
		yamledit.Scalar(pluginVolume))
	r.setUserAndGroupIDs(plugin)
	yamledit.PutItem(yamledit.EnsureMapping(environment, "initContainers"), key("initContainers"), plugin)
	if r.Standalone {
		yamledit.RemoveItems(yamledit.Get(environment, "sidecars"), key("sidecars"), spinnaker.BridgeContainerName)
		return
	}

	bridge := yamledit.FindItem(first("sidecars"), spinnaker.BridgeContainerName)
	for _, v := range r.bridgeVariables() {
		if v.value == "" {
			yamledit.RemoveKeys(yamledit.Get(bridge, "env"), v.name)
		} else {
			yamledit.Set(yamledit.Get(bridge, "env"), v.name, yamledit.Quoted(v.value))
		}
	}
	if r.AgentAccess.CoexistsWithArmory {
		yamledit.Set(bridge, "port", yamledit.Number(detect.ArmoryCoexistencePort))
	}
	mounts := yamledit.Get(bridge, "secretVolumeMounts")
	for _, secret := range slices.Sorted(maps.Keys(r.databaseSecrets())) {
		if secret != detect.KeySecretName {
			mounts.Content = append(mounts.Content, yamledit.Mapping("secretName", secret, "mountPath",
				secretMountPath(secret)))
		}
	}
	yamledit.PutItem(yamledit.EnsureMapping(environment, "sidecars"), key("sidecars"), bridge)

	// Add the default affinity, which spreads the pods that agents connect to. Keep the user's affinity if there is
	// one.
	if own := yamledit.Get(environment, "affinity", key("affinity")); service == r.Clouddriver.Services[0] &&
		(own == nil || len(own.Content) == 0) {
		yamledit.Set(yamledit.EnsureMapping(environment, "affinity"), key("affinity"), first("affinity"))
	}
}

// CheckDuplicateKeys returns an error if a mapping has a duplicate key. Fairlead's settings would be merged into the
// first occurrence, and the second occurrence would then override them.
func CheckDuplicateKeys(name string, document *yaml.Node) (err error) {
	yamledit.Walk(document, func(n *yaml.Node) {
		seen := map[string]bool{}
		for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
			key := n.Content[i]
			if seen[key.Value] && err == nil {
				err = report.InvalidOptionf("--base: %s:%d: duplicate key %q; combine the two entries", name, key.Line, key.Value)
			}
			seen[key.Value] = true
		}
	})
	return err
}

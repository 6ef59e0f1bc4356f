package render

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/extras"
	"github.com/fairlead/fairlead/bridge/internal/install/halfiles"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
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
	r.halyardEnvironment = yamledit.EnsureMapping(deployment, "deploymentEnvironment")
	// Also configure the services that Halyard does not deploy now, so that the user can split Clouddriver later.
	undeployed := slices.DeleteFunc(spinnaker.AllClouddriverServices(), r.isDeployed)
	var sharedVolume string
	for _, service := range slices.Concat(r.Clouddriver.Services, undeployed) {
		merged, pluginVolume, err := r.renderServiceSettings(service, hal.ServiceSettings[service], settings)
		if err != nil && !r.isDeployed(service) {
			r.Warn("Before you enable %s, fix its settings and run this command again: %v.", service, err)
			continue
		}
		if err != nil {
			return err
		}
		if pluginVolume == spinnaker.PluginContainerName && service == r.Clouddriver.Services[0] {
			r.warnAboutHiddenPlugins()
		}
		files[directory+"/service-settings/"+service+".yml"] = merged
		template := yamledit.Clone(yamledit.Get(config.root(), "deploymentEnvironment"))
		sharedVolume = r.mergeInitContainer(template, service, pluginVolume, sharedVolume)
		if err := r.mergeSidecar(template, service); err != nil {
			return err
		}
	}
	return r.removeOtherLayout(files, directory)
}

func (r halyardRenderer) isDeployed(service string) bool {
	return slices.Contains(r.Clouddriver.Services, service)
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
	selector := yamledit.Mapping()
	yamledit.Set(selector, spinnaker.AgentsLabel, yamledit.Quoted("true"))
	yamledit.Set(yamledit.Get(service.root(), "spec"), "selector", selector)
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
		if !r.isFreeVolumeName(secret) {
			return report.InvalidOptionf("cannot mount Secret %s in the bridge, because Halyard would give its volume an invalid or "+
				"duplicate name; use --database-password-file and --database-ca-file, or another Secret", secret)
		}
	}
	return nil
}

// isFreeVolumeName reports whether name is a valid volume name that only the bridge uses in Clouddriver's pods.
func (r halyardRenderer) isFreeVolumeName(name string) bool {
	for _, service := range r.Clouddriver.Services {
		if extras.FindVolume(r.Base.DeclaredPod(service).Volumes, name) != nil {
			return false
		}
	}
	if r.Spinnaker != nil {
		for _, c := range r.Spinnaker.PrimaryClouddriver().Spec.Template.Spec.Containers {
			if c.Name != spinnaker.BridgeContainerName &&
				slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == name }) {
				return false
			}
		}
	}
	return len(validation.IsDNS1123Label(name)) == 0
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
	// Replace a setting where the user wrote it, in any spelling that Spring accepts, such as the dotted key
	// "kubernetes.enabled". Otherwise the merged profile could define it twice.
	missing, existing := yamledit.Clone(generated.root()), halfiles.Settings(documents[target])
	yamledit.Prune(missing, "", func(name string, n *yaml.Node) (found bool) {
		for _, s := range existing {
			if n.Kind == yaml.ScalarNode && s.HasName(name) {
				s.Node.Value, s.Node.Tag, s.Node.Style, found = n.Value, n.Tag, n.Style, true
			}
		}
		return found
	})
	yamledit.MergeMappings(yamledit.Root(documents[target]), missing)
	return &File{documents: documents, IsSensitive: true}, nil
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
	r.removePodWideSettings(kubernetes, service)
	r.setIstioAnnotations(service, kubernetes, "podAnnotations")
	if !r.Standalone && (service == "clouddriver" || service == "clouddriver-rw") {
		yamledit.Set(yamledit.EnsureMapping(kubernetes, "podLabels"), spinnaker.AgentsLabel, yamledit.Quoted("true"))
	}

	// Only one volume can be mounted at the plugin directory. If the user already mounts one for other plugins,
	// Fairlead's init container writes to that volume.
	volume := spinnaker.PluginContainerName
	if r.Spinnaker != nil && r.Base.Halyard == nil && r.isDeployed(service) {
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
	if security := yamledit.Get(merged.root(), "kubernetes", "securityContext"); r.Security.OpenShift &&
		(yamledit.Get(security, "runAsUser") != nil || yamledit.Get(security, "fsGroup") != nil) {
		r.Warn("Your service settings for %s set a user or group ID, which OpenShift's restricted-v2 constraint rejects.",
			service)
	}
	yamledit.MergeMappings(merged.root(), generated.root())
	return merged, volume, nil
}

// entryKey returns the name of a service's entry in a section, such as "sidecars". Halyard uses the shared entry only
// if the service has no entry of its own, so a new entry for the service would hide the user's shared containers.
func (r halyardRenderer) entryKey(section, service string) string {
	isSet := func(key string) bool {
		return len(yamledit.Items(yamledit.Get(r.halyardEnvironment, section, key))) > 0
	}
	if !isSet("spin-"+service) && (isSet(spinnaker.SharedHalyardKey) || !r.isDeployed(service)) {
		return spinnaker.SharedHalyardKey
	}
	return "spin-" + service
}

// mergeInitContainer adds the init container of a service, which writes to volume. It takes and returns the volume of
// the shared entry, which is "" until a service uses that entry.
func (r halyardRenderer) mergeInitContainer(template *yaml.Node, service, volume, sharedVolume string) string {
	const section = "initContainers"
	lists, key := yamledit.EnsureMapping(r.halyardEnvironment, section), r.entryKey(section, service)
	if key == spinnaker.SharedHalyardKey {
		if sharedVolume = cmp.Or(sharedVolume, volume); sharedVolume != volume {
			key = "spin-" + service
			yamledit.Set(lists, key, yamledit.Clone(yamledit.Get(lists, spinnaker.SharedHalyardKey)))
		}
	}
	plugin := spinnaker.HalyardContainer(template, section, "clouddriver", spinnaker.PluginContainerName)
	yamledit.Set(yamledit.FindItem(yamledit.Get(plugin, "volumeMounts"), spinnaker.PluginContainerName), "name",
		yamledit.Scalar(volume))
	keepFields(plugin, yamledit.Get(lists, key), "resources", "securityContext", "imagePullPolicy", "env")
	yamledit.PutItem(lists, key, plugin)
	return sharedVolume
}

// keepFields copies fields to a generated container from the container that it replaces in a list.
func keepFields(generated, list *yaml.Node, fields ...string) {
	for _, field := range fields {
		if value := yamledit.Get(yamledit.FindItem(list, yamledit.ItemName(generated)), field); value != nil {
			yamledit.Set(generated, field, value)
		}
	}
}

// mergeSidecar adds the bridge to a service, or removes it if the bridges are standalone.
func (r halyardRenderer) mergeSidecar(template *yaml.Node, service string) error {
	const section = "sidecars"
	if r.Standalone {
		for _, key := range []string{"spin-" + service, spinnaker.SharedHalyardKey} {
			yamledit.RemoveItems(yamledit.Get(r.halyardEnvironment, section), key, spinnaker.BridgeContainerName)
		}
		return nil
	}
	bridge := spinnaker.HalyardContainer(template, section, "clouddriver", spinnaker.BridgeContainerName)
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
	lists, key := yamledit.EnsureMapping(r.halyardEnvironment, section), r.entryKey(section, service)
	keepFields(bridge, yamledit.Get(lists, key), "args", "command", "securityContext")
	yamledit.PutItem(lists, key, bridge)
	return r.addSidecarExtras(bridge)
}

// CheckDuplicateKeys rejects a file of the base that has a duplicate key.
func CheckDuplicateKeys(name string, document *yaml.Node) error {
	if err := yamledit.CheckDuplicateKeys(name, document); err != nil {
		return report.InvalidOptionf("--base: %v", err)
	}
	return nil
}

package install

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fairlead/fairlead/halyard"
	"github.com/fairlead/fairlead/operator"
)

// halyardFragmentFile is the output file with the settings that the user must merge into ~/.hal/config by hand. It is
// written only if --base is not set.
const halyardFragmentFile = halyardDir + "/deployment-environment.yml"

type halyardRenderer struct{ *renderer }

// render generates the files for a Halyard installation. These are a kustomization with the resources that
// Halyard does not create, and a directory with the layout of ~/.hal. If --base is set, that directory contains the
// user's files with Fairlead's settings merged in.
func (r halyardRenderer) render(files fileSet) error {
	source := fileSet{}
	if err := r.addEmbeddedFiles(source, "", halyard.Files, "."); err != nil {
		return err
	}
	profile, config := source["clouddriver-local.yml"], source["config.yml"]
	if err := r.addHalyardResources(files, profile.root()); err != nil {
		return err
	}
	setKey(ensureMapping(profile.root(), "spinnaker", "extensibility"), "plugins-root-path",
		scalarNode(r.clouddriver.pluginsDirectory))
	r.keepLargerHeaderLimits(source["spinnaker-local.yml"].root())

	hal := cmp.Or(r.base.halyard, &halyardConfig{deploymentName: "default"})
	directory := halyardDir + "/" + hal.deploymentName
	for _, name := range []string{"clouddriver-local.yml", "spinnaker-local.yml"} {
		merged, err := mergeProfile(hal.profiles[name], source[name])
		if err != nil {
			return err
		}
		files[directory+"/profiles/"+name] = merged
	}

	target := &outputFile{documents: []*yaml.Node{newDocument()}}
	deployment := target.root()
	files[halyardFragmentFile] = target
	if r.base.halyard != nil {
		if err := checkDuplicateKeys("config", hal.document); err != nil {
			return err
		}
		target.documents[0], target.isSensitive, target.compactLists = cloneNode(hal.document), true, true
		deployment = findItem(nodeAt(target.root(), "deploymentConfigurations"), hal.deploymentName)
		delete(files, halyardFragmentFile)
		files[halyardDir+"/config"] = target
	}
	settings := source["service-settings-clouddriver.yml"]
	if r.standalone {
		settings = source["service-settings-clouddriver-bridges.yml"]
	}
	for _, service := range r.clouddriver.services {
		merged, pluginVolume, err := r.renderServiceSettings(service, hal.serviceSettings[service], settings)
		if err != nil {
			return err
		}
		if pluginVolume == pluginContainerName && service == r.clouddriver.services[0] {
			r.warnAboutHiddenPlugins()
		}
		files[directory+"/service-settings/"+service+".yml"] = merged
		r.mergeEnvironment(ensureMapping(deployment, "deploymentEnvironment"),
			cloneNode(nodeAt(config.root(), "deploymentEnvironment")), service, pluginVolume)
	}
	return nil
}

func (r halyardRenderer) addHalyardResources(files fileSet, profile *yaml.Node) error {
	component := newKustomization("The resources that the bridge needs in addition to those that Halyard creates.")
	files[componentDir+"/"+kustomizationFile] = component
	config := "files/" + bridgeConfigFile
	if err := r.addEmbeddedFiles(files, componentDir+"/"+config, operator.Files, "kustomize/"+config); err != nil {
		return err
	}
	generator := mappingNode("name", bridgeConfigMap)
	r.setNamespace(generator)
	setKey(generator, "files", listNode(config))
	setKey(ensureMapping(generator, "options"), "disableNameSuffixHash", &yaml.Node{Kind: yaml.ScalarNode, Value: "true"})
	putItem(component.root(), "configMapGenerator", generator)
	if r.standalone {
		_, err := r.addStandaloneBridges(files, profile)
		return err
	}
	if err := r.addEmbeddedFiles(files, componentDir+"/service.yml", operator.Files, "service.yml"); err != nil {
		return err
	}
	service := files[componentDir+"/service.yml"]
	r.customizeResources(service)
	setKey(nodeAt(service.root(), "spec", "selector"), "cluster", scalarNode("spin-"+r.clouddriver.services[0]))
	setKey(nodeAt(service.root(), "metadata", "labels"), "cluster", scalarNode("spin-"+r.clouddriver.services[0]))
	putItem(component.root(), "resources", scalarNode("service.yml"))
	return cmp.Or(r.checkHalyardSecrets(), r.checkHalyardVariables())
}

// checkHalyardVariables rejects environment variable values that contain a double quote or a backslash, because Halyard
// quotes the values without escaping them.
func (r halyardRenderer) checkHalyardVariables() error {
	for _, v := range r.bridgeVariables() {
		if strings.ContainsAny(v.value, `"\`) {
			return invalidOptionf("the value of %s contains a double quote or a backslash, which Halyard cannot pass to a "+
				"sidecar; percent-encode the character as %%22 or %%5C", v.name)
		}
	}
	return nil
}

// checkHalyardSecrets rejects database Secrets that Halyard cannot mount in a sidecar. Halyard uses the Secret's name
// as the volume name. The name must therefore be a valid volume name that the pod does not use yet.
func (r halyardRenderer) checkHalyardSecrets() error {
	for secret := range r.databaseSecrets() {
		mounted := r.base.halyard != nil &&
			findItem(nodeAt(rootNode(r.base.halyard.serviceSettings[r.clouddriver.services[0]]), "kubernetes",
				"volumes"),
				secret) != nil
		if r.spinnaker != nil {
			for _, mount := range mainContainer(r.spinnaker.primaryClouddriver()).VolumeMounts {
				mounted = mounted || mount.Name == secret
			}
		}
		if mounted || len(validation.IsDNS1123Label(secret)) > 0 {
			return invalidOptionf("cannot mount Secret %s in the bridge, because Halyard would give its volume an invalid or "+
				"duplicate name; use --database-password-file and --database-ca-file, or another Secret", secret)
		}
	}
	return nil
}

// mergeProfile merges the generated settings into a copy of the user's profile. It uses the last YAML document that has
// no activation condition, so that the settings always apply.
func mergeProfile(userConfig profileFile, generated *outputFile) (*outputFile, error) {
	documents, err := parseUserYAML(userConfig.origin, userConfig.content)
	if err != nil {
		return nil, invalidOptionf("--base: %v", err)
	}
	if len(documents) == 0 {
		return generated, nil
	}
	target := -1
	for i, document := range documents {
		if err := checkDuplicateKeys(userConfig.origin, document); err != nil {
			return nil, err
		}
		documents[i] = cloneNode(document)
		values := map[string]springProperty{}
		if flattenProperties(values, "", rootNode(documents[i]), ""); activationExpression(values) == "" {
			target = i
		}
	}
	if target < 0 {
		documents, target = slices.Insert(documents, 0, newDocument()), 0
	}
	removeOverriddenSettings(rootNode(documents[target]), "", generated.root())
	mergeMappings(rootNode(documents[target]), generated.root())
	return &outputFile{documents: documents, isSensitive: true}, nil
}

// removeOverriddenSettings removes the settings from n that generated also defines. It matches every spelling that
// Spring accepts, such as the dotted key "kubernetes.enabled". Otherwise the merged profile could define a setting
// twice.
func removeOverriddenSettings(n *yaml.Node, prefix string, generated *yaml.Node) {
	values := map[string]springProperty{}
	flattenProperties(values, "", generated, "")
	for key, value := range mappingEntries(n) {
		if value.Kind == yaml.MappingNode {
			if removeOverriddenSettings(value, prefix+normalizeKey(key), generated); len(value.Content) == 0 {
				value.Style = yaml.FlowStyle
			}
		} else if _, ok := values[prefix+normalizeKey(key)]; ok {
			removeKeys(n, key)
		}
	}
}

// renderServiceSettings returns the service-settings file for one service, merged with the user's file. It also returns
// the name of the volume that is mounted at the plugin directory.
func (r halyardRenderer) renderServiceSettings(service string, userConfig *yaml.Node, template *outputFile) (*outputFile, string,
	error) {
	generated := &outputFile{documents: []*yaml.Node{cloneNode(template.documents[0])}}
	kubernetes := nodeAt(generated.root(), "kubernetes")
	setKey(findItem(nodeAt(kubernetes, "volumes"), pluginContainerName), "mountPath", scalarNode(r.clouddriver.pluginsDirectory))
	if r.bridge.pullSecret != "" {
		putItem(kubernetes, "imagePullSecrets", scalarNode(r.bridge.pullSecret))
	}
	r.setUserAndGroupIDs(kubernetes)

	// Only one volume can be mounted at the plugin directory. If the user already mounts one for other plugins,
	// Fairlead's init container writes to that volume.
	volume := pluginContainerName
	if r.spinnaker != nil && userConfig == nil {
		volume = cmp.Or(volumeMountedAt(r.spinnaker.primaryClouddriver(), r.clouddriver.pluginsDirectory), volume)
	}
	for _, v := range listItems(nodeAt(rootNode(userConfig), "kubernetes", "volumes")) {
		if path.Clean(scalarAt(v, "mountPath")) != r.clouddriver.pluginsDirectory {
			continue
		}
		volume = itemName(v)
		if kind := cmp.Or(scalarAt(v, "type"), "secret"); kind == "secret" || kind == "configMap" {
			return nil, "", invalidOptionf("--base: volume %s of %s is a read-only %s at the plugin directory %s; use an "+
				"emptyDir that an init container fills", volume, service, kind, r.clouddriver.pluginsDirectory)
		}
	}
	if volume != pluginContainerName {
		removeItems(kubernetes, "volumes", pluginContainerName)
	}
	if userConfig == nil {
		return generated, volume, nil
	}
	if err := checkDuplicateKeys("service-settings/"+service+".yml", userConfig); err != nil {
		return nil, "", err
	}
	merged := &outputFile{documents: []*yaml.Node{cloneNode(userConfig)}, isSensitive: true}
	for field := range mappingEntries(nodeAt(merged.root(), "kubernetes", "securityContext")) {
		removeKeys(nodeAt(kubernetes, "securityContext"), field)
	}
	if security := nodeAt(merged.root(), "kubernetes", "securityContext"); r.security.openShift &&
		(nodeAt(security, "runAsUser") != nil || nodeAt(security, "fsGroup") != nil) {
		r.warn("Your service settings for %s set a user or group ID, which OpenShift's restricted-v2 constraint rejects.",
			service)
	}
	mergeMappings(merged.root(), generated.root())
	return merged, volume, nil
}

// mergeEnvironment adds the init container, the sidecar and the affinity for one service to a deploymentEnvironment.
func (r halyardRenderer) mergeEnvironment(environment, template *yaml.Node, service, pluginVolume string) {
	first := func(section string) *yaml.Node { return nodeAt(template, section).Content[1] }
	// key returns the name of the entry to edit in a section, such as "sidecars". Halyard uses the shared "clouddriver"
	// entry only if the service has no entry of its own. If only the shared entry exists, key selects that entry,
	// because a new entry for the service would hide the user's containers.
	key := func(section string) string {
		isSet := func(key string) bool {
			n := nodeAt(environment, section, key)
			return n != nil && len(n.Content) > 0
		}
		if !isSet("spin-"+service) && isSet("clouddriver") {
			return "clouddriver"
		}
		return "spin-" + service
	}

	if len(r.clouddriver.services) > 1 && pluginVolume != pluginContainerName && key("initContainers") == "clouddriver" {
		// Give this service its own copy of the shared init containers, because the other services may not have the
		// plugin volume.
		lists := nodeAt(environment, "initContainers")
		setKey(lists, "spin-"+service, cloneNode(nodeAt(lists, "clouddriver")))
	}
	plugin := findItem(first("initContainers"), pluginContainerName)
	setKey(findItem(nodeAt(plugin, "volumeMounts"), pluginContainerName), "name", scalarNode(pluginVolume))
	r.setUserAndGroupIDs(plugin)
	putItem(ensureMapping(environment, "initContainers"), key("initContainers"), plugin)
	if r.standalone {
		removeItems(nodeAt(environment, "sidecars"), key("sidecars"), bridgeContainerName)
		return
	}

	bridge := findItem(first("sidecars"), bridgeContainerName)
	for _, v := range r.bridgeVariables() {
		if v.value == "" {
			removeKeys(nodeAt(bridge, "env"), v.name)
		} else {
			setKey(nodeAt(bridge, "env"), v.name, quotedScalar(v.value))
		}
	}
	if r.agentAccess.coexistsWithArmory {
		setKey(bridge, "port", numberNode(armoryCoexistencePort))
	}
	mounts := nodeAt(bridge, "secretVolumeMounts")
	for _, secret := range slices.Sorted(maps.Keys(r.databaseSecrets())) {
		if secret != keySecretName {
			mounts.Content = append(mounts.Content, mappingNode("secretName", secret, "mountPath",
				secretMountPath(secret)))
		}
	}
	putItem(ensureMapping(environment, "sidecars"), key("sidecars"), bridge)

	// Add the default affinity, which spreads the pods that agents connect to. Keep the user's affinity if there is
	// one.
	if own := nodeAt(environment, "affinity", key("affinity")); service == r.clouddriver.services[0] &&
		(own == nil || len(own.Content) == 0) {
		setKey(ensureMapping(environment, "affinity"), key("affinity"), first("affinity"))
	}
}

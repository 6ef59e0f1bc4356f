package install

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/operator"
)

type operatorRenderer struct{ *renderer }

// render generates the kustomize component that adds Fairlead to a SpinnakerService. The component needs no
// edits for the namespace, which it copies from the SpinnakerService. It also works whether or not Clouddriver is split
// into several services.
func (r operatorRenderer) render(files fileSet) error {
	if err := r.addEmbeddedFiles(files, componentDir, operator.Files, "spinnakerservice"); err != nil {
		return err
	}
	component := files[componentDir+"/"+kustomizationFile].root()
	profiles := nodeAt(files[componentDir+"/profile.yml"].root(), "spec", "spinnakerConfig", "profiles")
	r.keepLargerHeaderLimits(nodeAt(profiles, "spinnaker"))
	editPatch := r.customizePodSpec
	if r.standalone {
		plugin, err := r.addStandaloneBridges(files, nodeAt(profiles, "clouddriver"))
		if err != nil {
			return err
		}
		delete(files, componentDir+"/service.yml")
		removeItems(component, "resources", "service.yml")
		editPatch = func(pod *yaml.Node) {
			removeSidecar(pod, plugin)
			r.customizePodSpec(pod)
		}
	} else {
		r.editAgentService(files[componentDir+"/service.yml"].root())
	}
	if r.clouddriver.customPluginsPath != "" || !r.isOffline {
		// Set the plugin directory explicitly, because Halyard does not set one for some Spinnaker versions.
		setKey(ensureMapping(profiles, "clouddriver", "spinnaker", "extensibility"), "plugins-root-path",
			scalarNode(r.clouddriver.pluginsDirectory))
	}

	var err error
	edit := func(patch *yaml.Node) {
		editPatch(podSpec(patch))
		r.remountPluginJar(podSpec(patch))
	}
	for _, name := range files.names() {
		if len(files[name].documents) == 0 {
			continue
		}
		switch object := files[name].root(); {
		case nodeAt(object, "kind") == nil && podSpec(object) != nil:
			edit(object)
		case scalarAt(object, "kind") == configMapKind:
			for _, patch := range mappingEntries(nodeAt(object, "data")) {
				err = cmp.Or(err, editYAMLString(patch, edit))
			}
		}
	}
	return err
}

// remountPluginJar changes the mount path of the plugin jar to the user's plugin directory, unless the jar is already
// mounted there.
func (r operatorRenderer) remountPluginJar(pod *yaml.Node) {
	if r.clouddriver.customPluginsPath == "" {
		return
	}
	for _, container := range listItems(nodeAt(pod, "containers")) {
		mounts := listItems(nodeAt(container, "volumeMounts"))
		i := slices.IndexFunc(mounts, func(mount *yaml.Node) bool { return scalarAt(mount, "subPath") == pluginJar })
		if i >= 0 && !slices.ContainsFunc(mounts, func(mount *yaml.Node) bool {
			return scalarAt(mount, "mountPath") == path.Join(r.clouddriver.customPluginsPath, pluginJar)
		}) {
			mounts[i] = jarMount(r.clouddriver.customPluginsPath)
		}
	}
}

// addStandaloneBridges adds the bridges' Deployment to the kustomize component, and configures a Clouddriver profile to
// connect to those bridges. It returns the patch for Clouddriver's pod, which adds the volume with the plugin's
// certificate.
func (r *renderer) addStandaloneBridges(files fileSet, profile *yaml.Node) (*yaml.Node, error) {
	source := fileSet{}
	if err := r.addEmbeddedFiles(source, "", operator.Files, "kustomize-bridges"); err != nil {
		return nil, err
	}
	files[componentDir+"/bridges.yml"] = source["bridges.yml"]
	r.customizeResources(source["bridges.yml"])
	putItem(files[componentDir+"/"+kustomizationFile].root(), "resources", scalarNode("bridges.yml"))

	plugin := []string{"spinnaker", "extensibility", "plugins", "Fairlead.Bridge"}
	setKey(nodeAt(profile, plugin...), "config", nodeAt(nodeAt(source["files/clouddriver.yml"].root(), plugin...),
		"config"))
	return podSpec(source["deployment.yml"].root()), nil
}

// removeSidecar adapts a patch for Clouddriver's pod to standalone bridges. It removes the bridge container and its
// volumes, and mounts the plugin's certificate.
func removeSidecar(pod, standalone *yaml.Node) {
	const certificate = "fairlead-certificate"
	removeItems(pod, "containers", bridgeContainerName)
	removeKeys(pod, "topologySpreadConstraints")
	if nodeAt(pod, "volumes") != nil {
		removeItems(pod, "volumes", keySecretName, "fairlead-config")
		putItem(pod, "volumes", cloneNode(findItem(nodeAt(standalone, "volumes"), certificate)))
	}
	mount := findItem(nodeAt(findItem(nodeAt(standalone, "containers"), "clouddriver"), "volumeMounts"), certificate)
	for _, container := range listItems(nodeAt(pod, "containers")) {
		if strings.HasPrefix(itemName(container), "clouddriver") {
			putItem(container, "volumeMounts", cloneNode(mount))
		}
	}
}

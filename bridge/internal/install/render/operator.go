package render

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/operator"
)

type operatorRenderer struct{ *renderer }

// render generates the kustomize component that adds Fairlead to a SpinnakerService. The component needs no
// edits for the namespace, which it copies from the SpinnakerService. It also works whether or not Clouddriver is split
// into several services.
func (r operatorRenderer) render(files FileSet) error {
	if err := r.addEmbeddedFiles(files, componentDir, operator.Files, "spinnakerservice"); err != nil {
		return err
	}
	component := files[componentDir+"/"+KustomizationFile].root()
	profiles := yamledit.Get(files[componentDir+"/profile.yml"].root(), "spec", "spinnakerConfig", "profiles")
	r.keepLargerHeaderLimits(yamledit.Get(profiles, "spinnaker"))
	editPatch := func(*yaml.Node) {}
	if r.Standalone {
		plugin, err := r.addStandaloneBridges(files, yamledit.Get(profiles, "clouddriver"))
		if err != nil {
			return err
		}
		delete(files, componentDir+"/service.yml")
		yamledit.RemoveItems(component, "resources", "service.yml")
		editPatch = func(pod *yaml.Node) { removeSidecar(pod, plugin) }
	} else {
		r.editAgentService(files[componentDir+"/service.yml"].root())
	}
	if r.Clouddriver.SetsPluginsPath {
		// Set the plugin directory explicitly, because Halyard does not set one for some Spinnaker versions.
		yamledit.Set(yamledit.EnsureMapping(profiles, "clouddriver", "spinnaker", "extensibility"), "plugins-root-path",
			yamledit.Scalar(r.Clouddriver.PluginsDirectory))
	}

	var err error
	edit := func(patch *yaml.Node) {
		editPatch(podSpec(patch))
		r.customizeClouddriverPod(podSpec(patch), r.Clouddriver.Services...)
		r.remountPluginJar(podSpec(patch))
	}
	for _, name := range files.Names() {
		if len(files[name].documents) == 0 {
			continue
		}
		switch object := files[name].root(); {
		case yamledit.Get(object, "kind") == nil && podSpec(object) != nil:
			edit(object)
		case yamledit.GetString(object, "kind") == spinnaker.ConfigMapKind:
			for service, patch := range yamledit.Entries(yamledit.Get(object, "data")) {
				err = cmp.Or(err, yamledit.EditString(patch, func(patch *yaml.Node) {
					edit(patch)
					r.annotatePods(service, patch)
				}))
			}
		}
	}
	return err
}

// remountPluginJar changes the mount path of the plugin jar to the user's plugin directory, unless the jar is already
// mounted there.
func (r operatorRenderer) remountPluginJar(pod *yaml.Node) {
	if r.Clouddriver.CustomPluginsPath == "" {
		return
	}
	for _, container := range yamledit.Items(yamledit.Get(pod, "containers")) {
		mounts := yamledit.Items(yamledit.Get(container, "volumeMounts"))
		i := slices.IndexFunc(mounts, func(mount *yaml.Node) bool {
			return yamledit.GetString(mount,
				"subPath") == PluginJar
		})
		if i >= 0 && !slices.ContainsFunc(mounts, func(mount *yaml.Node) bool {
			return yamledit.GetString(mount, "mountPath") == path.Join(r.Clouddriver.CustomPluginsPath, PluginJar)
		}) {
			mounts[i] = jarMount(r.Clouddriver.CustomPluginsPath)
		}
	}
}

// removeSidecar adapts a patch for Clouddriver's pod to standalone bridges. It removes the bridge container and its
// volumes, and mounts the plugin's certificate.
func removeSidecar(pod, standalone *yaml.Node) {
	const certificate = "fairlead-certificate"
	yamledit.RemoveItems(pod, "containers", spinnaker.BridgeContainerName)
	yamledit.RemoveKeys(pod, "topologySpreadConstraints")
	if yamledit.Get(pod, "volumes") != nil {
		yamledit.RemoveItems(pod, "volumes", detect.KeySecretName, "fairlead-config")
		yamledit.PutItem(pod, "volumes", yamledit.Clone(yamledit.FindItem(yamledit.Get(standalone, "volumes"),
			certificate)))
	}
	mount := yamledit.FindItem(yamledit.Get(yamledit.FindItem(yamledit.Get(standalone, "containers"), "clouddriver"),
		"volumeMounts"), certificate)
	for _, container := range yamledit.Items(yamledit.Get(pod, "containers")) {
		if strings.HasPrefix(yamledit.ItemName(container), "clouddriver") {
			yamledit.PutItem(container, "volumeMounts", yamledit.Clone(mount))
		}
	}
}

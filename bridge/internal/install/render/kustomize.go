package render

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/extras"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/operator"
)

const PluginJar = "fairlead-clouddriver-plugin.jar"

type kustomizeRenderer struct{ *renderer }

// render generates the kustomize component that adds Fairlead to spinnaker-kustomize.
func (r kustomizeRenderer) render(files FileSet) error {
	source, resources := "kustomize", "service.yml"
	if r.Standalone {
		source, resources = "kustomize-bridges", "bridges.yml"
	}
	if err := r.addEmbeddedFiles(files, componentDir, operator.Files, source); err != nil {
		return err
	}
	r.customizeResources(files[componentDir+"/"+resources])
	if labels := r.podLabels(0); !r.Standalone {
		yamledit.Set(yamledit.Get(files[componentDir+"/"+resources].root(), "spec"), "selector", labels)
	}
	if r.Clouddriver.CustomPluginsPath != "" {
		profile := files[componentDir+"/files/clouddriver.yml"].root()
		yamledit.Set(yamledit.Get(profile, "spinnaker", "extensibility"), "plugins-root-path",
			yamledit.Scalar(r.Clouddriver.CustomPluginsPath))
	} else {
		r.warnAboutHiddenPlugins()
	}

	component := files[componentDir+"/"+KustomizationFile].root()
	for _, generator := range yamledit.Items(yamledit.Get(component, "configMapGenerator")) {
		r.setNamespace(generator)
	}
	var patches []*yaml.Node
	for _, patch := range yamledit.Items(yamledit.Get(component, "patches")) {
		if yamledit.Get(patch, "path") != nil {
			patches = append(patches, r.clouddriverPatches(files, patch)...)
			continue
		}
		adapted, err := r.profilePatches(patch)
		if err != nil {
			return err
		}
		patches = append(patches, adapted...)
	}
	yamledit.Get(component, "patches").Content = patches
	return nil
}

// podLabels returns labels that select the pods of one Clouddriver service.
func (r kustomizeRenderer) podLabels(service int) *yaml.Node {
	if r.Spinnaker == nil || r.Spinnaker.Clouddrivers[service].Spec.Selector == nil ||
		len(r.Spinnaker.Clouddrivers[service].Spec.Selector.MatchLabels) == 0 {
		return yamledit.WithFlowStyle(yamledit.Mapping(spinnaker.NameLabel, r.Clouddriver.Services[service]))
	}
	labels, selector := r.Spinnaker.Clouddrivers[service].Spec.Selector.MatchLabels, yamledit.Mapping()
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		yamledit.Set(selector, key, yamledit.Quoted(labels[key]))
	}
	return selector
}

func deploymentTarget(names ...string) *yaml.Node {
	for i, name := range names {
		names[i] = regexp.QuoteMeta(name)
	}
	return yamledit.WithFlowStyle(yamledit.Mapping("group", "apps", "version", "v1", "kind", "Deployment", "name",
		strings.Join(names, "|")))
}

// clouddriverPatches replaces the component's patch file with one file for each Clouddriver service.
func (r kustomizeRenderer) clouddriverPatches(files FileSet, entry *yaml.Node) (patches []*yaml.Node) {
	template := files[componentDir+"/"+yamledit.GetString(entry, "path")]
	delete(files, componentDir+"/"+yamledit.GetString(entry, "path"))
	for i, service := range r.Clouddriver.Services {
		deployment, containerName := service, service
		if r.Spinnaker != nil {
			d := r.Spinnaker.Clouddrivers[i]
			deployment, containerName = d.Name, spinnaker.MainContainer(d).Name
		}
		patch := &File{documents: []*yaml.Node{yamledit.Clone(template.documents[0])}}
		yamledit.Set(yamledit.Get(patch.root(), "metadata"), "name", yamledit.Scalar(deployment))
		pod := podSpec(patch.root())
		container := yamledit.FindItem(yamledit.Get(pod, "containers"), "clouddriver")
		yamledit.Set(container, "name", yamledit.Scalar(containerName))
		if r.Clouddriver.CustomPluginsPath != "" {
			yamledit.PutItem(container, "volumeMounts", jarMount(r.Clouddriver.CustomPluginsPath))
		}
		for _, constraint := range yamledit.Items(yamledit.Get(pod, "topologySpreadConstraints")) {
			yamledit.Set(yamledit.Get(constraint, "labelSelector"), "matchLabels", r.podLabels(i))
		}
		yamledit.Set(yamledit.EnsureMapping(pod, "securityContext"), "fsGroup",
			yamledit.Number(detect.DefaultClouddriverUID))
		r.customizeClouddriverPod(pod, service)
		r.annotatePods(service, patch.root())

		name := service + ".yml"
		files[componentDir+"/"+name] = patch
		item := yamledit.Mapping("path", name)
		yamledit.Set(item, "target", deploymentTarget(deployment))
		if i == 0 {
			item.HeadComment = "These patches must come last, because they change the index of the configuration volume."
		}
		patches = append(patches, item)
	}
	return patches
}

// jarMount returns a volume mount for the plugin jar alone. Mounting the whole directory would hide other plugins.
func jarMount(directory string) *yaml.Node {
	return yamledit.WithFlowStyle(yamledit.Mapping("name", spinnaker.PluginContainerName, "subPath", PluginJar,
		"mountPath",
		path.Join(directory, PluginJar)))
}

// profilePatches returns the JSON patches that add Fairlead's profile to the configuration volume of each Deployment.
// The template assumes that this volume has index 0, but the user's patches may have moved it. profilePatches therefore
// returns one patch for each index that occurs.
func (r kustomizeRenderer) profilePatches(template *yaml.Node) ([]*yaml.Node, error) {
	services := strings.Split(yamledit.GetString(template, "target", "name"), "|")
	byIndex := map[int][]string{}
	if r.Spinnaker == nil {
		byIndex[0] = slices.Concat(r.Clouddriver.Services,
			slices.DeleteFunc(services, func(s string) bool { return s == "clouddriver" }))
	} else {
		for i := range r.Spinnaker.Deployments {
			d := &r.Spinnaker.Deployments[i]
			isClouddriver := spinnaker.ClouddriverSortOrder(d) >= 0
			if !isClouddriver && !slices.Contains(services, spinnaker.ServiceName(d)) {
				continue
			}
			switch index := r.configVolumeIndex(d); {
			case index >= 0:
				byIndex[index] = append(byIndex[index], d.Name)
			case isClouddriver:
				return nil, fmt.Errorf("cannot add the plugin's settings to Deployment %s: the volume at %s is not a "+
					"projected volume; make it one, as in spinnaker-kustomize", d.Name, spinnaker.ConfigDirectory)
			default:
				r.Warn("Cannot raise the HTTP header limit of Deployment %s, which has no projected volume at %s. Set "+
					"server.max-http-request-header-size to 256KB in its profile.", d.Name, spinnaker.ConfigDirectory)
			}
		}
	}
	return configVolumePatches(template, byIndex)
}

// configVolumePatches returns a copy of a JSON patch for each entry of byIndex, which lists Deployments by the index of
// their configuration volume.
func configVolumePatches(template *yaml.Node, byIndex map[int][]string) (patches []*yaml.Node, err error) {
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		patch := yamledit.Clone(template)
		yamledit.Set(patch, "target", deploymentTarget(byIndex[index]...))
		err := yamledit.EditString(yamledit.Get(patch, "patch"), func(operations *yaml.Node) {
			for _, operation := range yamledit.Items(operations) {
				yamledit.Set(operation, "path", yamledit.Scalar(strings.Replace(yamledit.GetString(operation, "path"),
					"/volumes/0/",
					fmt.Sprintf("/volumes/%d/", index), 1)))
			}
		})
		if err != nil {
			return nil, err
		}
		patches = append(patches, patch)
	}
	return patches, nil
}

// configVolumeIndex returns the index of the Deployment's projected configuration volume, not counting Fairlead's own
// volumes. It returns -1 if there is no such volume.
func (r *renderer) configVolumeIndex(d *appsv1.Deployment) int {
	volumes := slices.DeleteFunc(slices.Clone(d.Spec.Template.Spec.Volumes),
		func(v corev1.Volume) bool {
			// Only a deployed pod has the volumes of an earlier install.
			return r.Base.Spinnaker == nil && (extras.IsGeneratedVolume(v.Name) ||
				spinnaker.ClouddriverSortOrder(d) >= 0 && extras.FindVolume(r.Bridge.Extras.Volumes, v.Name) != nil)
		})
	name := spinnaker.VolumeMountedAt(d, spinnaker.ConfigDirectory)
	return slices.IndexFunc(volumes, func(v corev1.Volume) bool { return v.Name == name && v.Projected != nil })
}

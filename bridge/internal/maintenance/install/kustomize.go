package install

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

	"github.com/fairlead/fairlead/operator"
)

const pluginJar = "fairlead-clouddriver-plugin.jar"

type kustomizeRenderer struct{ *renderer }

// render generates the kustomize component that adds Fairlead to spinnaker-kustomize.
func (r kustomizeRenderer) render(files fileSet) error {
	source, resources := "kustomize", "service.yml"
	if r.standalone {
		source, resources = "kustomize-bridges", "bridges.yml"
	}
	if err := r.addEmbeddedFiles(files, componentDir, operator.Files, source); err != nil {
		return err
	}
	r.customizeResources(files[componentDir+"/"+resources])
	if labels := r.podLabels(0); !r.standalone {
		setKey(nodeAt(files[componentDir+"/"+resources].root(), "spec"), "selector", labels)
	}
	if r.clouddriver.customPluginsPath != "" {
		profile := files[componentDir+"/files/clouddriver.yml"].root()
		setKey(nodeAt(profile, "spinnaker", "extensibility"), "plugins-root-path", scalarNode(r.clouddriver.customPluginsPath))
	} else {
		r.warnAboutHiddenPlugins()
	}

	component := files[componentDir+"/"+kustomizationFile].root()
	for _, generator := range listItems(nodeAt(component, "configMapGenerator")) {
		r.setNamespace(generator)
	}
	var patches []*yaml.Node
	for _, patch := range listItems(nodeAt(component, "patches")) {
		if nodeAt(patch, "path") != nil {
			patches = append(patches, r.clouddriverPatches(files, patch)...)
			continue
		}
		adapted, err := r.profilePatches(patch)
		if err != nil {
			return err
		}
		patches = append(patches, adapted...)
	}
	nodeAt(component, "patches").Content = patches
	return nil
}

// checkSpringConfigImport verifies that Clouddriver loads profiles from the subdirectories of its configuration
// directory, because Fairlead's profiles are mounted in a subdirectory.
func (s *sources) checkSpringConfigImport() error {
	const location = configDirectory + "/*/"
	if s.clouddriverConfig == nil || s.installMethod != Kustomize {
		return nil
	}
	for _, key := range []string{"import", "additional-location", "location"} {
		for _, values := range []map[string]springProperty{s.clouddriverConfig.fileProperties,
			s.clouddriverConfig.overrides} {
			if strings.Contains(values[normalizeKey("spring.config."+key)].text, location) {
				return nil
			}
		}
	}
	return fmt.Errorf("the Clouddriver in %s would not load the plugin's settings from a subdirectory; add "+
		`"spring.config.import: optional:file:%s" to spinnaker.yml, as spinnaker-kustomize does`, s.configSource, location)
}

// podLabels returns labels that select the pods of one Clouddriver service.
func (r kustomizeRenderer) podLabels(service int) *yaml.Node {
	if r.spinnaker == nil || r.spinnaker.clouddrivers[service].Spec.Selector == nil ||
		len(r.spinnaker.clouddrivers[service].Spec.Selector.MatchLabels) == 0 {
		return withFlowStyle(mappingNode(nameLabel, r.clouddriver.services[service]))
	}
	labels, selector := r.spinnaker.clouddrivers[service].Spec.Selector.MatchLabels, mappingNode()
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		setKey(selector, key, quotedScalar(labels[key]))
	}
	return selector
}

func deploymentTarget(names ...string) *yaml.Node {
	for i, name := range names {
		names[i] = regexp.QuoteMeta(name)
	}
	return withFlowStyle(mappingNode("group", "apps", "version", "v1", "kind", "Deployment", "name",
		strings.Join(names, "|")))
}

// clouddriverPatches replaces the component's patch file with one file for each Clouddriver service.
func (r kustomizeRenderer) clouddriverPatches(files fileSet, entry *yaml.Node) (patches []*yaml.Node) {
	template := files[componentDir+"/"+scalarAt(entry, "path")]
	delete(files, componentDir+"/"+scalarAt(entry, "path"))
	for i, service := range r.clouddriver.services {
		deployment, containerName := service, service
		if r.spinnaker != nil {
			d := r.spinnaker.clouddrivers[i]
			deployment, containerName = d.Name, mainContainer(d).Name
		}
		patch := &outputFile{documents: []*yaml.Node{cloneNode(template.documents[0])}}
		setKey(nodeAt(patch.root(), "metadata"), "name", scalarNode(deployment))
		pod := podSpec(patch.root())
		container := findItem(nodeAt(pod, "containers"), "clouddriver")
		setKey(container, "name", scalarNode(containerName))
		if r.clouddriver.customPluginsPath != "" {
			putItem(container, "volumeMounts", jarMount(r.clouddriver.customPluginsPath))
		}
		for _, constraint := range listItems(nodeAt(pod, "topologySpreadConstraints")) {
			setKey(nodeAt(constraint, "labelSelector"), "matchLabels", r.podLabels(i))
		}
		if r.base.spinnaker != nil &&
			len(r.spinnaker.clouddrivers[i].Spec.Template.Spec.TopologySpreadConstraints) > 0 {
			removeKeys(pod, "topologySpreadConstraints") // Keep the user's constraints, which the patch would replace.
		}
		// Set fsGroup, because the containers need group access to read their mounted Secrets.
		setKey(ensureMapping(pod, "securityContext"), "fsGroup", numberNode(defaultClouddriverUID))
		r.customizePodSpec(pod)

		name := service + ".yml"
		files[componentDir+"/"+name] = patch
		item := mappingNode("path", name)
		setKey(item, "target", deploymentTarget(deployment))
		if i == 0 {
			item.HeadComment = "These patches must come last, because they change the index of the configuration volume."
		}
		patches = append(patches, item)
	}
	return patches
}

// jarMount returns a volume mount for the plugin jar alone. Mounting the whole directory would hide other plugins.
func jarMount(directory string) *yaml.Node {
	return withFlowStyle(mappingNode("name", pluginContainerName, "subPath", pluginJar, "mountPath",
		path.Join(directory, pluginJar)))
}

// profilePatches returns the JSON patches that add Fairlead's profile to the configuration volume of each Deployment.
// The template assumes that this volume has index 0, but the user's patches may have moved it. profilePatches therefore
// returns one patch for each index that occurs.
func (r kustomizeRenderer) profilePatches(template *yaml.Node) (patches []*yaml.Node, err error) {
	services := strings.Split(scalarAt(template, "target", "name"), "|")
	byIndex := map[int][]string{}
	if r.spinnaker == nil {
		byIndex[0] = slices.Concat(r.clouddriver.services,
			slices.DeleteFunc(services, func(s string) bool { return s == "clouddriver" }))
	} else {
		for i := range r.spinnaker.deployments {
			d := &r.spinnaker.deployments[i]
			isClouddriver := clouddriverSortOrder(d) >= 0
			if !isClouddriver && !slices.Contains(services, serviceName(d)) {
				continue
			}
			switch index := configVolumeIndex(d); {
			case index >= 0:
				byIndex[index] = append(byIndex[index], d.Name)
			case isClouddriver:
				return nil, fmt.Errorf("cannot add the plugin's settings to Deployment %s: the volume at %s is not a "+
					"projected volume; make it one, as in spinnaker-kustomize", d.Name, configDirectory)
			default:
				r.warn("Cannot raise the HTTP header limit of Deployment %s, which has no projected volume at %s. Set "+
					"server.max-http-request-header-size to 256KB in its profile.", d.Name, configDirectory)
			}
		}
	}
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		patch := cloneNode(template)
		setKey(patch, "target", deploymentTarget(byIndex[index]...))
		err := editYAMLString(nodeAt(patch, "patch"), func(operations *yaml.Node) {
			for _, operation := range listItems(operations) {
				setKey(operation, "path", scalarNode(strings.Replace(scalarAt(operation, "path"), "/volumes/0/",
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
func configVolumeIndex(d *appsv1.Deployment) int {
	volumes := slices.DeleteFunc(slices.Clone(d.Spec.Template.Spec.Volumes),
		func(v corev1.Volume) bool { return strings.HasPrefix(v.Name, "fairlead") })
	name := volumeMountedAt(d, configDirectory)
	return slices.IndexFunc(volumes, func(v corev1.Volume) bool { return v.Name == name && v.Projected != nil })
}

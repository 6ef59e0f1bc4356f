// Package render generates the files for a detect.Plan by editing the manifests that are embedded in packages operator
// and halyard. It performs no I/O, and does not modify the plan.
package render

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/operator"
)

// The names of the generated directories, files and Secrets.
const (
	componentDir      = "fairlead"
	optionalDir       = "optional"
	HalyardDir        = "halyard"
	KustomizationFile = "kustomization.yaml"
	secretsDir        = "secrets"
	UninstallFile     = optionalDir + "/uninstall.yml"
	copiedBaseFile    = "spinnakerservice.yml"
	PluginCertSecret  = "fairlead-plugin-certificate"
)

// renderer generates the files that all methods have in common.
type renderer struct {
	customizer
	*report.Report
	// halyardEnvironment is the deploymentEnvironment in the output for Halyard.
	halyardEnvironment *yaml.Node
}

// Run generates all output files in memory. It adds warnings and the user's next steps to result.
func Run(p detect.Plan, result *report.Report) (FileSet, error) {
	encoded, err := encodeExtras(p)
	if err != nil {
		return nil, err
	}
	r := &renderer{customizer: customizer{p, encoded}, Report: result}
	files := FileSet{}
	render := map[spinnaker.Method]func(FileSet) error{
		spinnaker.Kustomize: kustomizeRenderer{r}.render,
		spinnaker.Operator:  operatorRenderer{r}.render,
		spinnaker.Halyard:   halyardRenderer{r}.render,
	}[r.InstallMethod]
	if err := cmp.Or(render(files), r.renderOptionalManifests(files)); err != nil {
		return nil, err
	}
	if err := cmp.Or(r.addDeckPlugin(files), r.addDestinationRule(files)); err != nil {
		return nil, err
	}
	if r.Bridge.Config != nil {
		files[detect.OutputConfigFile] = &File{RawContent: r.Bridge.Config}
	}
	r.addSecrets(files)
	if err := r.addRootKustomization(files); err != nil {
		return nil, err
	}
	if r.Base.InstallMethod == spinnaker.Halyard {
		if err := (halyardRenderer{r}).recordChanges(files); err != nil {
			return nil, err
		}
	}
	r.addExtrasFile(files)
	if err := r.checkOutput(files); err != nil {
		return nil, err
	}
	r.addNextSteps()

	ignored := "# These files may contain secrets. Keep them out of version control.\n"
	for _, name := range files.Names() {
		if files[name].IsSensitive {
			ignored += "/" + name + "\n"
		}
	}
	files[".gitignore"] = &File{RawContent: []byte(ignored)}
	return files, nil
}

func (r *renderer) renderOptionalManifests(files FileSet) error {
	for _, name := range []string{"uninstall.yml", "networkpolicy.yml", "monitoring"} {
		if err := r.addEmbeddedFiles(files, optionalDir+"/"+name, operator.Files, name); err != nil {
			return err
		}
	}
	for name, f := range files {
		if strings.HasPrefix(name, optionalDir+"/") {
			for _, document := range f.documents {
				yamledit.Set(yamledit.Get(yamledit.Root(document), "metadata"), "namespace",
					yamledit.Scalar(r.Namespace))
			}
		}
	}
	if r.AgentAccess.CoexistsWithArmory {
		sidecarPolicy := files[optionalDir+"/networkpolicy.yml"].root()
		ports := yamledit.Get(yamledit.Items(yamledit.Get(sidecarPolicy, "spec", "ingress"))[0], "ports")
		ports.Content = append(ports.Content, yamledit.Clone(ports.Content[0]))
		yamledit.Set(ports.Content[len(ports.Content)-1], "port", yamledit.Number(detect.ArmoryCoexistencePort))
	}

	pod := podSpec(files[UninstallFile].root())
	container := yamledit.Items(yamledit.Get(pod, "containers"))[0]
	yamledit.RemoveKeys(pod, "volumes")
	yamledit.RemoveKeys(container, "volumeMounts")
	setVariables(container, r.uninstallVariables())
	// Keep the hash suffix in the Secret names, because the uninstall Job is applied without kustomize.
	r.mountDatabaseSecrets(pod, container, func(name string) string { return name })
	r.customizePodSpec(pod)
	return nil
}

func (r *renderer) addSecrets(files FileSet) {
	component := files[componentDir+"/"+KustomizationFile].root()
	generate := func(name string, data map[string][]byte) *yaml.Node {
		generator, paths := yamledit.Mapping("name", name), yamledit.List()
		r.setNamespace(generator)
		for _, key := range slices.Sorted(maps.Keys(data)) {
			path := secretsDir + "/" + name + "/" + key
			files[componentDir+"/"+path] = &File{RawContent: data[key], IsSensitive: true}
			paths.Content = append(paths.Content, yamledit.Scalar(path))
		}
		yamledit.Set(generator, "files", paths)
		yamledit.Set(yamledit.EnsureMapping(generator, "options"), "disableNameSuffixHash",
			&yaml.Node{Kind: yaml.ScalarNode, Value: "true"})
		yamledit.PutItem(component, "secretGenerator", generator)
		return generator
	}
	if r.EncryptionKey.Data != nil {
		generator := generate(detect.KeySecretName, r.EncryptionKey.Data)
		generator.HeadComment = "The encryption key. Do not change the type. Because the type of a Secret is immutable, " +
			"the API server\nrejects this Secret instead of replacing a different key.\n" +
			"To rotate the key, follow docs/guides/security.md#rotate-the-encryption-key. " +
			"Do not edit the key file here."
		yamledit.Set(generator, "type", yamledit.Scalar(r.EncryptionKey.SecretType))
		yamledit.Set(yamledit.EnsureMapping(generator, "options"), "annotations", yamledit.Mapping(
			"argocd.argoproj.io/sync-options", "Prune=false,Delete=false",
			"kustomize.toolkit.fluxcd.io/prune", "disabled"))
	}
	if len(r.Database.GeneratedSecretData) > 0 {
		generate(detect.DatabaseSecretName, r.Database.GeneratedSecretData)
	}
}

func newKustomization(comment string) *File {
	document := yamledit.NewDocument()
	document.Content[0] = yamledit.Mapping("apiVersion", "kustomize.config.k8s.io/v1beta1", "kind", "Kustomization")
	document.Content[0].Content[0].HeadComment = comment
	return &File{documents: []*yaml.Node{document}}
}

// addRootKustomization adds the top-level kustomization, which includes the base and then Fairlead's component. This
// order applies Fairlead's changes last, so that the user's patches cannot undo them.
func (r *renderer) addRootKustomization(files FileSet) error {
	outer := newKustomization("Generated by fairlead install. This kustomization adds Fairlead after your own patches.\n" +
		"Apply it instead of the base, because applying the base alone removes the plugin.")
	switch {
	case r.InstallMethod == spinnaker.Halyard:
		outer = newKustomization("Generated by fairlead install. These are the resources that Halyard does not create.")
		yamledit.Set(outer.root(), "resources", yamledit.List(componentDir))
		files[KustomizationFile] = outer
		return nil
	case r.Base.Path == "":
		return nil
	case r.Base.SpinnakerServiceYAML != nil:
		// Copy the SpinnakerService file, because kustomize does not load files from outside the kustomization's
		// directory.
		files[copiedBaseFile] = &File{RawContent: r.Base.SpinnakerServiceYAML, IsSensitive: true}
		yamledit.Set(outer.root(), "resources", yamledit.List(copiedBaseFile))
		r.Warn("The output has a copy of %s. After you change that file, run this command again.", r.BasePath)
		if r.PreviousBridge != nil {
			r.Warn("If you edited %s in an earlier output, pass that copy as --base instead.", copiedBaseFile)
		}
	default:
		yamledit.Set(outer.root(), "resources", yamledit.List(r.RelativeBasePath))
	}
	yamledit.Set(outer.root(), "components", yamledit.List(componentDir))
	files[KustomizationFile] = outer
	return nil
}

// warnAboutHiddenPlugins adds a warning if Clouddriver has other plugins enabled. It is called when the output mounts
// an empty volume at the plugin directory, which hides any plugins in Clouddriver's image.
func (r *renderer) warnAboutHiddenPlugins() {
	if r.Clouddriver.HasOtherPlugins {
		r.Warn("Clouddriver has other plugins, and will load plugins from a new volume at %s. Plugins that it "+
			"downloads keep working. Plugins in its image must be copied there by an init container.",
			r.Clouddriver.PluginsDirectory)
	}
}

// addStandaloneBridges adds the bridges' Deployment to the kustomize component, and configures a Clouddriver profile to
// connect to those bridges. It returns the patch for Clouddriver's pod, which adds the volume with the plugin's
// certificate.
func (r *renderer) addStandaloneBridges(files FileSet, profile *yaml.Node) (*yaml.Node, error) {
	source := FileSet{}
	if err := r.addEmbeddedFiles(source, "", operator.Files, "kustomize-bridges"); err != nil {
		return nil, err
	}
	files[componentDir+"/bridges.yml"] = source["bridges.yml"]
	r.customizeResources(source["bridges.yml"])
	yamledit.PutItem(files[componentDir+"/"+KustomizationFile].root(), "resources", yamledit.Scalar("bridges.yml"))

	plugin := []string{"spinnaker", "extensibility", "plugins", "Fairlead.Bridge"}
	yamledit.Set(yamledit.Get(profile, plugin...), "config",
		yamledit.Get(yamledit.Get(source["files/clouddriver.yml"].root(), plugin...),
			"config"))
	return podSpec(source["deployment.yml"].root()), nil
}

// checkOutput warns about everything that the bridge or the plugin would lose if the user applied the files.
func (r *renderer) checkOutput(files FileSet) error {
	generated, err := r.generatedBridge(files)
	if err != nil {
		return err
	}
	bridge := spinnaker.FindContainer(generated, spinnaker.BridgeContainerName)
	if err := r.checkBridgeConfig(bridge); err != nil {
		return err
	}
	r.warnAboutUnmountedFiles(bridge)
	r.warnAboutIgnoredVariables()
	r.warnAboutRevertedSettings(files)
	return cmp.Or(r.warnAboutRevertedEdits(generated), r.warnAboutRemovedPodFields())
}

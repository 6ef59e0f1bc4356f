package install

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/kustomize/api/konfig"
	kubernetesyaml "sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/profile"
	"github.com/fairlead/fairlead/internal/textfile"
)

const spinnakerServiceKind = "SpinnakerService"

const baseFlagHint = "specify your kustomization directory, your SpinnakerService file, or Halyard's directory (~/.hal)"

// baseConfig is the user's existing Spinnaker configuration (the "base"), which --base points to. The base is a
// kustomization, a SpinnakerService or a Halyard directory. The zero value means that --base was not set.
type baseConfig struct {
	// path is absolute, and has no symbolic links.
	path          string
	installMethod Method
	namespace     string
	// secretsAndConfigMaps holds the data of the Secrets and ConfigMaps that the base generates.
	secretsAndConfigMaps map[objectRef]map[string][]byte

	// spinnaker holds the base's Deployments. It is set only if installMethod is Kustomize.
	spinnaker *spinnakerInstallation
	// spinnakerServiceYAML is the content of the base if the base is a single SpinnakerService file.
	spinnakerServiceYAML []byte
	// isRewritten is true if spinnakerServiceYAML was edited, so that it is no longer a plain copy of the file.
	isRewritten bool
	// halyard is the Halyard configuration. It is set only if installMethod is Operator or Halyard.
	halyard *halyardConfig
}

func loadBase(basePath string) (baseConfig, error) {
	if basePath == "" {
		return baseConfig{}, nil
	}
	path, err := filepath.Abs(basePath)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return baseConfig{}, invalidOptionf("--base: %s does not exist; %s", basePath, baseFlagHint)
	}
	if err != nil {
		return baseConfig{}, invalidOptionf("--base: %v", err)
	}
	if slices.Contains(konfig.RecognizedKustomizationFileNames(), filepath.Base(path)) {
		path = filepath.Dir(path)
	}
	b := baseConfig{path: path, secretsAndConfigMaps: map[objectRef]map[string][]byte{}}
	var manifests []byte
	switch {
	case isFile(path):
		if b.spinnakerServiceYAML, err = textfile.ReadFile(path); err != nil {
			return baseConfig{}, invalidOptionf("--base: %v", err)
		}
		manifests = b.spinnakerServiceYAML
	case slices.ContainsFunc(konfig.RecognizedKustomizationFileNames(),
		func(name string) bool { return isFile(filepath.Join(path, name)) }):
		if manifests, err = kustomizeBuild(path); err != nil {
			return baseConfig{}, invalidOptionf(`--base: cannot build %s: %v; fix it so that "kubectl kustomize" succeeds`, basePath, err)
		}
	case isFile(filepath.Join(path, "config")):
		b.installMethod = Halyard
		b.halyard, err = readHalyardDirectory(path)
		if err != nil {
			return baseConfig{}, invalidOptionf("--base: %v", err)
		}
		b.namespace = scalarAt(b.halyard.deploymentEnvironment(), "location")
		return b, nil
	default:
		return baseConfig{}, invalidOptionf("--base: %s has no kustomization.yaml and no Halyard config file; %s", basePath, baseFlagHint)
	}
	if err := b.readManifests(basePath, manifests); err != nil {
		return baseConfig{}, invalidOptionf("--base: %v", err)
	}
	return b, nil
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func (b *baseConfig) readManifests(name string, manifests []byte) error {
	documents, err := parseUserYAML(name, manifests)
	if err != nil {
		return err
	}
	var deployments []appsv1.Deployment
	var services []*yaml.Node
	for i, document := range documents {
		documents[i] = rootNode(document)
	}
	objects := profile.Objects(documents)
	for _, object := range objects {
		switch kind := scalarAt(object, "kind"); kind {
		case spinnakerServiceKind:
			services = append(services, object)
		case "Deployment":
			deployments = append(deployments, appsv1.Deployment{})
			err = decodeObject(object, &deployments[len(deployments)-1])
		case secretKind:
			var secret corev1.Secret
			err = decodeObject(object, &secret)
			b.secretsAndConfigMaps[objectRef{kind, secret.Name}] = mergeData(secret.Data, secret.StringData)
		case configMapKind:
			var configMap corev1.ConfigMap
			err = decodeObject(object, &configMap)
			b.secretsAndConfigMaps[objectRef{kind, configMap.Name}] = mergeData(configMap.BinaryData, configMap.Data)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	hasBridge := func(d appsv1.Deployment) bool { return findContainer(&d, bridgeContainerName) != nil }
	switch {
	case b.secretsAndConfigMaps[objectRef{configMapKind, bridgeConfigMap}] != nil ||
		slices.ContainsFunc(deployments, hasBridge):
		return fmt.Errorf("%s already includes Fairlead; remove the Fairlead component from it, because the output "+
			"directory adds its own", name)
	case len(services) > 1:
		return fmt.Errorf("%s contains several SpinnakerServices; specify a base with only one", name)
	case len(services) == 1:
		return b.loadSpinnakerService(name, services[0], objects)
	case b.spinnakerServiceYAML != nil:
		return fmt.Errorf("%s contains no SpinnakerService; %s", name, baseFlagHint)
	}
	if b.spinnaker, err = findSpinnaker(deployments, name); err != nil {
		return err
	}
	if b.spinnaker == nil {
		return fmt.Errorf("%s contains no Clouddriver Deployment and no SpinnakerService; %s", name, baseFlagHint)
	}
	b.installMethod, b.namespace = Kustomize, b.spinnaker.primaryClouddriver().Namespace
	return nil
}

func decodeObject(object *yaml.Node, into any) error {
	content, err := yaml.Marshal(object)
	if err = cmp.Or(err, kubernetesyaml.Unmarshal(content, into)); err != nil {
		// The decoder's message is omitted, because it may quote a Secret.
		return fmt.Errorf(`%s %s is invalid; check it with "kubectl apply --dry-run=server"`, scalarAt(object, "kind"),
			scalarAt(object, "metadata", "name"))
	}
	return nil
}

// secretNameWithoutHash returns the name of a Secret without the content hash that kustomize appends to generated
// Secrets. The generated manifests must use this name, so that kustomize updates the reference when the Secret's
// content changes.
func (b *baseConfig) secretNameWithoutHash(secret string) string {
	const hashLength, hashAlphabet = 10, "2456789bcdfghkmt"
	i := strings.LastIndex(secret, "-")
	if b.installMethod == Kustomize && b.secretsAndConfigMaps[objectRef{secretKind, secret}] != nil && i > 0 &&
		len(secret[i+1:]) == hashLength && strings.Trim(secret[i+1:], hashAlphabet) == "" {
		return secret[:i]
	}
	return secret
}

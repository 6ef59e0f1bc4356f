// Package spinnaker reads an existing Spinnaker: its base, its Deployments, and Clouddriver's Spring configuration. It
// does not depend on the options of the install or on a cluster client.
package spinnaker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/kustomize/api/konfig"

	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/textfile"
)

const SpinnakerServiceKind = "SpinnakerService"

const baseFlagHint = "specify your kustomization directory, your SpinnakerService file, or Halyard's directory (~/.hal)"

// Base is the user's existing Spinnaker configuration (the "base"), which --base points to. The base is a
// kustomization, a SpinnakerService or a Halyard directory. The zero value means that --base was not set.
type Base struct {
	// Path is absolute, and has no symbolic links.
	Path          string
	InstallMethod Method
	Namespace     string
	// SecretsAndConfigMaps holds the data of the Secrets and ConfigMaps that the base generates.
	SecretsAndConfigMaps map[ObjectRef]map[string][]byte
	// ServiceAccounts holds the base's ServiceAccounts by name.
	ServiceAccounts map[string]corev1.ServiceAccount

	// Spinnaker holds the base's Deployments. It is set only if InstallMethod is Kustomize.
	Spinnaker *Installation
	// SpinnakerServiceYAML is the content of the base if the base is a single SpinnakerService file.
	SpinnakerServiceYAML []byte
	// sourceFiles are the local files of a kustomization.
	sourceFiles []string
	// Halyard is the Halyard configuration. It is set only if InstallMethod is Operator or Halyard.
	Halyard *HalyardConfig
}

// LoadBase reads the base at a path. An empty path gives the zero value.
func LoadBase(ctx context.Context, basePath string) (Base, error) {
	if basePath == "" {
		return Base{}, nil
	}
	path, err := filepath.Abs(basePath)
	// A kustomization file can be a symbolic link, and its paths are relative to the link.
	if IsFile(path) && slices.Contains(konfig.RecognizedKustomizationFileNames(), filepath.Base(path)) {
		path = filepath.Dir(path)
	}
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return Base{}, report.InvalidOptionf("--base: %s does not exist; %s", basePath, baseFlagHint)
	}
	if err != nil {
		return Base{}, report.InvalidOptionf("--base: %v", err)
	}
	if slices.Contains(konfig.RecognizedKustomizationFileNames(), filepath.Base(path)) {
		path = filepath.Dir(path)
	}
	b := Base{Path: path, SecretsAndConfigMaps: map[ObjectRef]map[string][]byte{},
		ServiceAccounts: map[string]corev1.ServiceAccount{}}
	var manifests []byte
	switch {
	case IsFile(path):
		if b.SpinnakerServiceYAML, err = textfile.ReadFile(path); err != nil {
			return Base{}, report.InvalidOptionf("--base: %v", err)
		}
		manifests = b.SpinnakerServiceYAML
	case slices.ContainsFunc(konfig.RecognizedKustomizationFileNames(),
		func(name string) bool { return IsFile(filepath.Join(path, name)) }):
		if manifests, b.sourceFiles, err = build(ctx, path); err != nil {
			return Base{}, report.InvalidOptionf("--base: cannot build %s: %v", basePath, err)
		}
	case IsFile(filepath.Join(path, "config")):
		b.InstallMethod = Halyard
		b.Halyard, err = ReadHalyardDirectory(path)
		if err != nil {
			return Base{}, report.InvalidOptionf("--base: %v", err)
		}
		b.Namespace = yamledit.GetString(b.Halyard.DeploymentEnvironment(), "location")
		return b, nil
	default:
		return Base{}, report.InvalidOptionf("--base: %s has no kustomization.yaml and no Halyard config file; %s", basePath, baseFlagHint)
	}
	if err := b.readManifests(basePath, manifests); err != nil {
		return Base{}, report.InvalidOptionf("--base: %v", err)
	}
	return b, nil
}

func IsFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func (b *Base) readManifests(name string, manifests []byte) error {
	documents, err := yamledit.ParseUserFile(name, manifests)
	if err != nil {
		return err
	}
	var deployments []appsv1.Deployment
	var services []*yaml.Node
	for i, document := range documents {
		documents[i] = yamledit.Root(document)
	}
	objects := profile.Objects(documents)
	for _, object := range objects {
		switch kind := yamledit.GetString(object, "kind"); kind {
		case SpinnakerServiceKind:
			services = append(services, object)
		case "Kustomization":
			if b.SpinnakerServiceYAML != nil && len(objects) == 1 {
				err = errors.New("kustomize reads a kustomization only under the name kustomization.yml; link or copy the " +
					"file to that name, and specify its directory")
			}
		case "Deployment":
			deployments = append(deployments, appsv1.Deployment{})
			err = decodeObject(object, &deployments[len(deployments)-1])
		case "ServiceAccount":
			var account corev1.ServiceAccount
			err = decodeObject(object, &account)
			b.ServiceAccounts[account.Name] = account
		case SecretKind:
			var secret corev1.Secret
			err = decodeObject(object, &secret)
			b.SecretsAndConfigMaps[ObjectRef{kind, secret.Name}] = MergeData(secret.Data, secret.StringData)
		case ConfigMapKind:
			var configMap corev1.ConfigMap
			err = decodeObject(object, &configMap)
			b.SecretsAndConfigMaps[ObjectRef{kind, configMap.Name}] = MergeData(configMap.BinaryData, configMap.Data)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	hasBridge := func(d appsv1.Deployment) bool { return FindContainer(&d, BridgeContainerName) != nil }
	switch {
	case b.SecretsAndConfigMaps[ObjectRef{ConfigMapKind, BridgeConfigMap}] != nil ||
		slices.ContainsFunc(deployments, hasBridge):
		return fmt.Errorf("%s already includes Fairlead; if it is an earlier output, pass the --base of that run; "+
			"otherwise, remove the Fairlead component from it, because the output adds its own", name)
	case len(services) > 1:
		return fmt.Errorf("%s contains several SpinnakerServices; specify a base with only one", name)
	case len(services) == 1:
		return b.loadSpinnakerService(name, services[0], objects)
	case b.SpinnakerServiceYAML != nil:
		return fmt.Errorf("%s contains no SpinnakerService; %s", name, baseFlagHint)
	}
	if b.Spinnaker, err = FindInstallation(deployments, name); err != nil {
		return err
	}
	if b.Spinnaker == nil {
		return fmt.Errorf("%s contains no Clouddriver Deployment and no SpinnakerService; %s", name, baseFlagHint)
	}
	b.InstallMethod, b.Namespace = Kustomize, b.Spinnaker.PrimaryClouddriver().Namespace
	return nil
}

func decodeObject(object *yaml.Node, into any) error {
	content, err := yaml.Marshal(object)
	if err = cmp.Or(err, safeyaml.UnmarshalObject(content, into)); err != nil {
		// The decoder's message is omitted, because it may quote a Secret.
		return fmt.Errorf(`%s %s is invalid; check it with "kubectl apply --dry-run=server"`, yamledit.GetString(object, "kind"),
			yamledit.GetString(object, "metadata", "name"))
	}
	return nil
}

// SecretNameWithoutHash returns the name of a Secret without the content hash that kustomize appends to generated
// Secrets. The generated manifests must use this name, so that kustomize updates the reference when the Secret's
// content changes.
func (b *Base) SecretNameWithoutHash(secret string) string {
	name, _ := b.GeneratedName(ObjectRef{SecretKind, secret})
	return name
}

var hashSuffixPattern = regexp.MustCompile(`-[2456789bcdfghkmt]{10}$`)

// GeneratedName returns the name without a hash and the current name of a Secret or ConfigMap that the base generates.
// ref can have the hash of earlier content. For any other resource, both results are the name in ref.
func (b *Base) GeneratedName(ref ObjectRef) (plain, current string) {
	plain = hashSuffixPattern.ReplaceAllString(ref.Name, "")
	for other := range b.SecretsAndConfigMaps {
		if plain == ref.Name || other.Kind != ref.Kind || other.Name == plain ||
			hashSuffixPattern.ReplaceAllString(other.Name, "") != plain {
			continue
		}
		if b.InstallMethod != Kustomize { // Kustomize does not update the names in an operator's patches.
			return other.Name, other.Name
		}
		return plain, other.Name
	}
	return ref.Name, ref.Name
}

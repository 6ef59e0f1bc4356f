// Package release identifies a build by its version and commit, and fills the version into the manifests in the
// repository. A build calls itself a release only if it comes from a clean tree at the commit with that release's tag.
package release

import (
	"fmt"
	"regexp"
	"strings"
)

// Version is the next release. This is the only place that defines it. Programs and artifacts use a Build instead.
const Version = "0.8.0"

// GitTag is the tag that makes a commit the release.
const GitTag = "v" + Version

// The manifests in the repository use these placeholders for the registry and the version. No images are published with
// these values.
const (
	PlaceholderRegistry = "ghcr.io/fairlead"
	PlaceholderVersion  = "0.0.0-dev"
)

// These are the image names, without the registry prefix.
const (
	AgentImage  = "fairlead-agent"
	BridgeImage = "fairlead-bridge"
	PluginImage = "clouddriver-plugin"
)

// ImageReference returns the reference of one of the build's images in a registry.
func (b Build) ImageReference(registry, name string) string {
	return registry + "/" + name + ":" + b.Tag()
}

// FillPlaceholders replaces PlaceholderRegistry in a manifest with registry, and PlaceholderVersion with b.Tag.
func (b Build) FillPlaceholders(manifest, registry string) string {
	return strings.NewReplacer(PlaceholderRegistry, registry, PlaceholderVersion, b.Tag()).Replace(manifest)
}

// registryPattern matches HOST[:PORT][/PATH] in the grammar of OCI references. A matching value needs no quotes in YAML
// or a shell.
var registryPattern = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9.-]*[a-zA-Z0-9])?(?::[0-9]{1,5})?` +
	`(?:/[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*)*$`)

const registryExample = "registry.example.com/fairlead"

// ValidateRegistry checks a registry and optional repository prefix, such as registry.example.com/fairlead.
func ValidateRegistry(registry string) error {
	switch {
	case strings.Contains(registry, "@"):
		// Do not include the value in the error, because it may contain a password.
		return fmt.Errorf("invalid registry: must not contain credentials or a digest; use a value such as %s",
			registryExample)
	case strings.Contains(registry, "://"):
		return fmt.Errorf("invalid registry %q: omit the scheme, as in %s", registry, registryExample)
	case !registryPattern.MatchString(registry):
		return fmt.Errorf("invalid registry %q: expected HOST[:PORT][/PATH] with a lowercase path and no tag "+
			"or trailing slash, such as %s", registry, registryExample)
	case !startsWithHost(registry):
		return fmt.Errorf("invalid registry %q: must start with a host name, such as %s or docker.io/%s",
			registry, registryExample, registry)
	}
	return nil
}

func startsWithHost(registry string) bool {
	host, _, _ := strings.Cut(registry, "/")
	return host == "localhost" || strings.ContainsAny(host, ".:")
}

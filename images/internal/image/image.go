// Package image assembles the container images without a container runtime. Every file in an image is owned by root and
// readable by all users, so the images run under any user ID.
package image

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/fairlead/fairlead/images/internal/archive"
	"github.com/fairlead/fairlead/internal/release"
)

const (
	// PluginJar is the file name of the Clouddriver plugin.
	PluginJar = "fairlead-clouddriver-plugin.jar"
	// RevisionKey is the label and annotation that holds the Git commit.
	RevisionKey = "org.opencontainers.image.revision"

	nonrootUser = "65532:65532"
	// spinnakerUser is Clouddriver's user, which shares the plugin's files with the bridge.
	spinnakerUser = "10111:10111"
)

// Spec describes an image.
type Spec struct {
	Name, Description, User string
	// Programs are the names of the image's program in /usr/bin. The first name identifies the program to install, and
	// is the entrypoint.
	Programs []string
	// HasPlugin adds the plugin jar in /plugin.
	HasPlugin bool
	Ports     []string
}

// Specs returns the images of a release.
func Specs() []Spec {
	return []Spec{{
		Name: release.AgentImage, User: nonrootUser,
		Description: "Watches Kubernetes clusters and runs operations for Spinnaker Clouddriver",
		Programs:    []string{"fairlead-agent"}, Ports: []string{"8082/tcp", "8008/tcp"},
	}, {
		Name: release.BridgeImage, User: spinnakerUser,
		Description: "Connects Spinnaker Clouddriver to Fairlead agents, and includes the fairlead CLI",
		Programs:    []string{"fairlead-bridge", "fairlead"}, Ports: []string{"9091/tcp", "8082/tcp", "8008/tcp"},
	}, {
		Name: release.PluginImage, User: spinnakerUser,
		Description: "Clouddriver init container that copies the Fairlead plugin to /opt/plugin/target",
		Programs:    []string{"plugin-copy"}, HasPlugin: true,
	}}
}

// Origin identifies the source of an image.
type Origin struct {
	Version, Revision string
	Created           time.Time
}

func (s Spec) labels(o Origin) map[string]string {
	return map[string]string{
		"org.opencontainers.image.title":       s.Name,
		"org.opencontainers.image.description": s.Description,
		"org.opencontainers.image.source":      "https://github.com/fairlead/fairlead",
		"org.opencontainers.image.licenses":    "Apache-2.0",
		"org.opencontainers.image.version":     o.Version,
		"org.opencontainers.image.created":     o.Created.UTC().Format(time.RFC3339),
		RevisionKey:                            o.Revision,
	}
}

// Files returns the files that the image adds to its base. content maps program names and PluginJar to their bytes.
func (s Spec) Files(content map[string][]byte) []archive.File {
	var files []archive.File
	program := content[s.Programs[0]]
	for _, name := range s.Programs {
		files = append(files, archive.File{Name: "usr/bin/" + name, Mode: archive.Executable, Data: program})
	}
	if s.HasPlugin {
		jar := archive.File{Name: "plugin/" + PluginJar, Mode: archive.Regular, Data: content[PluginJar]}
		files = append(files, jar)
	}
	return files
}

// Build returns the image for the platform of base.
func (s Spec) Build(base v1.Image, content map[string][]byte, o Origin) (v1.Image, error) {
	files := s.Files(content)
	if i := slices.IndexFunc(files, func(f archive.File) bool { return len(f.Data) == 0 }); i >= 0 {
		return nil, fmt.Errorf("image %s: /%s is missing or empty", s.Name, files[i].Name)
	}
	img, err := appendLayer(base, s.Name, o.Created, files)
	if err != nil {
		return nil, err
	}
	file, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	file = file.DeepCopy()
	file.Created = v1.Time{Time: o.Created.UTC()}
	config := &file.Config
	config.User, config.Entrypoint, config.Cmd = s.User, []string{"/usr/bin/" + s.Programs[0]}, nil
	if config.Labels == nil {
		config.Labels = map[string]string{}
	}
	maps.Copy(config.Labels, s.labels(o))
	config.ExposedPorts = map[string]struct{}{}
	for _, port := range s.Ports {
		config.ExposedPorts[port] = struct{}{}
	}
	return mutate.ConfigFile(img, file)
}

// appendLayer adds files and their parent directories to an image.
func appendLayer(img v1.Image, comment string, created time.Time, files []archive.File) (v1.Image, error) {
	parents := map[string]bool{}
	for _, f := range files {
		for dir := path.Dir(strings.TrimSuffix(f.Name, "/")); dir != "."; dir = path.Dir(dir) {
			parents[dir] = true
		}
	}
	for dir := range parents {
		files = append(files, archive.File{Name: dir + "/", Mode: archive.Executable})
	}
	compressed, err := archive.TarGz(files, created)
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(compressed)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	history := v1.History{Created: v1.Time{Time: created.UTC()}, CreatedBy: comment}
	return mutate.Append(img, mutate.Addendum{Layer: layer, History: history})
}

// Index returns the multi-platform index of images that Build returned.
func (s Spec) Index(images []v1.Image, o Origin) (v1.ImageIndex, error) {
	index := mutate.Annotations(empty.Index, s.labels(o)).(v1.ImageIndex)
	for _, img := range images {
		config, err := img.ConfigFile()
		if err != nil {
			return nil, err
		}
		index = mutate.AppendManifests(index,
			mutate.IndexAddendum{Add: img, Descriptor: v1.Descriptor{Platform: config.Platform()}})
	}
	return index, nil
}

// WriteLayout writes an OCI image layout that contains index under a tag.
func WriteLayout(dir string, index v1.ImageIndex, tag string) error {
	written, err := layout.Write(dir, empty.Index)
	if err != nil {
		return err
	}
	name := map[string]string{"org.opencontainers.image.ref.name": tag}
	return written.AppendIndex(index, layout.WithAnnotations(name))
}

// ReadLayout returns the index that WriteLayout wrote to dir.
func ReadLayout(dir string) (v1.ImageIndex, error) {
	root, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		return nil, err
	}
	manifest, err := root.IndexManifest()
	if err != nil {
		return nil, err
	}
	if len(manifest.Manifests) != 1 {
		return nil, fmt.Errorf("%s contains %d images, expected 1", dir, len(manifest.Manifests))
	}
	return root.ImageIndex(manifest.Manifests[0].Digest)
}

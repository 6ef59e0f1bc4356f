// Package chart packages the agent's Helm chart as an archive and as an OCI artifact. Unlike the output of the helm
// command, the result is reproducible.
package chart

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/images/internal/archive"
	"github.com/fairlead/fairlead/internal/release"
)

const (
	// Name is the name of the chart, and of the directory in its archive.
	Name = "fairlead-agent"
	// SourceDir is the chart's directory in the repository.
	SourceDir = "agent/deploy/helm/" + Name

	configMediaType  = "application/vnd.cncf.helm.config.v1+json"
	contentMediaType = "application/vnd.cncf.helm.chart.content.v1.tar+gzip"
)

// FileName returns the name of the chart's archive.
func FileName(build release.Build) string { return Name + "-" + build.Tag() + ".tgz" }

// Package returns the archive of the chart in dir, with the build's version. The registry remains a placeholder.
func Package(dir fs.FS, build release.Build, created time.Time) ([]byte, error) {
	files, err := archive.ReadDir(dir, Name+"/")
	if err != nil {
		return nil, err
	}
	return archive.TarGz(stampFiles(files, build, release.PlaceholderRegistry), created)
}

func stampFiles(files []archive.File, build release.Build, registry string) []archive.File {
	for i, f := range files {
		files[i].Data = []byte(build.FillPlaceholders(string(f.Data), registry))
	}
	return files
}

// Artifact returns a packaged chart in the form that "helm push" uploads, with its image in registry by default.
func Artifact(packaged []byte, build release.Build, registry string, created time.Time) (v1.Image, error) {
	files, err := archive.ReadTarGz(packaged)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", FileName(build), err)
	}
	files = stampFiles(files, build, registry)
	content, err := archive.TarGz(files, created)
	if err != nil {
		return nil, err
	}
	metadata, found := archive.Find(files, Name+"/Chart.yaml")
	if !found {
		return nil, fmt.Errorf("%s has no Chart.yaml", FileName(build))
	}
	config, err := yaml.YAMLToJSON(metadata)
	if err != nil {
		return nil, fmt.Errorf("read Chart.yaml: %w", err)
	}
	configDescriptor, err := newDescriptor(config, configMediaType)
	if err != nil {
		return nil, err
	}
	contentDescriptor, err := newDescriptor(content, contentMediaType)
	if err != nil {
		return nil, err
	}
	manifest, err := json.Marshal(v1.Manifest{
		SchemaVersion: 2, MediaType: types.OCIManifestSchema1,
		Config: configDescriptor, Layers: []v1.Descriptor{contentDescriptor},
		Annotations: map[string]string{
			"org.opencontainers.image.title":    Name,
			"org.opencontainers.image.version":  build.Tag(),
			"org.opencontainers.image.revision": build.Commit(),
			"org.opencontainers.image.created":  created.UTC().Format(time.RFC3339),
		},
	})
	if err != nil {
		return nil, err
	}
	return partial.CompressedToImage(artifact{manifest: manifest, config: config, blobs: map[v1.Hash]v1.Layer{
		configDescriptor.Digest:  static.NewLayer(config, configMediaType),
		contentDescriptor.Digest: static.NewLayer(content, contentMediaType),
	}})
}

func newDescriptor(blob []byte, mediaType types.MediaType) (v1.Descriptor, error) {
	digest, size, err := v1.SHA256(bytes.NewReader(blob))
	return v1.Descriptor{MediaType: mediaType, Digest: digest, Size: size}, err
}

// artifact implements partial.CompressedImageCore for a manifest whose configuration is not that of a container.
type artifact struct {
	manifest, config []byte
	blobs            map[v1.Hash]v1.Layer
}

func (a artifact) MediaType() (types.MediaType, error) { return types.OCIManifestSchema1, nil }
func (a artifact) RawManifest() ([]byte, error)        { return a.manifest, nil }
func (a artifact) RawConfigFile() ([]byte, error)      { return a.config, nil }

func (a artifact) LayerByDigest(digest v1.Hash) (partial.CompressedLayer, error) {
	if blob, found := a.blobs[digest]; found {
		return blob, nil
	}
	return nil, fmt.Errorf("the chart has no blob %s", digest)
}

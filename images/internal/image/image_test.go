package image_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"github.com/fairlead/fairlead/images/internal/image"
	"github.com/fairlead/fairlead/internal/testing/must"
)

var origin = image.Origin{Version: "1.2.3", Revision: "abc", Created: time.Unix(1_800_000_000, 0)}

func build(t *testing.T, spec image.Spec, arch string) v1.Image {
	t.Helper()
	content := map[string][]byte{image.PluginJar: []byte("jar")}
	for _, program := range spec.Programs {
		content[program] = []byte(program + " for " + arch)
	}
	base, err := image.Base(arch)
	must.NoError(t, err)
	img, err := spec.Build(base, content, origin)
	must.NoError(t, err)
	return img
}

func TestBuild_KeepsReleasedUsersAndEntrypoints(t *testing.T) {
	want := map[string]string{
		"fairlead-agent":     "65532:65532 /usr/bin/fairlead-agent",
		"fairlead-bridge":    "10111:10111 /usr/bin/fairlead-bridge",
		"clouddriver-plugin": "10111:10111 /usr/bin/plugin-copy",
	}
	for _, spec := range image.Specs() {
		file, err := build(t, spec, "amd64").ConfigFile()
		must.NoError(t, err)
		config := file.Config
		if got := config.User + " " + strings.Join(config.Entrypoint, " "); got != want[spec.Name] {
			t.Errorf("%s: got %q, want %q", spec.Name, got, want[spec.Name])
		}
		if config.Labels[image.RevisionKey] != "abc" || config.Labels["org.opencontainers.image.version"] != "1.2.3" {
			t.Errorf("%s has the labels %v", spec.Name, config.Labels)
		}
	}
}

func TestBuild_SupportsArbitraryUserID(t *testing.T) {
	for _, spec := range image.Specs() {
		modes, content := map[string]int64{}, map[string][]byte{}
		flattened := mutate.Extract(build(t, spec, "amd64"))
		for r := tar.NewReader(flattened); ; {
			header, err := r.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			must.NoError(t, err)
			name := strings.Trim(header.Name, "/")
			modes[name] = header.Mode
			content[name], err = io.ReadAll(r)
			must.NoError(t, err)
			// Other users must be able to read and execute whatever the owner can.
			if header.Uid != 0 || header.Mode>>6&0o5 != header.Mode&0o5 {
				t.Errorf("%s: %s has owner %d and mode %o", spec.Name, name, header.Uid, header.Mode)
			}
		}
		must.NoError(t, flattened.Close())
		if modes["tmp"] != 0o1777 || modes["usr/bin"] != 0o755 || modes["usr/bin/"+spec.Programs[0]] != 0o755 {
			t.Errorf("%s has the modes %v", spec.Name, modes)
		}
		if !bytes.Contains(content["etc/passwd"], []byte(":x:"+spec.User+":")) {
			t.Errorf("%s: /etc/passwd lacks user %s", spec.Name, spec.User)
		}
		if n := bytes.Count(content["etc/ssl/certs/ca-certificates.crt"], []byte("BEGIN CERTIFICATE")); n < 50 {
			t.Errorf("%s has only %d CA certificates", spec.Name, n)
		}
	}
}

func TestBuild_StoresBridgeAndCLIOnce(t *testing.T) {
	flattened := mutate.Extract(build(t, image.Specs()[1], "amd64"))
	defer flattened.Close()
	got := map[string]string{}
	for r := tar.NewReader(flattened); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		must.NoError(t, err)
		content, err := io.ReadAll(r)
		must.NoError(t, err)
		got[header.Name] = header.Linkname + string(content)
	}
	if cli, bridge := got["usr/bin/fairlead"], got["usr/bin/fairlead-bridge"]; cli != "fairlead-bridge for amd64" ||
		bridge != "usr/bin/fairlead" {
		t.Errorf("got %q and %q, want the bridge program and a link to it", cli, bridge)
	}
}

func TestBuild_RejectsMissingProgram(t *testing.T) {
	base, err := image.Base("amd64")
	must.NoError(t, err)
	if _, err := image.Specs()[0].Build(base, nil, origin); err == nil || !strings.Contains(err.Error(), "/usr/bin/") {
		t.Errorf("got %v", err)
	}
}

func TestLayout_ContainsValidMultiPlatformIndex(t *testing.T) {
	spec, dir := image.Specs()[0], t.TempDir()
	index, err := spec.Index([]v1.Image{build(t, spec, "amd64"), build(t, spec, "arm64")}, origin)
	must.NoError(t, err)
	must.NoError(t, image.WriteLayout(dir, index, origin.Version))
	index, err = image.ReadLayout(dir)
	must.NoError(t, err)
	must.NoError(t, validate.Index(index))
	manifest, err := index.IndexManifest()
	must.NoError(t, err)
	var platforms []string
	for _, m := range manifest.Manifests {
		platforms = append(platforms, m.Platform.String())
		if m.MediaType != types.OCIManifestSchema1 {
			t.Errorf("%s has media type %s", m.Platform, m.MediaType)
		}
	}
	if got := strings.Join(platforms, " "); got != "linux/amd64 linux/arm64" {
		t.Errorf("got platforms %s", got)
	}
	if manifest.Annotations[image.RevisionKey] != origin.Revision {
		t.Errorf("got annotations %v", manifest.Annotations)
	}
}

package install

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// pushRelease pushes images with the layout and the users of a release's images. Unlike
// "make push", it reuses the programs that other tests have built.
func (n *nodeInstall) pushRelease(tag string, programs map[string]string, plugin string) {
	built, err := buildPrograms()
	must.NoError(n.t, err)
	push := func(name, user, entrypoint string, files map[string]string) {
		n.pushDerivedImage(n.cluster.Clusters[0].Image, "fairlead/"+name+":"+tag, user, files, "/usr/bin/"+entrypoint)
	}
	push(release.AgentImage, "65532:65532", "fairlead-agent",
		map[string]string{"usr/bin/fairlead-agent": programs[testenv.AgentProgram]})
	push(release.BridgeImage, "10111:10111", "fairlead-bridge", map[string]string{
		"usr/bin/fairlead-bridge": programs[testenv.BridgeProgram], "usr/bin/fairlead": programs[testenv.CLIProgram],
	})
	push(release.PluginImage, "10111:10111", "plugin-copy", map[string]string{
		"usr/bin/plugin-copy": built["clouddriver-plugin"][0], "plugin/" + testenv.PluginProgram: plugin,
	})
}

// pushDerivedImage pushes base with another user. files maps paths in the image to local files.
func (n *nodeInstall) pushDerivedImage(base, name, user string, files map[string]string, entrypoint ...string) {
	t := n.t
	var content bytes.Buffer
	archive := tar.NewWriter(&content)
	for path, file := range files {
		data := readFile(t, file)
		must.NoError(t, archive.WriteHeader(&tar.Header{Name: path, Mode: 0o755, Size: int64(len(data))}))
		_, err := io.WriteString(archive, data)
		must.NoError(t, err)
	}
	must.NoError(t, archive.Close())
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(content.Bytes())), nil
	}, tarball.WithMediaType(types.OCILayer), tarball.WithCompressionLevel(gzip.NoCompression))
	must.NoError(t, err)
	image, err := crane.Pull(base, crane.WithContext(t.Context()))
	must.NoError(t, err)
	image, err = mutate.AppendLayers(image, layer)
	must.NoError(t, err)
	file, err := image.ConfigFile()
	must.NoError(t, err)
	if file.Config.User = user; entrypoint != nil {
		file.Config.Entrypoint, file.Config.Cmd = entrypoint, nil
	}
	image, err = mutate.Config(image, file.Config)
	must.NoError(t, err)
	must.NoError(t, crane.Push(image, n.cluster.Node.Registry+"/"+name, crane.WithContext(t.Context())))
}

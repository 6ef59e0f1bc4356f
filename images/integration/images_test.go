package integration

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"github.com/fairlead/fairlead/images/internal/dist"
	"github.com/fairlead/fairlead/images/internal/image"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// fakeDocker stores what is loaded, and has one image. The container tests in integration/install use a real Docker.
const fakeDocker = `#!/bin/sh
cd "$(dirname "$0")"
case $1 in
load) cat >loaded.tar ;;
save) cat base.tar ;;
esac
`

func TestImages_LoadsIntoDocker(t *testing.T) {
	c, dir := newCheckout(t), t.TempDir()
	must.NoError(t, os.WriteFile(filepath.Join(dir, "docker"), []byte(fakeDocker), 0o755))
	c.env = append(c.env, "PATH="+dir+":"+os.Getenv("PATH"))
	parseTag := func(reference string) *name.Tag {
		tag, err := name.NewTag(reference)
		must.NoError(t, err)
		return &tag
	}
	loaded := func(reference string) *v1.ConfigFile {
		img, err := tarball.ImageFromPath(filepath.Join(dir, "loaded.tar"), parseTag(reference))
		must.NoError(t, err)
		must.NoError(t, validate.Image(img, validate.Fast))
		config, err := img.ConfigFile()
		must.NoError(t, err)
		return config
	}

	out := c.run(t, "make", "images", "PREFIX=fairlead.test", "VERSION=1.2.3")
	loaded("fairlead-base:local")
	version := release.Version + "-dev.20260304233000-g" + c.commit(t)
	for _, spec := range image.Specs() {
		reference := "fairlead.test/" + spec.Name + ":1.2.3"
		if !regexp.MustCompile(`(?m)^` + reference + ` +[0-9.]+ MB compressed$`).MatchString(out) {
			t.Errorf("the size of %s is missing in:\n%s", reference, out)
		}
		if got := loaded(reference).Config; got.Labels["org.opencontainers.image.version"] != version ||
			!strings.HasPrefix(got.Labels[image.RevisionKey], c.commit(t)) {
			t.Errorf("%s has the configuration %+v", reference, got)
		}
	}

	base, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: dist.Host.Arch(), RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{Env: []string{"FROM=base"}, Cmd: []string{"/bin/sh"}},
	})
	must.NoError(t, err)
	must.NoError(t, tarball.WriteToFile(filepath.Join(dir, "base.tar"), *parseTag("fairlead.test/base:1"), base))
	c.run(t, "make", "images", "PREFIX=fairlead.test", "VERSION=1.2.3", "BASE=fairlead.test/base:1")
	if got := loaded("fairlead.test/fairlead-agent:1.2.3").Config; len(got.Env) != 1 || got.Env[0] != "FROM=base" ||
		len(got.Cmd) != 0 {
		t.Errorf("the image on a custom base has the configuration %+v", got)
	}
}

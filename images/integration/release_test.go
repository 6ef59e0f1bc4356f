package integration

import (
	"bufio"
	"bytes"
	"crypto/sha512"
	"debug/buildinfo"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"github.com/fairlead/fairlead/images/internal/archive"
	"github.com/fairlead/fairlead/images/internal/chart"
	"github.com/fairlead/fairlead/images/internal/dist"
	"github.com/fairlead/fairlead/images/internal/image"
	"github.com/fairlead/fairlead/images/internal/publish"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/gittest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

// released names the artifacts of a tagged commit.
const released release.Build = release.GitTag

// serve starts a server on loopback, and returns its address.
func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func startRegistry(t *testing.T) string {
	return serve(t, registry.New(registry.Logger(log.New(io.Discard, "", 0))).ServeHTTP) + "/team"
}

// offlineCosign returns a cosign whose requests to hosts other than loopback go to a proxy that fails the test.
func offlineCosign(t *testing.T) string {
	t.Helper()
	proxy := serve(t, func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("cosign tried to contact %s", r.Host)
		w.WriteHeader(http.StatusForbidden)
	})
	script := fmt.Sprintf("#!/bin/sh\nHTTP_PROXY=%[1]s HTTPS_PROXY=%[1]s NO_PROXY= no_proxy= exec '%s' \"$@\"\n",
		"http://"+proxy, toolPath(t, "cosign"))
	path := filepath.Join(t.TempDir(), "cosign")
	must.NoError(t, os.WriteFile(path, []byte(script), 0o755))
	return path
}

// The subtests share one build, because linking the programs takes most of the time.
func TestRelease_FromCloneToRegistry(t *testing.T) {
	c, prefix, cosign := newReleaseCheckout(t), startRegistry(t), offlineCosign(t)
	keys := filepath.Join(t.TempDir(), "cosign")
	c.env = append(c.env, "COSIGN_PASSWORD=test-password", "PATH="+filepath.Dir(cosign)+":"+os.Getenv("PATH"))
	c.run(t, cosign, "generate-key-pair", "--output-key-prefix="+keys)
	push := []string{"push", "REGISTRY=" + prefix, "COSIGN_KEY=" + keys + ".key"}
	c.wantMakeError(t, "set COSIGN_PASSWORD", append(push, "COSIGN_PASSWORD=wrong")...)
	c.wantAbsent(t, "dist")
	wantContains(t, c.run(t, "make", push...), "Built Fairlead", "Pushed "+released.ImageReference(prefix,
		release.AgentImage))

	t.Run("Programs", func(t *testing.T) { checkPrograms(t, c) })
	t.Run("Plugin", func(t *testing.T) { checkPlugin(t, c) })
	t.Run("DeckPlugin", func(t *testing.T) {
		extract := func(name string) string {
			return c.run(t, "tar", "-xzOf", "dist/fairlead-deck_"+release.Version+".tar.gz", "deck/"+name)
		}
		wantContains(t, extract("plugins.json"), `"id": "Fairlead.Deck"`,
			fmt.Sprintf("%x", sha512.Sum512([]byte(extract("fairlead-deck.zip")))))
	})
	t.Run("Monitoring", func(t *testing.T) {
		wantContains(t, c.run(t, "tar", "-tzf", "dist/fairlead-monitoring_"+release.Version+".tar.gz"),
			"monitoring/podmonitor.yml", "monitoring/prometheusrule.yml", "monitoring/dashboards/fleet.json")
	})
	t.Run("Images", func(t *testing.T) { checkImages(t, prefix) })
	t.Run("Chart", func(t *testing.T) {
		helm := toolPath(t, "helm")
		wantContains(t, c.run(t, helm, "show", "chart", "dist/"+chart.FileName(released)),
			"\nversion: "+release.Version)
		wantContains(t, c.run(t, helm, "template", "agent", release.ChartReference(prefix), "--version="+
			release.Version, "--plain-http", "--values=images/integration/testdata/values.yaml"),
			released.ImageReference(prefix, release.AgentImage))
	})
	t.Run("RepeatedPush", func(t *testing.T) {
		if out := c.run(t, "make", push...); strings.Contains(out, "Built") || strings.Count(out, "Unchanged") != 4 {
			t.Errorf("the second push printed:\n%s", out)
		}
		for _, repository := range publish.Repositories() {
			out := c.run(t, cosign, "verify", "--key="+keys+".pub", "--insecure-ignore-tlog",
				released.ImageReference(prefix, repository))
			if n := strings.Count(out, `"critical"`); n != 1 {
				t.Errorf("%s has %d signatures, want 1", repository, n)
			}
		}
	})
	t.Run("Reproducible", func(t *testing.T) {
		other := newReleaseCheckout(t)
		// The empty cache makes Maven build the jar again.
		other.env = append(other.env, "FAIRLEAD_CACHE="+t.TempDir(), "TZ=Asia/Tokyo")
		other.run(t, "sh", "-c", "umask 077 && make dist DIST=build/out")
		want, got := c.read(t, "dist/checksums.txt"), other.read(t, "build/out/checksums.txt")
		if !bytes.Equal(want, got) {
			t.Errorf("the builds differ:\n%s\n%s", want, got)
		}
	})
	t.Run("InterruptedBuild", func(t *testing.T) { checkInterrupt(t, c) })
	t.Run("NewCommit", func(t *testing.T) { checkDevelopmentBuild(t, c, prefix) })
	t.Run("MovedTag", func(t *testing.T) {
		gittest.Run(t, c.dir, "tag", "--force", release.GitTag)
		c.wantMakeError(t, "OVERWRITE=1", push...)
	})
}

// checkDevelopmentBuild pushes a commit without the tag. Everything must have that commit's own version.
func checkDevelopmentBuild(t *testing.T, c *checkout, prefix string) {
	must.NoError(t, os.WriteFile(c.path("new.txt"), nil, 0o644))
	gittest.CommitAll(t, c.dir)
	tag := release.Version + "-dev.20260304233000-g" + c.commit(t)
	agentImage := prefix + "/" + release.AgentImage + ":" + tag
	wantContains(t, c.run(t, "make", "push", "REGISTRY="+prefix), "Pushed "+agentImage+"@")
	wantContains(t, c.run(t, "bin/fairlead", "--version"), " v"+tag+"\n")
	wantContains(t, string(c.read(t, "dist/plugins.json")), `"version": "`+tag+`"`)
	wantContains(t, c.run(t, toolPath(t, "helm"), "template", "agent", release.ChartReference(prefix),
		"--version="+tag, "--plain-http", "--values=images/integration/testdata/values.yaml"), agentImage)
}

func checkPrograms(t *testing.T, c *checkout) {
	version := " version " + release.GitTag + "+" + c.commit(t) + "\n"
	c.run(t, "sh", "-c", "cd dist && sha256sum --check --strict --quiet checksums.txt")
	wantContains(t, c.run(t, "bin/fairlead", "--version"), version)
	selected, err := dist.ParsePlatforms(platforms())
	must.NoError(t, err)
	for _, p := range selected {
		programs := []string{"fairlead"}
		if p.HasImages() {
			programs = append(programs, "fairlead-bridge", "fairlead-agent")
		}
		for _, program := range programs {
			base := fmt.Sprintf("%s_%s_%s_%s", program, release.Version, p.OS(), p.Arch())
			wantContains(t, string(c.read(t, "dist/sboms/"+base+".cdx.json")), "pkg:golang/github.com/spf13/cobra@v")
			path := filepath.Join(t.TempDir(), program)
			if p.OS() == "windows" {
				files, err := archive.ReadZip(c.read(t, "dist/"+base+".zip"))
				must.NoError(t, err)
				content, _ := archive.Find(files, program+".exe")
				must.NoError(t, os.WriteFile(path, content, 0o644))
			} else {
				c.run(t, "tar", "-xzf", "dist/"+base+".tar.gz", "-C", filepath.Dir(path), program, "LICENSE")
			}
			info, err := buildinfo.ReadFile(path)
			must.NoError(t, err)
			if !slices.Contains(info.Settings, debug.BuildSetting{Key: "GOOS", Value: p.OS()}) ||
				!slices.Contains(info.Settings, debug.BuildSetting{Key: "GOARCH", Value: p.Arch()}) {
				t.Errorf("%s was built with %v", base, info.Settings)
			}
			if p == dist.Host {
				wantContains(t, c.run(t, path, "--version"), program+version)
			}
		}
	}
}

func checkPlugin(t *testing.T, c *checkout) {
	fileName := "fairlead-bridge-" + release.Version + ".zip"
	bundle := c.read(t, "dist/"+fileName)
	wantContains(t, string(c.read(t, "dist/plugins.json")), `"url": "`+fileName+`"`,
		`"version": "`+release.Version+`"`, fmt.Sprintf("%x", sha512.Sum512(bundle)))
	content := bundle
	for _, inner := range []string{"clouddriver.zip", "classes/META-INF/MANIFEST.MF"} {
		files, err := archive.ReadZip(content)
		must.NoError(t, err)
		content, _ = archive.Find(files, inner)
	}
	wantContains(t, string(content), "Plugin-Version: "+release.Version+"\r\n",
		"Implementation-Version: "+release.Version+"+"+c.commit(t))
}

func checkImages(t *testing.T, prefix string) {
	want, err := dist.ParsePlatforms(platforms())
	must.NoError(t, err)
	want = slices.DeleteFunc(want, func(p dist.Platform) bool { return !p.HasImages() })
	for _, spec := range image.Specs() {
		tag, err := name.NewTag(released.ImageReference(prefix, spec.Name))
		must.NoError(t, err)
		index, err := remote.Index(tag)
		must.NoError(t, err)
		must.NoError(t, validate.Index(index))
		manifest, err := index.IndexManifest()
		must.NoError(t, err)
		var got []dist.Platform
		for _, m := range manifest.Manifests {
			got = append(got, dist.Platform(m.Platform.String()))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s has the platforms %v, want %v", spec.Name, got, want)
		}
	}
}

// checkInterrupt interrupts a build that has started to write its output.
func checkInterrupt(t *testing.T, c *checkout) {
	before, err := os.Stat(c.path("dist/checksums.txt"))
	must.NoError(t, err)
	cmd := c.command(t, "bin/packager", "dist")
	stderr, err := cmd.StderrPipe()
	must.NoError(t, err)
	must.NoError(t, cmd.Start())
	var last string
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		if last = lines.Text(); strings.HasPrefix(last, "Compiling") {
			must.NoError(t, cmd.Process.Signal(os.Interrupt))
		}
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 130 || !strings.HasPrefix(last, "error: interrupted") {
		t.Errorf("got %v and the message %q", err, last)
	}
	if after, err := os.Stat(c.path("dist/checksums.txt")); err != nil || !os.SameFile(before, after) {
		t.Errorf("the previous release was changed: %v", err)
	}
	c.wantAbsent(t, ".dist.partial")
}

func TestRelease_RejectsBadInputBeforeBuilding(t *testing.T) {
	c, working := newCheckout(t), "REGISTRY="+startRegistry(t)
	readOnly := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	for want, args := range map[string][]string{
		"REGISTRY is not set":      {"push"},
		"omit the scheme":          {"push", "REGISTRY=http://" + readOnly},
		"cannot reach registry":    {"push", "REGISTRY=" + unreachable.Address(t)},
		"docker login " + readOnly: {"push", "REGISTRY=" + readOnly},
		"cannot read COSIGN_KEY":   {"push", working, "COSIGN_KEY=missing.key"},
		"selects no images":        {"push", working, "PLATFORMS=darwin/arm64"},
		"invalid OVERWRITE":        {"push", working, "OVERWRITE=maybe"},
		"unknown platform":         {"dist", "PLATFORMS=linux"},
		"is not empty":             {"dist", "DIST=docs"},
	} {
		c.wantMakeError(t, want, args...)
	}
	must.NoError(t, os.WriteFile(c.path("README.md"), nil, 0o644))
	c.wantMakeError(t, "uncommitted changes (README.md)", "dist")
	c.wantMakeError(t, "ALLOW_DIRTY=1", "push", working)
	c.wantMakeError(t, "cannot read COSIGN_KEY", "push", working, "ALLOW_DIRTY=1", "COSIGN_KEY=missing.key")
	c.wantAbsent(t, "dist", ".dist.partial", "bin/fairlead")
}

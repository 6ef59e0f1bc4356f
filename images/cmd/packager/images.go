package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/fairlead/fairlead/images/internal/command"
	"github.com/fairlead/fairlead/images/internal/dist"
	"github.com/fairlead/fairlead/images/internal/image"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/release/source"
)

const (
	// builtInBase is the value of BASE that selects the base of released images.
	builtInBase = "local"
	// builtInBaseTag is the Docker tag of that base. The container tests run host binaries in it.
	builtInBaseTag = "fairlead-base:local"
)

// runImages builds the images of the working tree for one architecture, and loads them into Docker.
func runImages(ctx context.Context) error {
	prefix := cmp.Or(os.Getenv("PREFIX"), release.PlaceholderRegistry)
	build, err := source.FindBuild(ctx, ".")
	if err != nil {
		return err
	}
	origin := image.Origin{Version: build.Tag(), Revision: cmp.Or(build.Commit(), "unknown")}
	platform := dist.Platform("linux/" + cmp.Or(os.Getenv("GOARCH"), dist.Host.Arch()))
	tags := map[string]name.Tag{}
	for _, spec := range image.Specs() {
		// VERSION changes only the tag, so that it cannot make a build call itself a release.
		tag, err := name.NewTag(prefix + "/" + spec.Name + ":" + cmp.Or(os.Getenv("VERSION"), build.Tag()))
		if err != nil {
			return fmt.Errorf("invalid PREFIX or VERSION: %w", err)
		}
		tags[spec.Name] = tag
	}
	if _, err := docker(ctx, nil, "info"); err != nil {
		return fmt.Errorf("cannot use Docker; start it, or use make dist or make push, which do not need it: %w", err)
	}
	// Unlike a release, these images can also be built from a source archive without Git metadata.
	origin.Created = time.Now().Truncate(time.Second)
	if tree, err := source.Inspect(ctx, "."); err == nil {
		origin.Revision, origin.Created = tree.Revision(), tree.Time
	}

	loaded := map[name.Tag]v1.Image{}
	base, err := baseImage(ctx, cmp.Or(os.Getenv("BASE"), builtInBase), platform, loaded)
	if err != nil {
		return err
	}
	tools := dist.Toolchain{Progress: os.Stderr}
	content, err := tools.Programs(ctx, platform, build, os.TempDir())
	if err != nil {
		return err
	}
	if content[image.PluginJar], err = tools.PluginJar(ctx, build, origin.Created); err != nil {
		return err
	}
	var report strings.Builder
	for _, spec := range image.Specs() {
		img, err := spec.Build(base, content, origin)
		if err != nil {
			return err
		}
		size, err := compressedSize(img)
		if err != nil {
			return err
		}
		loaded[tags[spec.Name]] = img
		fmt.Fprintf(&report, "%-45s %5.1f MB compressed\n", tags[spec.Name], float64(size)/1e6)
	}
	var saved bytes.Buffer
	if err := tarball.MultiWrite(loaded, &saved); err != nil {
		return err
	}
	if _, err := docker(ctx, &saved, "load"); err != nil {
		return fmt.Errorf("load the images: %w", err)
	}
	fmt.Print(report.String())
	return nil
}

// baseImage returns the image that BASE selects. It adds the built-in base to the images to load.
func baseImage(ctx context.Context, base string, p dist.Platform, load map[name.Tag]v1.Image) (v1.Image, error) {
	if base == builtInBase {
		tag, err := name.NewTag(builtInBaseTag)
		if err != nil {
			return nil, err
		}
		load[tag], err = image.Base(p.Arch())
		return load[tag], err
	}
	localPlatform, err := docker(ctx, nil, "image", "inspect", "--format={{.Os}}/{{.Architecture}}", "--", base)
	if err != nil || strings.TrimSpace(localPlatform) != string(p) {
		if _, err := docker(ctx, nil, "pull", "--platform="+string(p), "--", base); err != nil {
			return nil, fmt.Errorf("cannot pull BASE %s; omit BASE to build without a registry: %w", base, err)
		}
	}
	saved, err := docker(ctx, nil, "save", "--", base)
	if err != nil {
		return nil, fmt.Errorf("read BASE %s: %w", base, err)
	}
	img, err := tarball.Image(func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(saved)), nil }, nil)
	if err != nil {
		return nil, fmt.Errorf("read BASE %s: %w", base, err)
	}
	config, err := img.ConfigFile()
	if err != nil {
		return nil, fmt.Errorf("read BASE %s: %w", base, err)
	}
	if config.Architecture != p.Arch() {
		return nil, fmt.Errorf("BASE %s is for %s instead of %s; set BASE to the digest of the image for %[3]s",
			base, config.Architecture, p.Arch())
	}
	return img, nil
}

func compressedSize(img v1.Image) (int64, error) {
	manifest, err := img.Manifest()
	if err != nil {
		return 0, err
	}
	size := manifest.Config.Size
	for _, layer := range manifest.Layers {
		size += layer.Size
	}
	return size, nil
}

func docker(ctx context.Context, stdin io.Reader, args ...string) (string, error) {
	return command.Run(ctx, command.Options{Stdin: stdin}, "docker", args...)
}

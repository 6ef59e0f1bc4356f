package dist

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/fairlead/fairlead/images/internal/archive"
	"github.com/fairlead/fairlead/images/internal/chart"
	"github.com/fairlead/fairlead/images/internal/image"
	"github.com/fairlead/fairlead/images/internal/sbom"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/release/source"
	"github.com/fairlead/fairlead/plugin-descriptor/deck/repository"
)

// Build writes the release of a tree to dir, replacing an earlier release there.
func Build(ctx context.Context, tree *source.Tree, dir string, platforms []Platform,
	progress io.Writer) (_ *Release, err error) {
	if err := CheckReplaceable(dir); err != nil {
		return nil, err
	}
	stage, err := newStaging(dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stage.remove()) }()
	b := &builder{
		release: Release{
			Dir: stage.output(), Module: module, Version: tree.Build().Tag(), Build: tree.Build(),
			Revision: tree.Revision(), Created: tree.Time, Platforms: platforms,
		},
		tools:      Toolchain{Dir: filepath.Join(stage.dir, "source"), Progress: progress},
		scratchDir: stage.dir, images: map[string][]v1.Image{},
	}
	if err := tree.CopyTo(ctx, b.tools.Dir); err != nil {
		return nil, fmt.Errorf("copy the source tree: %w", err)
	}
	for _, step := range []func(context.Context) error{
		b.writePlugin, b.writeDeckPlugin, b.writeChart, b.writeMonitoring, b.writePlatforms, b.writeImages,
		b.writeMetadata,
	} {
		if err := step(ctx); err != nil {
			return nil, err
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
	if err := stage.commit(); err != nil {
		return nil, err
	}
	return readMetadata(dir)
}

// builder holds the state of one build.
type builder struct {
	release    Release
	tools      Toolchain
	scratchDir string
	jar        []byte
	// images holds the images of each platform by image name.
	images map[string][]v1.Image
}

func (b *builder) origin() image.Origin {
	return image.Origin{Version: b.release.Version, Revision: b.release.Revision, Created: b.release.Created}
}

func (b *builder) write(name string, content []byte) error {
	path := filepath.Join(b.release.Dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, content, archive.Regular)
}

func (b *builder) writeSBOM(name string, kind cdx.ComponentType, files []archive.File) error {
	content, err := sbom.Generate(sbom.Subject{
		Name: name, Version: b.release.Version, Type: kind, Created: b.release.Created, Files: files,
	})
	if err != nil {
		return err
	}
	return b.write("sboms/"+name+".cdx.json", content)
}

// writePlugin writes the plugin bundle and plugins.json.
func (b *builder) writePlugin(ctx context.Context) (err error) {
	fmt.Fprintln(b.tools.Progress, "Building the Clouddriver plugin")
	if b.jar, err = b.tools.PluginJar(ctx, b.release.Build, b.release.Created); err != nil {
		return err
	}
	jar := filepath.Join(b.scratchDir, image.PluginJar)
	if err := os.WriteFile(jar, b.jar, archive.Regular); err != nil {
		return err
	}
	if _, err := b.tools.run(ctx, "./plugin-descriptor/cmd/plugin-release", "-jar", jar, "-out", b.release.Dir,
		"-index", filepath.Join(b.release.Dir, "plugins.json"),
		"-date", b.release.Created.Format(time.DateOnly)); err != nil {
		return fmt.Errorf("bundle the plugin: %w", err)
	}
	return nil
}

// writeDeckPlugin writes an archive of the repository from which Gate serves the Deck plugin.
func (b *builder) writeDeckPlugin(context.Context) error {
	script, err := os.ReadFile(filepath.Join(b.tools.Dir, "plugin-descriptor", "deck", "index.js"))
	if err != nil {
		return err
	}
	files, err := repository.Files(script)
	if err != nil {
		return fmt.Errorf("bundle the Deck plugin: %w", err)
	}
	content, err := archive.TarGz([]archive.File{
		{Name: "deck/" + repository.BundleFile, Mode: archive.Regular, Data: files[repository.BundleFile]},
		{Name: "deck/" + repository.IndexFile, Mode: archive.Regular, Data: files[repository.IndexFile]},
	}, b.release.Created)
	if err != nil {
		return err
	}
	return b.write("fairlead-deck_"+b.release.Version+".tar.gz", content)
}

func (b *builder) writeChart(context.Context) error {
	content, err := chart.Package(os.DirFS(filepath.Join(b.tools.Dir, chart.SourceDir)), b.release.Build,
		b.release.Created)
	if err != nil {
		return fmt.Errorf("package the chart: %w", err)
	}
	return b.write(chart.FileName(b.release.Build), content)
}

// writeMonitoring writes the archive of Prometheus manifests and Grafana dashboards.
func (b *builder) writeMonitoring(context.Context) error {
	all, err := archive.ReadDir(os.DirFS(filepath.Join(b.tools.Dir, "operator", "monitoring")), "monitoring/")
	if err != nil {
		return fmt.Errorf("read the monitoring manifests: %w", err)
	}
	var files []archive.File
	for _, f := range all {
		switch filepath.Ext(f.Name) {
		case ".yml", ".yaml", ".json":
			f.Data = []byte(b.release.Build.FillPlaceholders(string(f.Data), release.PlaceholderRegistry))
			files = append(files, f)
		}
	}
	content, err := archive.TarGz(files, b.release.Created)
	if err != nil {
		return err
	}
	return b.write("fairlead-monitoring_"+b.release.Version+".tar.gz", content)
}

// writePlatforms compiles the programs, writes their archives and assembles the images.
func (b *builder) writePlatforms(ctx context.Context) error {
	for i, p := range b.release.Platforms {
		fmt.Fprintf(b.tools.Progress, "Compiling for %s (%d of %d)\n", p, i+1, len(b.release.Platforms))
		programs, err := b.tools.Programs(ctx, p, b.release.Build, b.scratchDir)
		if err != nil {
			return err
		}
		archived := []string{cliName}
		if p.HasImages() {
			archived = append(archived, "fairlead-bridge", "fairlead-agent")
			if err := b.assembleImages(p, programs); err != nil {
				return err
			}
		}
		for _, name := range archived {
			if err := b.writeArchive(p, name, programs[name]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *builder) writeArchive(p Platform, name string, program []byte) error {
	license, err := os.ReadFile(filepath.Join(b.tools.Dir, "LICENSE"))
	if err != nil {
		return err
	}
	files := []archive.File{
		{Name: p.executable(name), Mode: archive.Executable, Data: program},
		{Name: "LICENSE", Mode: archive.Regular, Data: license},
	}
	pack, extension := archive.TarGz, ".tar.gz"
	if p.OS() == "windows" {
		pack, extension = archive.Zip, ".zip"
	}
	content, err := pack(files, b.release.Created)
	if err != nil {
		return err
	}
	if err := b.write(p.baseName(name, b.release.Version)+extension, content); err != nil {
		return err
	}
	return b.writeSBOM(p.baseName(name, b.release.Version), cdx.ComponentTypeApplication, files)
}

func (b *builder) assembleImages(p Platform, content map[string][]byte) error {
	content[image.PluginJar] = b.jar
	base, err := image.Base(p.Arch())
	if err != nil {
		return err
	}
	for _, spec := range image.Specs() {
		img, err := spec.Build(base, content, b.origin())
		if err != nil {
			return err
		}
		b.images[spec.Name] = append(b.images[spec.Name], img)
		name := p.baseName(spec.Name, b.release.Version) + "_image"
		if err := b.writeSBOM(name, cdx.ComponentTypeContainer, spec.Files(content)); err != nil {
			return err
		}
	}
	return nil
}

func (b *builder) writeImages(context.Context) error {
	for _, spec := range image.Specs() {
		if len(b.images[spec.Name]) == 0 {
			continue
		}
		index, err := spec.Index(b.images[spec.Name], b.origin())
		if err != nil {
			return err
		}
		if err := image.WriteLayout(b.release.ImageDir(spec.Name), index, b.release.Version); err != nil {
			return fmt.Errorf("write image %s: %w", spec.Name, err)
		}
	}
	return nil
}

// writeMetadata writes release.json and checksums.txt.
func (b *builder) writeMetadata(ctx context.Context) (err error) {
	if b.release.GoVersion, err = b.tools.goVersion(ctx); err != nil {
		return err
	}
	content, err := json.MarshalIndent(b.release, "", "  ")
	if err != nil {
		return err
	}
	if err := b.write(metadataFile, append(content, '\n')); err != nil {
		return err
	}
	return writeChecksums(b.release.Dir)
}

package build

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Host is the release name that selects the plugin host, a stand-in for Clouddriver. See testenv/host.
const Host = "host"

// hostMain is the main class of the plugin host.
const hostMain = "io.fairlead.host.Host"

// pluginHost builds the plugin host from the Clouddriver artifacts on Maven Central.
func (c *Cache) pluginHost(ctx context.Context) (*Clouddriver, error) {
	sources := filepath.Join(c.Root, "testenv", "host")
	local := localRepository()
	key, err := Digest([]string{filepath.Join(sources, "pom.xml"), filepath.Join(sources, "src")}, local)
	if err != nil {
		return nil, err
	}
	for range 2 {
		built, err := c.Once(ctx, "plugin-host", key, func(path string) error {
			return c.buildHost(ctx, sources, path)
		})
		if err != nil {
			return nil, err
		}
		libraries, err := os.ReadFile(filepath.Join(built, "class-path"))
		if err != nil {
			return nil, err
		}
		jar := filepath.Join(built, "host.jar")
		classPath := jar + string(filepath.ListSeparator) + strings.TrimSpace(string(libraries))
		if isClassPathComplete(classPath) {
			return &Clouddriver{
				Release:    Host,
				Generation: Javax,
				ClassPath:  classPath,
				Main:       hostMain,
				Source:     "this repository",
			}, nil
		}
		// Maven's local repository was emptied.
		if err := os.RemoveAll(built); err != nil {
			return nil, err
		}
	}
	return nil, errors.New("the host's class path names files that Maven did not leave in " + local)
}

// buildHost creates a directory with the host's jar and the class path of its libraries. It builds a copy of the
// sources, so that it does not interfere with a build in the work tree.
func (c *Cache) buildHost(ctx context.Context, sources, path string) error {
	c.reportProgress("building the plugin host with Maven")
	directory, err := os.MkdirTemp(c.Dir, "host-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(directory) }()
	if err := os.CopyFS(filepath.Join(directory, "src"), os.DirFS(filepath.Join(sources, "src"))); err != nil {
		return err
	}
	pom, err := os.ReadFile(filepath.Join(sources, "pom.xml"))
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(directory, "pom.xml"), pom, 0o644); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o755); err != nil {
		return err
	}
	// The package phase would also download a test runner.
	if err := c.runMaven(ctx, directory, "compile", "org.apache.maven.plugins:maven-jar-plugin:jar"); err != nil {
		return fmt.Errorf("the host of the plugin: %w", err)
	}

	jar := filepath.Join(directory, "target", "fairlead-plugin-host.jar")
	classPath, err := readClassPath(jar, localRepository())
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(path, "class-path"), []byte(classPath), 0o644); err != nil {
		return err
	}
	return os.Rename(jar, filepath.Join(path, "host.jar"))
}

// readClassPath returns the class path in a jar's manifest, whose entries are relative to a Maven repository.
func readClassPath(jar, repository string) (string, error) {
	archive, err := zip.OpenReader(jar)
	if err != nil {
		return "", err
	}
	defer archive.Close()
	manifest, err := fs.ReadFile(archive, "META-INF/MANIFEST.MF")
	if err != nil {
		return "", err
	}

	// A line that starts with a space continues the previous line.
	for line := range strings.Lines(strings.ReplaceAll(string(manifest), "\r\n ", "")) {
		entries, isClassPath := strings.CutPrefix(line, "Class-Path:")
		if !isClassPath {
			continue
		}
		var libraries []string
		for entry := range strings.FieldsSeq(entries) {
			libraries = append(libraries, filepath.Join(repository, entry))
		}
		return strings.Join(libraries, string(filepath.ListSeparator)), nil
	}
	return "", fmt.Errorf("the manifest of %s has no Class-Path", jar)
}

func isClassPathComplete(classPath string) bool {
	for _, jar := range filepath.SplitList(classPath) {
		if _, err := os.Stat(jar); err != nil {
			return false
		}
	}
	return classPath != ""
}

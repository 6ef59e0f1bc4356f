package build

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// jarsName is the name of the local Maven repository in the cache that has the pinned jars. Services share most jars.
const jarsName = "spinnaker-jars"

// pomFormat is a Maven project with a group, an artifact, a version and dependencies.
const pomFormat = `<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version>
<dependencies>%s</dependencies></project>
`

const dependencyFormat = `<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version>
<classifier>%s</classifier></dependency>
`

// installJars downloads jars, and links them into dir. It returns an error if a jar differs from its checksum.
func (c *Cache) installJars(ctx context.Context, jars []pinnedJar, dir string) error {
	unlock, err := c.lock(ctx, jarsName)
	if err != nil {
		return err
	}
	defer unlock()

	repository := filepath.Join(c.Dir, jarsName)
	if err := c.downloadJars(ctx, jars, repository); err != nil {
		return explainDiskFull(err, c.Dir, "set FAIRLEAD_CACHE to another directory")
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, jar := range jars {
		path := filepath.Join(repository, jar.repositoryPath())
		if err := verifyChecksum(path, jar.checksum); err != nil {
			return err
		}
		if err := os.Link(path, filepath.Join(dir, jar.fileName)); err != nil {
			return err
		}
	}
	return nil
}

// verifyChecksum removes a file that differs from its checksum, so that the next attempt downloads it again.
func verifyChecksum(path, want string) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if got := fmt.Sprintf("%x", sha256.Sum256(content)); got != want {
		return errors.Join(fmt.Errorf("%s has the checksum %s instead of %s; retry, or check your Maven mirror",
			filepath.Base(path), got, want), os.Remove(path))
	}
	return nil
}

// downloadJars adds the missing jars to a local repository. It uses Maven, which knows the user's mirrors and proxies.
func (c *Cache) downloadJars(ctx context.Context, jars []pinnedJar, repository string) error {
	var dependencies strings.Builder
	for _, jar := range jars {
		if exists(repository, jar.repositoryPath()) {
			continue
		}
		if err := writeEmptyPOM(repository, jar); err != nil {
			return err
		}
		fmt.Fprintf(&dependencies, dependencyFormat, jar.group, jar.artifact, jar.version, jar.classifier)
	}
	if dependencies.Len() == 0 {
		return nil
	}

	project := fmt.Appendf(nil, pomFormat, "io.fairlead.testenv", "download", "1", &dependencies)
	if err := os.WriteFile(filepath.Join(repository, "pom.xml"), project, 0o644); err != nil {
		return err
	}
	c.reportProgress("downloading %d jars with Maven", strings.Count(dependencies.String(), "<dependency>"))
	// The project has no sources, so compiling it only resolves its dependencies. Maven's checksums are weaker than the
	// lock file's, and would double the requests. Java needs its optimizing compiler to decrypt this much data quickly.
	return c.runMavenWith(ctx, repository, repository, "", "--update-snapshots", "-Daether.connector.basic.threads=8",
		"-Daether.checksums.omitChecksumsForExtensions=.jar", "compiler:compile")
}

// writeEmptyPOM declares that a jar has no dependencies. The lock file lists them, and reading the real POMs of a
// service would take Maven minutes.
func writeEmptyPOM(repository string, jar pinnedJar) error {
	dir := filepath.Join(repository, filepath.Dir(jar.repositoryPath()))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	pom := fmt.Appendf(nil, pomFormat, jar.group, jar.artifact, jar.version, "")
	return os.WriteFile(filepath.Join(dir, jar.artifact+"-"+jar.version+".pom"), pom, 0o644)
}

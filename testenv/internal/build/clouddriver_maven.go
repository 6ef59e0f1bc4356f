package build

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

const (
	clouddriverGroupID = "io.spinnaker.clouddriver"
	// mavenTimeout limits a Maven build with its downloads. Clouddriver's libraries are about 500 MB.
	mavenTimeout = 15 * time.Minute
)

// rootArtifacts are the artifacts from which the class path is resolved. The first two are required; the others are
// used if the repository has them.
var rootArtifacts = []string{"clouddriver-web", "clouddriver-kubernetes", "clouddriver-sql", "clouddriver-sql-mysql",
	"clouddriver-sql-postgres"}

// configuredRepositoryCandidates returns the Clouddrivers in the repository that repositoryVariable specifies.
func (c *Cache) configuredRepositoryCandidates(value string) ([]candidate, error) {
	repository, err := filepath.Abs(value)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(repository); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s=%s: directory not found; set it to a directory with the Maven repository layout",
			repositoryVariable, value)
	}
	candidates, err := c.repositoryCandidates(repository, localRepository())
	if err == nil && len(candidates) == 0 {
		err = fmt.Errorf("%s=%s: the repository has no Clouddriver with the Kubernetes provider (%s, %s)",
			repositoryVariable, value, jarPath(rootArtifacts[0], "VERSION"), jarPath(rootArtifacts[1], "VERSION"))
	}
	return candidates, err
}

func jarPath(artifact, version string) string {
	return filepath.Join(artifactPath(clouddriverGroupID, artifact, version), artifact+"-"+version+".jar")
}

func artifactPath(group, artifact, version string) string {
	return filepath.Join(strings.ReplaceAll(group, ".", "/"), artifact, version)
}

// repositoryCandidates returns the Clouddrivers in a repository. Remote registries are not queried, because they take
// minutes to report that they have none. Clouddriver's dependencies may still be downloaded from them into local.
func (c *Cache) repositoryCandidates(repository, local string) ([]candidate, error) {
	versions, err := os.ReadDir(filepath.Join(repository, artifactPath(clouddriverGroupID, "clouddriver-web", "")))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var candidates []candidate
	for _, entry := range versions {
		v := entry.Name()
		if !exists(repository, jarPath(rootArtifacts[0], v)) || !exists(repository, jarPath(rootArtifacts[1], v)) {
			continue
		}
		getClassPath := func(ctx context.Context) (string, error) {
			return c.repositoryClassPath(ctx, repository, local, v)
		}
		candidates = append(candidates, candidate{version: version(v), generation: version(v).generation(),
			classPath: getClassPath})
	}
	return candidates, nil
}

func exists(repository, path string) bool {
	_, err := os.Stat(filepath.Join(repository, path))
	return err == nil
}

var localRepositoryFlag = regexp.MustCompile(`-Dmaven\.repo\.local=(\S+)`)
var localRepositorySetting = regexp.MustCompile(`<localRepository>\s*([^<]*?)\s*</localRepository>`)

// localRepository returns Maven's local repository, or "" if the user has no home directory.
func localRepository() string {
	for _, variable := range []string{"MAVEN_ARGS", "MAVEN_OPTS"} {
		if found := localRepositoryFlag.FindStringSubmatch(os.Getenv(variable)); found != nil {
			return found[1]
		}
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	if settings, err := os.ReadFile(filepath.Join(home, ".m2", "settings.xml")); err == nil {
		if found := localRepositorySetting.FindSubmatch(settings); found != nil && len(found[1]) > 0 {
			return strings.ReplaceAll(string(found[1]), "${user.home}", home)
		}
	}
	return filepath.Join(home, ".m2", "repository")
}

// classPathPOM returns a Maven project whose only purpose is to resolve a Clouddriver's class path.
func classPathPOM(repository, version string) string {
	var b strings.Builder
	line := func(format string, arguments ...any) { _, _ = fmt.Fprintf(&b, format+"\n", arguments...) }
	line(`<project xmlns="http://maven.apache.org/POM/4.0.0">`)
	line(`<modelVersion>4.0.0</modelVersion><packaging>pom</packaging>`)
	line(`<groupId>io.fairlead.testenv</groupId><artifactId>clouddriver-class-path</artifactId><version>1</version>`)
	line(`<repositories><repository><id>clouddriver-layout</id>`)
	line(`<url>file://%s</url></repository></repositories>`, repository)
	line(`<dependencyManagement><dependencies>`)
	for _, bom := range [][2]string{
		// The first BOM wins. Clouddriver's BOM pins kork artifacts for which kork's BOM lists versions that were never
		// published.
		{clouddriverGroupID, "clouddriver-bom"}, {"io.spinnaker.kork", "kork-bom"},
	} {
		if exists(repository, filepath.Join(artifactPath(bom[0], bom[1], version), bom[1]+"-"+version+".pom")) {
			line(`<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version>`, bom[0], bom[1],
				version)
			line(`<type>pom</type><scope>import</scope></dependency>`)
		}
	}
	line(`</dependencies></dependencyManagement><dependencies>`)
	for _, artifact := range rootArtifacts {
		if exists(repository, jarPath(artifact, version)) {
			// The old servlet API would shadow the one that Spring Boot's Tomcat brings.
			line(`<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version>`, clouddriverGroupID, artifact,
				version)
			line(`<exclusions><exclusion><groupId>javax.servlet</groupId><artifactId>servlet-api</artifactId></exclusion>`)
			line(`</exclusions></dependency>`)
		}
	}
	line(`</dependencies></project>`)
	return b.String()
}

// repositoryClassPath resolves the class path of a Clouddriver that a repository has.
func (c *Cache) repositoryClassPath(ctx context.Context, repository, local, version string) (string, error) {
	project := classPathPOM(repository, version)
	// A Clouddriver that was rebuilt with the same version may have different dependencies.
	poms := filepath.Join(repository, artifactPath(clouddriverGroupID, "clouddriver-web", version),
		"clouddriver-web-"+version+".pom")
	key, err := Digest([]string{poms}, project, local)
	if err != nil {
		return "", err
	}
	resolve := func(path string) error { return c.resolveClassPath(ctx, version, project, path) }
	for range 2 {
		path, err := c.Once(ctx, "class-path-"+version, key, resolve)
		if err != nil {
			return "", err
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return "", err
		}
		if classPath := strings.TrimSpace(string(content)); isClassPathComplete(classPath) {
			return classPath, nil
		}
		// Maven's local repository was emptied.
		if err := os.Remove(path); err != nil {
			return "", err
		}
	}
	return "", fmt.Errorf("the class path of Clouddriver %s names files that Maven did not leave in %s", version, local)
}

func isClassPathComplete(classPath string) bool {
	for _, jar := range filepath.SplitList(classPath) {
		if _, err := os.Stat(jar); err != nil {
			return false
		}
	}
	return classPath != ""
}

// resolveClassPath writes a project's class path to a file.
func (c *Cache) resolveClassPath(ctx context.Context, version, project, path string) error {
	directory, err := os.MkdirTemp(c.Dir, "resolve-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(directory) }()
	if err := os.WriteFile(filepath.Join(directory, "pom.xml"), []byte(project), 0o644); err != nil {
		return err
	}
	c.reportProgress("resolving the class path of Clouddriver %s with Maven (about 400 jars)", version)
	if err := c.runMaven(ctx, directory, "dependency:build-classpath", "-Dmdep.outputFile="+path); err != nil {
		return fmt.Errorf("the libraries of Clouddriver %s: %w", version, err)
	}
	return nil
}

// runMaven runs goals in a project. It tries offline first, and then online with timeouts, because a registry may hang.
func (c *Cache) runMaven(ctx context.Context, project string, goals ...string) error {
	maven, err := c.Tool(ctx, Maven())
	if err != nil {
		return err
	}
	env, err := c.javaHomeEnv(ctx)
	if err != nil {
		return err
	}
	// Maven exits before the optimizing compiler pays off. The user's options come last, so that they take precedence.
	env = append(env, "MAVEN_OPTS=-XX:TieredStopAtLevel=1 "+os.Getenv("MAVEN_OPTS"))
	local := localRepository()
	arguments := append([]string{"-B", "-q", "-Dstyle.color=never", "-Dmaven.repo.local=" + local}, goals...)
	timeoutCtx, cancel := context.WithTimeout(ctx, mavenTimeout)
	defer cancel()
	if _, err := Run(timeoutCtx, project, env, maven, append(arguments, "--offline",
		"-Daether.offline.protocols=file")...); err == nil {
		return nil
	}
	c.reportProgress("downloading dependencies with Maven")
	arguments = append(arguments, "-Daether.transport.http.connectTimeout=10000",
		"-Daether.transport.http.requestTimeout=60000")
	_, err = Run(timeoutCtx, project, env, maven, arguments...)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("the Maven build timed out after %v; check the network and \"mvn --version\"", mavenTimeout)
	}
	err = explainDiskFull(err, local, "use another local repository (MAVEN_OPTS=-Dmaven.repo.local=DIRECTORY)")
	return explainMavenDownloadError(err)
}

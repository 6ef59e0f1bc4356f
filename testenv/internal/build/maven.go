package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// mavenTimeout limits a Maven build with its downloads. Clouddriver's libraries are about 300 MB.
const mavenTimeout = 15 * time.Minute

// minMavenVersion is the oldest Maven that builds the plugin. It must agree with pom.xml and testenv/preflight.
const minMavenVersion = "3.10"

// Maven returns the Maven in PATH, which downloads Spinnaker and builds the plugin.
func Maven() Tool {
	return Tool{
		Part: "maven", Name: "Maven " + minMavenVersion + " or later", Find: findMaven,
		Advice: "install it from https://maven.apache.org/install.html, and put it first in PATH",
	}
}

func findMaven() (string, error) {
	maven, err := lookPath("mvn")
	if err != nil {
		return "", err
	}

	// Maven needs a JVM to print its version, and the user's JAVA_HOME may be unusable.
	java, err := Java().Find()
	if err != nil {
		return "", fmt.Errorf("%s needs %s: %w", maven, Java().Name, err)
	}
	environment := []string{"JAVA_HOME=" + filepath.Dir(filepath.Dir(java))}
	if err := checkVersion(maven, environment, minMavenVersion); err != nil {
		return "", err
	}
	return maven, nil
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

// runMaven runs goals in a project, with the user's local repository. It tries offline first, because a registry may
// hang.
func (c *Cache) runMaven(ctx context.Context, project string, goals ...string) error {
	// A build exits before the optimizing compiler pays off.
	const jvmOptions = "-XX:TieredStopAtLevel=1"
	local := localRepository()
	if err := c.runMavenWith(ctx, project, local, jvmOptions, append(goals, "--offline")...); err == nil {
		return nil
	}
	c.reportProgress("downloading dependencies with Maven")
	err := c.runMavenWith(ctx, project, local, jvmOptions, goals...)
	return explainDiskFull(err, local, "use another local repository (MAVEN_OPTS=-Dmaven.repo.local=DIRECTORY)")
}

// runMavenWith runs Maven once, with a local repository.
func (c *Cache) runMavenWith(ctx context.Context, project, repository, jvmOptions string, arguments ...string) error {
	maven, err := c.Tool(ctx, Maven())
	if err != nil {
		return err
	}
	env, err := c.javaHomeEnv(ctx)
	if err != nil {
		return err
	}
	// The user's options come last, so that they take precedence.
	env = append(env, "MAVEN_OPTS="+jvmOptions+" "+os.Getenv("MAVEN_OPTS"))
	arguments = append([]string{
		"-B", "-q", "-Dstyle.color=never", "-Dmaven.repo.local=" + repository,
		"-Daether.transport.http.connectTimeout=10000", "-Daether.transport.http.requestTimeout=60000",
	}, arguments...)

	timeoutCtx, cancel := context.WithTimeout(ctx, mavenTimeout)
	defer cancel()
	_, err = Run(timeoutCtx, project, env, maven, arguments...)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("the Maven build timed out after %v; check the network and \"mvn --version\"", mavenTimeout)
	}
	return explainMavenDownloadError(err)
}

package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// minJDKVersion is the oldest JDK that builds the plugin. It must agree with pom.xml and testenv/preflight.
const minJDKVersion = 25

var (
	javaHomePattern = regexp.MustCompile(`(?m)^\s*java\.home = (.+)$`)
	// javaVersionPattern matches the major version in "1.8.0_402", "17.0.9" and "26-ea".
	javaVersionPattern = regexp.MustCompile(`version "(?:1\.)?(\d+)`)
)

// Java returns a JDK of minJDKVersion or later: the first in JAVA_HOME, PATH and the system's JDK directories. The
// tool's path is bin/java in the JDK's home. To run a Spinnaker service, use JavaFor.
func Java() Tool {
	return Tool{
		Part: "java", Name: fmt.Sprintf("JDK %d or later", minJDKVersion),
		Advice: "install it from https://adoptium.net, and set JAVA_HOME",
		Find:   func() (string, error) { return findJava(javaCandidates(), jvm.checkJDK) },
	}
}

// jvm is an installed JDK or JRE.
type jvm struct {
	home    string
	version int
}

// checkJDK returns the reason why j cannot build the plugin, or nil.
func (j jvm) checkJDK() error {
	if j.version < minJDKVersion {
		return fmt.Errorf("%s is Java %d", j.home, j.version)
	}
	if !exists(j.home, "bin/javac") {
		return fmt.Errorf("%s is a JRE without javac", j.home)
	}
	return nil
}

func javaProgram(home string) string { return filepath.Join(home, "bin", "java") }

func javaCandidates() (candidates []string) {
	if home := os.Getenv("JAVA_HOME"); home != "" {
		candidates = append(candidates, javaProgram(home))
	}
	if path, err := lookPath("java"); err == nil {
		candidates = append(candidates, path)
	}
	for _, home := range []string{
		"/usr/lib/jvm/*", "/Library/Java/JavaVirtualMachines/*/Contents/Home",
		"/opt/homebrew/opt/openjdk*", "/usr/local/opt/openjdk*",
	} {
		paths, _ := filepath.Glob(javaProgram(home))
		candidates = append(candidates, paths...)
	}
	return candidates
}

// findJava returns bin/java of the first candidate that passes check. The error explains each rejected candidate.
func findJava(candidates []string, check func(jvm) error) (string, error) {
	if len(candidates) == 0 {
		return "", errors.New("not found in JAVA_HOME, PATH or the system's JDK directories")
	}

	var reasons []string
	for _, candidate := range candidates {
		found, err := probeJava(candidate)
		if err == nil {
			err = check(found)
		}
		if err == nil {
			return javaProgram(found.home), nil
		}
		if !slices.Contains(reasons, err.Error()) {
			reasons = append(reasons, err.Error())
		}
	}
	return "", errors.New(strings.Join(reasons, ", "))
}

// probeJava returns the JVM that a program starts. The program's path does not reveal the home, because it can be a
// launcher. Apple's /usr/bin/java hangs if JAVA_HOME is /usr.
func probeJava(program string) (jvm, error) {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, program, "-XshowSettings:properties", "-version")
	command.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "JAVA_HOME=") })
	command.WaitDelay = probeTimeout
	output, err := command.CombinedOutput()
	if errors.Is(err, os.ErrNotExist) {
		return jvm{}, fmt.Errorf("%s does not exist", program)
	}
	if err != nil {
		return jvm{}, fmt.Errorf("%s does not start (%w)", program, err)
	}

	home := javaHomePattern.FindSubmatch(output)
	major := javaVersionPattern.FindSubmatch(output)
	if home == nil || major == nil {
		return jvm{}, fmt.Errorf("%s does not report its home and version", program)
	}
	number, err := strconv.Atoi(string(major[1]))
	return jvm{home: string(home[1]), version: number}, err
}

// JavaHome returns the home of the JDK that Java selects. It reports why it does not use JAVA_HOME, if that is set.
func (c *Cache) JavaHome(ctx context.Context) (string, error) {
	java, err := c.Tool(ctx, Java())
	if err != nil {
		return "", err
	}

	home := filepath.Dir(filepath.Dir(java))
	preferred := os.Getenv("JAVA_HOME")
	if preferred == "" || preferred == home {
		return home, nil
	}
	if _, reason := findJava([]string{javaProgram(preferred)}, jvm.checkJDK); reason != nil {
		c.reportProgress("using %s instead of JAVA_HOME: %v", home, reason)
	}
	return home, nil
}

// javaHomeEnv returns the environment variables that make Maven use JavaHome.
func (c *Cache) javaHomeEnv(ctx context.Context) ([]string, error) {
	home, err := c.JavaHome(ctx)
	if err != nil {
		return nil, err
	}
	return []string{"JAVA_HOME=" + home}, nil
}

func exists(repository, path string) bool {
	_, err := os.Stat(filepath.Join(repository, path))
	return err == nil
}

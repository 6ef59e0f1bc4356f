package build

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// javaProbeTimeout is how long a JVM may take to print its version.
const javaProbeTimeout = time.Minute

var javaHomePattern = regexp.MustCompile(`(?m)^\s*java\.home = (.+)$`)

// Java returns a Java 17 JDK. Older versions cannot run Clouddriver 2026.2, and newer versions cannot run 1.38. The
// tool's path is bin/java in the JDK's home.
func Java() Tool {
	return Tool{
		Part: "java", Name: "Java 17", Packages: []string{"openjdk-17-jdk-headless"}, Formula: "openjdk@17",
		Find: func() (string, error) {
			for _, candidate := range javaCandidates() {
				if home := probeJavaHome(candidate); home != "" {
					return filepath.Join(home, "bin", "java"), nil
				}
			}
			return "", errors.New("not found in JAVA_HOME, the system's JDK directories or PATH")
		},
	}
}

// firstKorkOnJava17 is the minor version of kork 7 in Spinnaker 1.33, the first release whose images have Java 17.
const firstKorkOnJava17 = 206

var korkJarPattern = regexp.MustCompile(`/kork-core-7\.(\d+)\.[^/]*\.jar`)

// NeedsJava11 reports whether classPath belongs to a service of Spinnaker 1.32 or earlier. Each service had its own
// version numbers, so the shared library kork identifies the release.
func NeedsJava11(classPath string) bool {
	found := korkJarPattern.FindStringSubmatch(classPath)
	if found == nil {
		return false
	}
	minor, err := strconv.Atoi(found[1])
	return err == nil && minor < firstKorkOnJava17
}

// JavaFor returns the java program for a Spinnaker service, in the version that the service's official image has.
func (c *Cache) JavaFor(ctx context.Context, classPath string) (string, error) {
	if !NeedsJava11(classPath) {
		return c.Tool(ctx, Java())
	}
	dir, err := c.findPrebuilt(ctx, prebuiltPackage{name: "openjdk", version: "11.0.30", versionLimit: "12.0.0",
		programs: []string{"java"}})
	if err != nil {
		return "", err
	}
	if dir == "" {
		return "", &MissingError{
			Part:  "java",
			Text:  "Spinnaker 1.32 and earlier need Java 11 (put 11.0.30 or a later update, or micromamba, on PATH)",
			Cause: errors.New("not found on PATH"),
		}
	}
	return filepath.Join(dir, "java"), nil
}

func javaCandidates() (candidates []string) {
	if home := os.Getenv("JAVA_HOME"); home != "" {
		candidates = append(candidates, filepath.Join(home, "bin", "java"))
	}
	for _, home := range []string{
		"/usr/lib/jvm/*17*", "/Library/Java/JavaVirtualMachines/*17*/Contents/Home",
		"/opt/homebrew/opt/openjdk@17", "/usr/local/opt/openjdk@17",
	} {
		paths, _ := filepath.Glob(home + "/bin/java")
		candidates = append(candidates, paths...)
	}
	if path, err := lookPath("java"); err == nil {
		candidates = append(candidates, path)
	}
	return candidates
}

// probeJavaHome returns the home of the JVM that a program starts, or "" unless that is Java 17. The program's path
// does not reveal the home, because it can be a launcher. Apple's /usr/bin/java hangs if JAVA_HOME is /usr.
func probeJavaHome(program string) string {
	ctx, cancel := context.WithTimeout(context.Background(), javaProbeTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, program, "-XshowSettings:properties", "-version")
	command.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "JAVA_HOME=") })
	command.WaitDelay = javaProbeTimeout
	output, err := command.CombinedOutput()
	home := javaHomePattern.FindSubmatch(output)
	if err != nil || home == nil || !strings.Contains(string(output), `version "17`) {
		return ""
	}
	return string(home[1])
}

// javaHomeEnv returns the environment variables that make Maven use Java 17.
func (c *Cache) javaHomeEnv(ctx context.Context) ([]string, error) {
	java, err := c.Tool(ctx, Java())
	if err != nil {
		return nil, err
	}
	return []string{"JAVA_HOME=" + filepath.Dir(filepath.Dir(java))}, nil
}

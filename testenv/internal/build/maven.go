package build

import (
	"fmt"
	"path/filepath"
)

// minMavenVersion is the oldest Maven that builds the plugin. It must agree with pom.xml and testenv/preflight.
const minMavenVersion = "3.10"

// Maven returns the Maven in PATH, which resolves class paths and builds the plugin.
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

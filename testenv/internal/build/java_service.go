package build

import (
	"archive/zip"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// minServiceJava is the Java version in the images of the oldest supported Spinnaker.
	minServiceJava = 11
	// classVersionOffset is the difference between a class file's major version and its Java version.
	classVersionOffset = 44
	// firstKorkOnJava17 is the minor version of kork 7 in Spinnaker 1.33, the first release whose images have Java 17.
	firstKorkOnJava17 = 206
)

var korkJarPattern = regexp.MustCompile(`/kork-core-7\.(\d+)\.[^/]*\.jar`)

// ServiceJava is the Java that runs a Spinnaker service.
type ServiceJava struct {
	// Program is the path of bin/java.
	Program string
	// Target is the Java version that the service was compiled for. Program can be newer.
	Target int
}

// TargetsJava11 reports whether the service was compiled for a Java that lets libraries access JDK internals, and that
// cannot write a class archive at exit.
func (j ServiceJava) TargetsJava11() bool { return j.Target <= 11 }

// JavaFor returns the Java for the service with a class path and a main class. A Spinnaker service gets the version
// that it was compiled for, because its Groovy and Spring may reject a newer one. The plugin host gets the JDK that
// builds the plugin.
func (c *Cache) JavaFor(ctx context.Context, classPath, main string) (ServiceJava, error) {
	target, err := readTargetJava(classPath, main)
	if err != nil {
		return ServiceJava{}, err
	}

	java := ServiceJava{Target: target}
	switch {
	case main == hostMain:
		java.Program, err = c.Tool(ctx, Java())
	case java.TargetsJava11() && hasKorkForJava17(classPath):
		// Spinnaker 1.33 to 1.35 have the same class file version as 1.32, but their images have Java 17.
		java.Program, err = c.findJavaVersion(ctx, 17)
	default:
		java.Program, err = c.findJavaVersion(ctx, max(target, minServiceJava))
	}
	return java, err
}

func hasKorkForJava17(classPath string) bool {
	found := korkJarPattern.FindStringSubmatch(classPath)
	if found == nil {
		return false
	}
	minor, err := strconv.Atoi(found[1])
	return err == nil && minor >= firstKorkOnJava17
}

// readTargetJava returns the Java version of the newest class in the jar that has the main class. The main class alone
// is not enough, because the Groovy and Kotlin compilers can have an older target than javac.
func readTargetJava(classPath, main string) (int, error) {
	mainFile := strings.ReplaceAll(main, ".", "/") + ".class"
	for _, jar := range filepath.SplitList(classPath) {
		target, err := readJarTarget(jar, mainFile)
		if err != nil {
			return 0, fmt.Errorf("read the class files of %s: %w", jar, err)
		}
		if target != 0 {
			return target, nil
		}
	}
	return 0, fmt.Errorf("cannot select a Java version: no jar on the class path has %s", main)
}

// readJarTarget returns the Java version of the newest class in a jar, or 0 if the jar lacks mainFile.
func readJarTarget(jar, mainFile string) (int, error) {
	archive, err := zip.OpenReader(jar)
	if err != nil {
		return 0, err
	}
	defer archive.Close()
	if !slices.ContainsFunc(archive.File, func(file *zip.File) bool { return file.Name == mainFile }) {
		return 0, nil
	}

	target := 0
	for _, file := range archive.File {
		// An older Java ignores the classes that META-INF has for newer versions.
		if !strings.HasSuffix(file.Name, ".class") || strings.HasPrefix(file.Name, "META-INF/") {
			continue
		}
		class, err := fs.ReadFile(archive, file.Name)
		if err != nil {
			return 0, err
		}
		var header struct {
			Magic        uint32
			Minor, Major uint16
		}
		if _, err := binary.Decode(class, binary.BigEndian, &header); err != nil {
			return 0, fmt.Errorf("%s: %w", file.Name, err)
		}
		target = max(target, int(header.Major)-classVersionOffset)
	}
	return target, nil
}

// findJavaVersion returns bin/java in the home of a Java version. Each Debian release has packages for only one or two
// versions, so conda-forge is tried first.
func (c *Cache) findJavaVersion(ctx context.Context, major int) (string, error) {
	check := func(j jvm) error {
		if j.version != major {
			return fmt.Errorf("%s is Java %d", j.home, j.version)
		}
		return nil
	}
	find := func() (string, error) { return findJava(javaCandidates(), check) }
	if java, err := find(); err == nil {
		return java, nil
	}

	dir, err := c.findPrebuilt(ctx, prebuiltPackage{name: "openjdk", version: condaJavaVersion(major),
		versionLimit: fmt.Sprintf("%d.0.0", major+1), programs: []string{"java"}})
	if err != nil {
		return "", err
	}
	if dir != "" {
		return findJava([]string{filepath.Join(dir, "java")}, check)
	}

	name := fmt.Sprintf("Java %d", major)
	debianPackage := fmt.Sprintf("openjdk-%d-jdk-headless", major)
	java, err := c.Tool(ctx, Tool{Part: "java", Name: name, Packages: []string{debianPackage}, Find: find})
	if missing, ok := errors.AsType[*MissingError](err); ok {
		missing.Text = "this Spinnaker release needs " + name + " (set JAVA_HOME, put micromamba on PATH, " +
			"or install " + debianPackage + " if your distribution has it)"
	}
	return java, err
}

// condaJavaVersion returns the update of a Java version to install from conda-forge. A version without a pin gets its
// first update, so that a new Spinnaker release needs no edit here.
func condaJavaVersion(major int) string {
	pinned := map[int]string{11: "11.0.30", 17: "17.0.18", 25: "25.0.2"}
	if update, ok := pinned[major]; ok {
		return update
	}
	return fmt.Sprintf("%d.0.1", major)
}

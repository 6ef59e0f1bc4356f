package build

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// PublishedRelease is the Spinnaker release that the lock files in testenv/spinnaker pin.
const PublishedRelease = "2026.4.3"

// PublishedServices returns the services of PublishedRelease that have a lock file.
func PublishedServices() []string { return []string{"clouddriver", "fiat", "front50", "gate", "orca"} }

// startScript is a distribution's bin/SERVICE. Like the official one, it defines the order of the class path, and
// imports the configuration that an installation mounts.
const startScript = `#!/bin/sh
home=${0%%/*}/..
exec "$JAVA_HOME/bin/java" -Dspring.config.import=optional:/opt/spinnaker/config/ $JAVA_OPTS -cp "%s" %s "$@"
`

// published returns a service of PublishedRelease. The first call downloads its jars and verifies their checksums.
func (c *Cache) published(ctx context.Context, service string) (*Distribution, error) {
	pins := filepath.Join(c.Root, "testenv", "spinnaker")
	lockFile, defaultsFile := filepath.Join(pins, service+".lock"), filepath.Join(pins, service+".yml")
	key, err := Digest([]string{lockFile, defaultsFile}, startScript)
	if err != nil {
		return nil, err
	}

	home, err := c.Once(ctx, service, key, func(home string) error {
		jars, err := readLockFile(lockFile)
		if err != nil {
			return err
		}
		if err := c.installJars(ctx, jars, filepath.Join(home, "lib")); err != nil {
			return fmt.Errorf("download %s %s: %w", service, PublishedRelease, err)
		}
		if err := installStartScript(home, service, jars); err != nil {
			return err
		}
		return installDefaults(home, defaultsFile)
	})
	if err != nil {
		return nil, err
	}
	return readDistribution(service, home)
}

func installStartScript(home, service string, jars []pinnedJar) error {
	classPath := []string{"$home/config"}
	for _, jar := range jars {
		classPath = append(classPath, "$home/lib/"+jar.fileName)
	}
	script := fmt.Appendf(nil, startScript, strings.Join(classPath, ":"), mainClass(service))

	if err := os.Mkdir(filepath.Join(home, "bin"), 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(home, "bin", service), script, 0o755)
}

// installDefaults adds the default configuration, which the official distribution has and the published jars lack.
func installDefaults(home, defaultsFile string) error {
	defaults, err := os.ReadFile(defaultsFile)
	if err != nil {
		return err
	}
	if err := os.Mkdir(filepath.Join(home, "config"), 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(home, "config", filepath.Base(defaultsFile)), defaults, 0o644)
}

package build

import (
	"context"
	"os"
	"path/filepath"
	"strings"
)

// hookCheckSources is the package of the hook check, relative to the plugin's directory.
const hookCheckSources = "src/test/java/io/fairlead/clouddriver/hooks"

// BrokenHooks describes each hook of the plugin that does not resolve in a Clouddriver. It starts no Clouddriver, and
// runs on the JDK that builds the plugin.
func (c *Cache) BrokenHooks(ctx context.Context, clouddriver *Clouddriver) ([]string, error) {
	java, err := c.Tool(ctx, Java())
	if err != nil {
		return nil, err
	}
	plugin, err := c.PluginJar(ctx)
	if err != nil {
		return nil, err
	}
	module := filepath.Join(c.Root, "plugin-descriptor")
	check, err := c.buildHookCheck(ctx, module)
	if err != nil {
		return nil, err
	}

	directory, err := os.MkdirTemp(c.Dir, "hooks-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(directory) }()
	classPathFile := filepath.Join(directory, "class-path")
	if err := os.WriteFile(classPathFile, []byte(clouddriver.ClassPath), 0o644); err != nil {
		return nil, err
	}

	output, err := Run(ctx, check, nil, java, "-XX:TieredStopAtLevel=1", "-cp", "test-classes:dependency/*",
		"io.fairlead.clouddriver.hooks.HookCheck", plugin, filepath.Join(module, "hooks.txt"), clouddriver.Release,
		classPathFile)
	return strings.FieldsFunc(output, func(r rune) bool { return r == '\n' }), err
}

// buildHookCheck returns a directory with the classes and libraries of the hook check. It builds a copy of the sources,
// so that it does not interfere with a build in the work tree.
func (c *Cache) buildHookCheck(ctx context.Context, module string) (string, error) {
	pomFile, sources := filepath.Join(module, "pom.xml"), filepath.Join(module, hookCheckSources)
	key, err := Digest([]string{pomFile, sources})
	if err != nil {
		return "", err
	}
	return c.Once(ctx, "hook-check", key, func(path string) error {
		c.reportProgress("building the hook check with Maven")
		directory, err := os.MkdirTemp(c.Dir, "hook-check-")
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(directory) }()
		if err := os.CopyFS(filepath.Join(directory, hookCheckSources), os.DirFS(sources)); err != nil {
			return err
		}
		pom, err := os.ReadFile(pomFile)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(directory, "pom.xml"), pom, 0o644); err != nil {
			return err
		}

		err = c.runMaven(ctx, directory, "test-compile", "dependency:copy-dependencies",
			"-DincludeGroupIds=org.ow2.asm")
		if err != nil {
			return err
		}
		return os.Rename(filepath.Join(directory, "target"), path)
	})
}

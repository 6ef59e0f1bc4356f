package build

import (
	"context"
	"os"
	"path/filepath"
)

// minNodeJSVersion is the oldest accepted Node.js. It must agree with package.json and testenv/preflight.
const minNodeJSVersion = "26"

// NodeJS returns the directory that contains node and npm. It uses PATH, and then conda-forge.
func (c *Cache) NodeJS(ctx context.Context) (string, error) {
	dir, notFound := findNodeJS()
	if notFound == nil {
		return dir, nil
	}
	dir, err := c.findPrebuilt(ctx,
		prebuiltPackage{name: "nodejs", version: "26.10.0", versionLimit: "27.0.0", programs: []string{"node", "npm"}})
	if err != nil || dir != "" {
		return dir, err
	}

	tool := Tool{
		Part: "npm", Name: "Node.js " + minNodeJSVersion + " or later",
		Advice: "install it from https://nodejs.org, or put micromamba on PATH",
	}
	return "", tool.missingError(notFound)
}

// findNodeJS returns the directory of the npm in PATH, if the node next to it is recent enough.
func findNodeJS() (string, error) {
	npm, err := lookPath("npm")
	if err != nil {
		return "", err
	}
	dir := filepath.Dir(npm)
	if err := checkVersion(filepath.Join(dir, "node"), nil, minNodeJSVersion); err != nil {
		return "", err
	}
	return dir, nil
}

func (c *Cache) runNPM(ctx context.Context, dir string, arguments ...string) error {
	bin, err := c.NodeJS(ctx)
	if err != nil {
		return err
	}
	env := []string{"PATH=" + bin + string(os.PathListSeparator) + os.Getenv("PATH")}
	_, err = Run(ctx, dir, env, filepath.Join(bin, "npm"), arguments...)
	return err
}

// NodeModules returns a node_modules directory with the packages that check and test the Deck plugin.
func (c *Cache) NodeModules(ctx context.Context) (string, error) {
	if err := c.Scope.RequireFull("npm packages"); err != nil {
		return "", err
	}
	sources := filepath.Join(c.Root, "plugin-descriptor", "deck")
	files := []string{filepath.Join(sources, "package.json"), filepath.Join(sources, "package-lock.json")}
	key, err := Digest(files)
	if err != nil {
		return "", err
	}
	dir, err := c.Once(ctx, "node-modules", key, func(dir string) error {
		c.reportProgress("installing npm packages")
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
		if _, err := Run(ctx, dir, nil, "cp", append(files, ".")...); err != nil {
			return err
		}
		return c.runNPM(ctx, dir, "ci", "--ignore-scripts", "--no-audit", "--no-fund")
	})
	return filepath.Join(dir, "node_modules"), err
}

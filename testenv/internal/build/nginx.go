package build

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
)

// Nginx returns the path of an nginx that supports the configuration in docs/reference/access.md.
func (c *Cache) Nginx(ctx context.Context) (string, error) {
	nginx := prebuiltPackage{name: "nginx", version: "1.31.1", versionLimit: "2.0.0", programs: []string{"nginx"}}
	// nginx has no --version flag, so findPrebuilt never accepts the one on PATH.
	if path, err := lookPath("nginx"); err == nil {
		if output, err := exec.CommandContext(ctx, path, "-v").CombinedOutput(); err == nil &&
			nginx.accepts(string(output)) {
			return path, nil
		}
	}
	dir, err := c.findPrebuilt(ctx, nginx)
	if err != nil {
		return "", err
	}
	if dir == "" {
		return "", &MissingError{
			Part:  "nginx",
			Text:  "nginx " + nginx.version + " or later is missing (install it, or put micromamba on PATH)",
			Cause: errors.New("not found on PATH"),
		}
	}
	// bin/nginx is a wrapper script that overrides the prefix directory.
	return filepath.Join(dir, "..", "sbin", "nginx"), nil
}

package build

import (
	"context"
	"os"
	"path/filepath"
)

// axePackage is the npm package with the accessibility rules for console pages. It has a different license, so it is
// downloaded and never committed.
const axePackage = "axe-core@4.14.2"

// Axe returns the path of the axe-core script.
func (c *Cache) Axe(ctx context.Context) (string, error) {
	if err := c.Scope.RequireFull("axe-core"); err != nil {
		return "", err
	}
	key, err := Digest(nil, axePackage)
	if err != nil {
		return "", err
	}
	dir, err := c.Once(ctx, "axe", key, func(path string) error {
		err := os.MkdirAll(path, 0o755)
		if err == nil {
			err = c.runNPM(ctx, path, "pack", "--silent", axePackage)
		}
		if err == nil {
			_, err = Run(ctx, path, nil, "sh", "-c", "tar -xzf axe-core-*.tgz package/axe.min.js")
		}
		if err != nil {
			return &MissingError{Part: "axe", Text: "axe-core is missing, and npm did not fetch it", Cause: err}
		}
		return nil
	})
	return filepath.Join(dir, "package", "axe.min.js"), err
}

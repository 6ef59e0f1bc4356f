package build

import (
	"context"
	"os"
	"path/filepath"
)

// axe is the package whose rules pages are checked by. Its licence is not ours: it is fetched, and never part of the
// work tree.
const axePackage = "axe-core@4.10.3"

// Axe returns the file of axe-core.
func (c *Cache) Axe(ctx context.Context) (string, error) {
	key, err := Digest(nil, axePackage)
	if err != nil {
		return "", err
	}
	dir, err := c.Once(ctx, "axe", key, func(path string) error {
		err := os.MkdirAll(path, 0o755)
		if err == nil {
			_, err = Run(ctx, path, nil, "npm", "pack", "--silent", axePackage)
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

package build

import (
	"context"
	"errors"
	"path/filepath"
)

// ImageKubectl returns the path of kubectl 1.22, which is the default in Clouddriver's official images.
func (c *Cache) ImageKubectl(ctx context.Context) (string, error) {
	dir, err := c.findPrebuilt(ctx, prebuiltPackage{
		name: "kubernetes-client", version: "1.22.4", versionLimit: "1.23.0", programs: []string{"kubectl"},
		// Without --client, kubectl would contact the cluster of the user's current context.
		versionArg: "version --client",
	})
	if err != nil {
		return "", err
	}
	if dir == "" {
		return "", &MissingError{
			Part:  "kubectl-1.22",
			Text:  "kubectl 1.22 is missing (put it or micromamba on PATH)",
			Cause: errors.New("not found on PATH"),
		}
	}
	return filepath.Join(dir, "kubectl"), nil
}

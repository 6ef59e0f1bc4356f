package build

import (
	"context"
	"path/filepath"
)

// VaultProgram is a program that runs a Vault server.
type VaultProgram struct {
	Path string
	// Prebuilt reports whether the program is a released Vault binary rather than testenv/vault.
	Prebuilt bool
}

// VaultProgram returns a released Vault binary if one is available, and otherwise builds testenv/vault.
func (c *Cache) VaultProgram(ctx context.Context) (VaultProgram, error) {
	dir, err := c.findPrebuilt(ctx, prebuiltPackage{
		name: "vault", version: "1.21.4", versionLimit: "2.0.0", programs: []string{"vault"},
	})
	if err != nil {
		return VaultProgram{}, err
	}
	if dir != "" {
		return VaultProgram{Path: filepath.Join(dir, "vault"), Prebuilt: true}, nil
	}
	path, err := c.Go(ctx, Vault())
	return VaultProgram{Path: path}, err
}

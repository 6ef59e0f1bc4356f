package main

import (
	"slices"
	_ "unsafe" // go:linkname

	"github.com/hashicorp/vault/sdk/framework"
	"github.com/hashicorp/vault/sdk/helper/consts"
	"github.com/hashicorp/vault/vault"
)

// registry lists the built-in plugins. Without a registry, Vault dereferences nil on every mount.
type registry struct{}

// Keys returns the names of the plugins of a type.
func (registry) Keys(t consts.PluginType) []string {
	switch t {
	case consts.PluginTypeSecrets:
		return []string{"kv"}
	case consts.PluginTypeCredential:
		return []string{"userpass", "approle", "kubernetes"}
	default:
		return nil
	}
}

// Contains reports whether a plugin is built in.
func (r registry) Contains(name string, t consts.PluginType) bool {
	return slices.Contains(r.Keys(t), name)
}

// Get returns a placeholder factory. It is never called, because the core is configured with the real factories.
func (r registry) Get(name string, t consts.PluginType) (func() (any, error), bool) {
	return func() (any, error) { return nil, nil }, r.Contains(name, t)
}

// DeprecationStatus reports every plugin as supported.
func (registry) DeprecationStatus(string, consts.PluginType) (consts.DeprecationStatus, bool) {
	return consts.Supported, true
}

// IsBuiltinEntPlugin returns false, because no plugin belongs to Vault Enterprise.
func (registry) IsBuiltinEntPlugin(string, consts.PluginType) bool { return false }

// entPaths returns stubs for Vault Enterprise features. In v1.14.1 they declare a CreateOperation without an
// ExistenceCheck, which makes the SDK version used here panic on the first request to sys/.
//
//go:linkname entPaths github.com/hashicorp/vault/vault.entPaths
var entPaths func(*vault.SystemBackend) []*framework.Path

func init() { entPaths = func(*vault.SystemBackend) []*framework.Path { return nil } }

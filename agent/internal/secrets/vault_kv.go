package secrets

import (
	"context"
	"errors"
	"path"
	"strings"

	"github.com/hashicorp/vault/api"
)

// readKV reads a secret from a KV engine of version 1 or 2. As in Armory's references, the mount can end anywhere in
// engine/secret, and can be followed by the "data" of Vault's HTTP API.
func (c *vaultClient) readKV(ctx context.Context, t vaultToken, engine, secret string) (map[string]any, error) {
	client, err := c.clientWithToken(t)
	if err != nil {
		return nil, err
	}
	fullPath := path.Join("/", engine, secret)
	mount, version, err := c.findMount(ctx, client, path.Join("/", engine)+"/", fullPath)
	if err != nil {
		return nil, err
	}
	var read *api.KVSecret
	if secret = strings.TrimPrefix(fullPath, mount); version == 2 {
		read, err = client.KVv2(strings.Trim(mount, "/")).Get(ctx, strings.TrimPrefix(secret, "data/"))
	} else {
		read, err = client.KVv1(strings.Trim(mount, "/")).Get(ctx, secret)
	}
	if err == nil && read.Data != nil {
		return read.Data, nil
	}
	c.mu.Lock()
	delete(c.kvVersions, mount) // The engine may have been remounted with a different version.
	c.mu.Unlock()
	// Vault returns a response without data if the secret's latest version was deleted.
	if err == nil || errors.Is(err, api.ErrSecretNotFound) {
		return nil, ErrNotFound
	}
	return nil, err
}

// findMount returns the mount and the version of the KV engine that holds fullPath. engine and mount start and end with
// a slash. It uses the same endpoint as the Vault CLI, which any token with access to a path under the mount can call.
func (c *vaultClient) findMount(ctx context.Context, client *api.Client, engine,
	fullPath string) (mount string, version int, err error) {
	if mount, version = c.cachedMount(fullPath); version != 0 {
		return mount, version, nil
	}
	response, err := client.Logical().ReadWithContext(ctx, mountsPath+fullPath)
	if err != nil {
		return "", 0, err
	}
	mount, version = engine, 1
	if response != nil {
		if options, ok := response.Data["options"].(map[string]any); ok && options["version"] == "2" {
			version = 2
		}
		// The reported path omits any namespace at the start of fullPath.
		reported, _ := response.Data["path"].(string)
		if namespace, _, ok := strings.Cut(fullPath, "/"+reported); ok && !strings.HasSuffix(engine, "/"+reported) {
			mount = namespace + "/" + reported
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kvVersions[mount] = version
	return mount, version, nil
}

// cachedMount returns version 0 if no known mount holds fullPath.
func (c *vaultClient) cachedMount(fullPath string) (mount string, version int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for dir := path.Dir(fullPath); dir != "/" && version == 0; dir = path.Dir(dir) {
		mount, version = dir+"/", c.kvVersions[dir+"/"]
	}
	return mount, version
}

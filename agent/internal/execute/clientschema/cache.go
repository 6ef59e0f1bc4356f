package clientschema

import (
	"sync"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

const (
	maxCacheBytes   = 8 << 20
	maxCacheEntries = 1024
)

// schemaCache holds the encoded schemas of all accounts. It evicts arbitrary entries when it is full.
type schemaCache struct {
	mu         sync.Mutex
	entries    map[cacheKey]cacheEntry
	totalBytes int
}

type cacheKey struct {
	validator *Validator
	kind      schema.GroupVersionKind
}

type cacheEntry struct {
	// etag identifies the document that schema is from.
	etag   string
	schema kindSchema
}

func (e cacheEntry) size() int {
	size := len(e.etag)
	for name, encoded := range e.schema.definitions {
		size += len(name) + len(encoded)
	}
	return size
}

func (c *schemaCache) get(key cacheKey) (cacheEntry, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry, found := c.entries[key]
	return entry, found
}

func (c *schemaCache) put(key cacheKey, entry cacheEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.totalBytes += entry.size() - c.entries[key].size()
	c.entries[key] = entry

	for evictedKey, evicted := range c.entries {
		if c.totalBytes <= maxCacheBytes && len(c.entries) <= maxCacheEntries {
			return
		}
		c.totalBytes -= evicted.size()
		delete(c.entries, evictedKey)
	}
}

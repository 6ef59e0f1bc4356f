// Package clientschema validates manifests as kubectl 1.22 does: on the client, against the cluster's OpenAPI v2
// document. That document cannot express all of a CRD's schema, so this validation misses some unknown fields.
//
// Invariants:
//   - Memory use does not grow with the document, which can exceed the agent's memory limit, or with the number of
//     accounts.
//   - The API server confirms a cached schema before each use, and accounts never share a schema.
//   - An unreadable document is an error. A kind that a complete document lacks is valid, as it is for kubectl.
package clientschema

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/semaphore"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

const (
	// maxDownloads limits the concurrent downloads of all accounts. Each account can have only one of them.
	maxDownloads = 4
	// downloadTimeout limits how long a stalled API server can delay other accounts.
	downloadTimeout = time.Minute
	// mediaType is the format that kubectl requests.
	mediaType = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"
)

// Pool holds the cache and the limits that all validators of a process share.
type Pool struct {
	downloads *semaphore.Weighted
	// decoding admits one validation at a time, because a decoded schema takes many times its encoded size.
	decoding *semaphore.Weighted
	cache    schemaCache
}

// NewPool returns a pool with an empty cache.
func NewPool() *Pool {
	return &Pool{
		downloads: semaphore.NewWeighted(maxDownloads),
		decoding:  semaphore.NewWeighted(1),
		cache:     schemaCache{entries: map[cacheKey]cacheEntry{}},
	}
}

// Validator validates the manifests of one account. It is safe for concurrent use.
type Validator struct {
	pool *Pool
	lock *semaphore.Weighted
}

// NewValidator returns a validator for one account.
func (p *Pool) NewValidator() *Validator {
	return &Validator{pool: p, lock: semaphore.NewWeighted(1)}
}

// Source is the location of a cluster's OpenAPI v2 document.
type Source struct {
	Client *http.Client
	URL    string
}

// IsValid reports whether kubectl 1.22 would send manifest to the API server.
func (v *Validator) IsValid(ctx context.Context, source Source, manifest *unstructured.Unstructured) (bool, error) {
	if err := v.lock.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer v.lock.Release(1)

	if err := v.pool.downloads.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer v.pool.downloads.Release(1)
	found, err := v.loadSchema(ctx, source, manifest.GroupVersionKind())
	if err != nil {
		return false, err
	}

	if err := v.pool.decoding.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer v.pool.decoding.Release(1)
	return found.accepts(manifest)
}

// loadSchema returns the current schema of kind. It downloads the document only if the document has changed.
func (v *Validator) loadSchema(ctx context.Context, source Source, kind schema.GroupVersionKind) (kindSchema, error) {
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, source.URL, nil)
	if err != nil {
		return kindSchema{}, err
	}
	request.Header.Set("Accept", mediaType)
	key := cacheKey{validator: v, kind: kind}
	cached, isCached := v.pool.cache.get(key)
	if isCached {
		request.Header.Set("If-None-Match", cached.etag)
	}

	response, err := source.Client.Do(request)
	if err != nil {
		return kindSchema{}, err
	}
	defer response.Body.Close()
	if isCached && response.StatusCode == http.StatusNotModified {
		return cached.schema, nil
	}
	if response.StatusCode != http.StatusOK {
		return kindSchema{}, fmt.Errorf("the API server responded with status %d", response.StatusCode)
	}

	found, err := extractSchema(response.Body, kind)
	if err != nil {
		return kindSchema{}, err
	}
	if etag := response.Header.Get("ETag"); etag != "" {
		v.pool.cache.put(key, cacheEntry{etag: etag, schema: found})
	}
	return found, nil
}

package execute

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/openapi"
	"k8s.io/client-go/openapi3"
	"k8s.io/kube-openapi/pkg/handler3"
	"k8s.io/kube-openapi/pkg/spec3"
	"k8s.io/kube-openapi/pkg/validation/spec"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/execute/clientschema"
)

const (
	// maxCachedSchemas limits the parsed documents in the cache. Each takes several megabytes, and a fleet needs few:
	// apps/v1, v1, batch/v1 and networking.k8s.io/v1, for two or three Kubernetes versions.
	maxCachedSchemas = 16
	// openAPIIndexTTL is how long an account's OpenAPI index is cached. kubectl reads the index for every apply, and a
	// schema can change without any other sign. The TTL is just long enough for the applies of one stage to share a
	// read.
	openAPIIndexTTL = 5 * time.Second
)

// schemaDigest identifies a parsed document. It includes the group and version, because the parsed document describes
// only their kinds, whatever else the content has.
type schemaDigest struct {
	groupVersion schema.GroupVersion
	sum          [sha256.Size]byte
}

// SchemaCache caches the OpenAPI documents that apply needs to merge lists. Accounts share parsed documents by content
// digest. Each account still downloads the content itself, so one API server cannot poison the cache of other accounts.
type SchemaCache struct {
	validators *clientschema.Pool

	// parseMu ensures that only one document is parsed at a time. It must be acquired before mu.
	parseMu sync.Mutex

	mu       sync.Mutex
	byDigest map[schemaDigest]*cachedSchema
	// lruClock is a logical clock for LRU eviction.
	lruClock uint64
}

type cachedSchema struct {
	document     openapi3.Resources
	lastUsedTick uint64
}

// NewSchemaCache returns an empty cache.
func NewSchemaCache() *SchemaCache {
	return &SchemaCache{validators: clientschema.NewPool(), byDigest: map[schemaDigest]*cachedSchema{}}
}

func (s *SchemaCache) get(d schemaDigest) openapi3.Resources {
	s.mu.Lock()
	defer s.mu.Unlock()
	cached, ok := s.byDigest[d]
	if !ok {
		return nil
	}
	s.lruClock++
	cached.lastUsedTick = s.lruClock
	return cached.document
}

func (s *SchemaCache) put(d schemaDigest, document openapi3.Resources) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lruClock++
	s.byDigest[d] = &cachedSchema{document: document, lastUsedTick: s.lruClock}
	for len(s.byDigest) > maxCachedSchemas {
		var oldest schemaDigest
		oldestUse := s.lruClock + 1
		for d, cached := range s.byDigest {
			if cached.lastUsedTick < oldestUse {
				oldest, oldestUse = d, cached.lastUsedTick
			}
		}
		delete(s.byDigest, oldest)
	}
}

// parse returns the parsed document for content. Only one document is parsed at a time, because parsing takes several
// times the document's size in memory, and concurrent callers usually need the same document.
func (s *SchemaCache) parse(gv schema.GroupVersion, content []byte) (openapi3.Resources, schemaDigest, error) {
	d := schemaDigest{groupVersion: gv, sum: sha256.Sum256(content)}
	s.parseMu.Lock()
	defer s.parseMu.Unlock()
	if document := s.get(d); document != nil {
		return document, d, nil
	}

	source := &downloadedDocument{apiPath: indexKey(gv), content: content}
	document := openapi3.NewRootAndResources(source)
	if _, err := document.SchemasForGV(gv); err != nil {
		return nil, d, err
	}
	source.content = nil // The first lookup has parsed the content, and later lookups use that result.
	s.put(d, document)
	return document, d, nil
}

// downloadedDocument is an openapi.Client with a single document, which lets client-go parse and index that document.
type downloadedDocument struct {
	apiPath string
	content []byte
}

func (d *downloadedDocument) Paths() (map[string]openapi.GroupVersion, error) {
	return map[string]openapi.GroupVersion{d.apiPath: d}, nil
}

func (d *downloadedDocument) Schema(string) ([]byte, error) { return d.content, nil }

// ServerRelativeURL returns a constant, because client-go parses a document again if its URL is empty or has changed.
func (d *downloadedDocument) ServerRelativeURL() string { return d.apiPath }

// accountSchemas is one account's view of the shared schema cache.
type accountSchemas struct {
	sharedCache *SchemaCache
	validator   *clientschema.Validator
	// crdWrittenAt is when an operation of the account last wrote a CRD, or nil.
	crdWrittenAt atomic.Pointer[time.Time]
	// indexTTL is openAPIIndexTTL. Tests change it.
	indexTTL time.Duration
	// downloadLock is a one-slot semaphore that is held during a download. The account's other operations wait for the
	// result.
	downloadLock chan struct{}

	mu sync.Mutex
	// urlsByAPIPath maps a key such as "apis/apps/v1" to the document's URL, which includes a hash of the content.
	urlsByAPIPath map[string]string
	indexReadAt   time.Time
	// digestsByURL maps each URL to the digest of the content that this account downloaded.
	digestsByURL map[string]schemaDigest
}

func newAccountSchemas(store *SchemaCache) *accountSchemas {
	return &accountSchemas{sharedCache: store, indexTTL: openAPIIndexTTL, downloadLock: make(chan struct{}, 1),
		digestsByURL: map[string]schemaDigest{}, validator: store.validators.NewValidator()}
}

// lookup returns the URL of the OpenAPI document for gv, and the document itself if it is cached. Both results are
// empty if the account's OpenAPI index had expired at the time neededAt.
func (a *accountSchemas) lookup(gv schema.GroupVersion, neededAt time.Time) (documentURL string,
	document openapi3.Resources) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if neededAt.Sub(a.indexReadAt) > a.indexTTL {
		return "", nil
	}
	documentURL = a.urlsByAPIPath[indexKey(gv)]
	if d, ok := a.digestsByURL[documentURL]; ok {
		document = a.sharedCache.get(d)
	}
	return documentURL, document
}

func indexKey(gv schema.GroupVersion) string {
	if gv.Group == "" {
		return "api/" + gv.Version
	}
	return "apis/" + gv.String()
}

// openAPIRoot implements openapi3.RootAndResources for one account, using the operation's client.
type openAPIRoot struct {
	ctx     context.Context // ctx is the context of the operation that needs the documents.
	schemas *accountSchemas
	client  *cluster.Client
	// createdAt is when the apply started. The index does not expire during an apply.
	createdAt time.Time
}

var _ openapi3.RootAndResources = openAPIRoot{}

// GetConsumes implements openapi3.Resources.
func (r openAPIRoot) GetConsumes(gvk schema.GroupVersionKind, operation string) ([]string, error) {
	document, err := r.loadDocument(gvk.GroupVersion())
	if err != nil {
		return nil, err
	}
	return document.GetConsumes(gvk, operation)
}

// SchemaForGVK implements openapi3.Resources.
func (r openAPIRoot) SchemaForGVK(gvk schema.GroupVersionKind) (*spec.Schema, error) {
	document, err := r.loadDocument(gvk.GroupVersion())
	if err != nil {
		return nil, err
	}
	return document.SchemaForGVK(gvk)
}

// SchemasForGV implements openapi3.Resources.
func (r openAPIRoot) SchemasForGV(gv schema.GroupVersion) (map[string]*spec.Schema, error) {
	document, err := r.loadDocument(gv)
	if err != nil {
		return nil, err
	}
	return document.SchemasForGV(gv)
}

// loadDocument returns the document of a group and version.
func (r openAPIRoot) loadDocument(gv schema.GroupVersion) (openapi3.Resources, error) {
	a := r.schemas
	if _, document := a.lookup(gv, r.createdAt); document != nil {
		return document, nil
	}
	select {
	case a.downloadLock <- struct{}{}:
		defer func() { <-a.downloadLock }()
	case <-r.ctx.Done():
		return nil, context.Cause(r.ctx)
	}
	// Another operation may have loaded the document during the wait.
	documentURL, document := a.lookup(gv, r.createdAt)
	if documentURL == "" {
		if err := r.refreshIndex(gv); err != nil {
			return nil, err
		}
		documentURL, document = a.lookup(gv, r.createdAt)
	}
	if document != nil {
		return document, nil
	}
	content, err := r.download(documentURL)
	if err != nil {
		return nil, err
	}
	document, d, err := a.sharedCache.parse(gv, content)
	if err != nil {
		return nil, fmt.Errorf("OpenAPI document for %s: %w", gv, err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.digestsByURL[documentURL] = d
	return document, nil
}

// refreshIndex downloads the OpenAPI index again. It returns an error if the new index has no document for gv.
func (r openAPIRoot) refreshIndex(gv schema.GroupVersion) error {
	requestedAt := time.Now()
	content, err := r.download("/openapi/v3")
	if err != nil {
		return fmt.Errorf("OpenAPI index: %w", err)
	}
	var list handler3.OpenAPIV3Discovery
	if err := json.Unmarshal(content, &list); err != nil {
		return fmt.Errorf("OpenAPI index: %w", err)
	}
	index := map[string]string{}
	for name, d := range list.Paths {
		index[name] = d.ServerRelativeURL
	}
	a := r.schemas
	a.mu.Lock()
	defer a.mu.Unlock()
	a.urlsByAPIPath, a.indexReadAt = index, requestedAt
	currentURLs := slices.Collect(maps.Values(index))
	for documentURL := range a.digestsByURL {
		if !slices.Contains(currentURLs, documentURL) {
			delete(a.digestsByURL, documentURL)
		}
	}
	if index[indexKey(gv)] == "" {
		return fmt.Errorf("the API server has no OpenAPI document for %s", gv)
	}
	return nil
}

// download reads a URL relative to the server's URL. documentURL may repeat the server's path prefix.
func (r openAPIRoot) download(documentURL string) ([]byte, error) {
	u, err := url.Parse(documentURL)
	if err != nil {
		return nil, fmt.Errorf("OpenAPI document at %q: %w", documentURL, err)
	}
	client, err := r.client.UnstructuredClient(schema.GroupVersion{Version: "v1"})
	if err != nil {
		return nil, err
	}
	path := u.Path
	if prefix := strings.TrimSuffix(client.Get().AbsPath("/").URL().Path, "/"); prefix != "" {
		path = strings.TrimPrefix(path, prefix)
	}
	request := client.Get().AbsPath(path).SetHeader("Accept", "application/json")
	for name, values := range u.Query() {
		for _, v := range values {
			request = request.Param(name, v)
		}
	}
	return request.Do(r.ctx).Raw()
}

// SupportsQueryParam implements openapi3.Resources. Apply does not use it.
func (openAPIRoot) SupportsQueryParam(schema.GroupVersionKind, string, string) (bool, error) {
	return false, errors.New("not supported")
}

// GVSpec implements openapi3.Root. Apply does not use it.
func (openAPIRoot) GVSpec(schema.GroupVersion) (*spec3.OpenAPI, error) {
	return nil, errors.New("not supported")
}

// GroupVersions implements openapi3.Root. Apply does not use it.
func (openAPIRoot) GroupVersions() ([]schema.GroupVersion, error) {
	return nil, errors.New("not supported")
}

// GVSpecAsMap implements openapi3.Root. Apply does not use it.
func (openAPIRoot) GVSpecAsMap(schema.GroupVersion) (map[string]any, error) {
	return nil, errors.New("not supported")
}

package execute

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/openapi3"
	"k8s.io/kube-openapi/pkg/handler3"
	"k8s.io/kube-openapi/pkg/spec3"
)

const (
	// keptSchemas is how many parsed documents are kept. Each has some megabytes, and a fleet uses few: apps/v1, v1,
	// batch/v1, networking.k8s.io/v1 of two or three versions.
	maxCachedSchemas = 16
	// indexAge is how long an account's index of documents counts: a server that was upgraded is noticed after this.
	indexTTL = 5 * time.Minute
)

type digest [sha256.Size]byte

// Schemas holds what API servers say about the structure of their kinds, which apply needs to merge lists. Documents
// are shared by their content, which each account reads itself: one that was told a false document cannot pass it to
// others.
type Schemas struct {
	// parsing comes before mu.
	parseMu sync.Mutex

	mu       sync.Mutex
	byDigest map[digest]*cachedSchema
	// clock counts uses, so that the least recently used one goes.
	clock uint64
}

type cachedSchema struct {
	document *spec3.OpenAPI
	lastUsed uint64
}

// NewSchemas makes an empty store.
func NewSchemas() *Schemas { return &Schemas{byDigest: map[digest]*cachedSchema{}} }

func (s *Schemas) get(d digest) *spec3.OpenAPI {
	s.mu.Lock()
	defer s.mu.Unlock()
	cached, ok := s.byDigest[d]
	if !ok {
		return nil
	}
	s.clock++
	cached.lastUsed = s.clock
	return cached.document
}

func (s *Schemas) put(d digest, document *spec3.OpenAPI) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clock++
	s.byDigest[d] = &cachedSchema{document: document, lastUsed: s.clock}
	for len(s.byDigest) > maxCachedSchemas {
		var oldest digest
		oldestUse := s.clock + 1
		for d, cached := range s.byDigest {
			if cached.lastUsed < oldestUse {
				oldest, oldestUse = d, cached.lastUsed
			}
		}
		delete(s.byDigest, oldest)
	}
}

// parse returns the document with a content. One is parsed at a time: it takes several times its size meanwhile, and
// those who come together mostly want the same.
func (s *Schemas) parse(content []byte) (*spec3.OpenAPI, digest, error) {
	d := sha256.Sum256(content)
	s.parseMu.Lock()
	defer s.parseMu.Unlock()
	if document := s.get(d); document != nil {
		return document, d, nil
	}
	document := &spec3.OpenAPI{}
	if err := json.Unmarshal(content, document); err != nil {
		return nil, d, err
	}
	s.put(d, document)
	return document, d, nil
}

// accountSchemas is one account's way into the store.
type accountSchemas struct {
	store *Schemas
	// reading is full while an operation reads what the API server says; the others of the account wait for what it
	// finds.
	downloadLock chan struct{}

	mu sync.Mutex
	// index: where each group and version's document is, by "apis/apps/v1"; the place holds a hash of the content.
	index       map[string]string
	indexReadAt time.Time
	// seen: the content that this account found at a place.
	digests map[string]digest
}

func newAccountSchemas(store *Schemas) *accountSchemas {
	return &accountSchemas{store: store, downloadLock: make(chan struct{}, 1), digests: map[string]digest{}}
}

// known returns the place of a group and version's document, if the index is not too old, and the document, if it is
// kept.
func (a *accountSchemas) lookup(gv schema.GroupVersion) (documentURL string, document *spec3.OpenAPI) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.indexReadAt) >= indexTTL {
		return "", nil
	}
	documentURL = a.index[indexKey(gv)]
	if d, ok := a.digests[documentURL]; ok {
		document = a.store.get(d)
	}
	return documentURL, document
}

func indexKey(gv schema.GroupVersion) string {
	if gv.Group == "" {
		return "api/" + gv.Version
	}
	return "apis/" + gv.String()
}

// schemaRoot shows an account's documents to kubectl's library, read through the operation's client.
type schemaRoot struct {
	ctx     context.Context // the operation's
	account *accountSchemas
	client  *cluster.Client
}

var _ openapi3.Root = schemaRoot{}

// GVSpec returns the document of a group and version.
func (r schemaRoot) GVSpec(gv schema.GroupVersion) (*spec3.OpenAPI, error) {
	a := r.account
	if _, document := a.lookup(gv); document != nil {
		return document, nil
	}
	select {
	case a.downloadLock <- struct{}{}:
		defer func() { <-a.downloadLock }()
	case <-r.ctx.Done():
		return nil, context.Cause(r.ctx)
	}
	documentURL, document := a.lookup(gv) // by now
	if documentURL == "" {
		if err := r.refreshIndex(gv); err != nil {
			return nil, err
		}
		documentURL, document = a.lookup(gv)
	}
	if document != nil {
		return document, nil
	}
	content, err := r.download(documentURL)
	if err != nil {
		return nil, err
	}
	document, d, err := a.store.parse(content)
	if err != nil {
		return nil, fmt.Errorf("OpenAPI document for %s: %w", gv, err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.digests[documentURL] = d
	return document, nil
}

// find reads the index again, which is old or lacks the group and version.
func (r schemaRoot) refreshIndex(gv schema.GroupVersion) error {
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
	a := r.account
	a.mu.Lock()
	defer a.mu.Unlock()
	a.index, a.indexReadAt = index, requestedAt
	for documentURL := range a.digests {
		if !containsURL(index, documentURL) {
			delete(a.digests, documentURL)
		}
	}
	if index[indexKey(gv)] == "" {
		return fmt.Errorf("the API server has no OpenAPI document for %s", gv)
	}
	return nil
}

func containsURL(index map[string]string, documentURL string) bool {
	for _, p := range index {
		if p == documentURL {
			return true
		}
	}
	return false
}

// download reads a place relative to the server's URL, whose own path the place may repeat.
func (r schemaRoot) download(documentURL string) ([]byte, error) {
	u, err := url.Parse(documentURL)
	if err != nil {
		return nil, fmt.Errorf("OpenAPI document at %q: %w", documentURL, err)
	}
	client, err := r.client.REST(schema.GroupVersion{Version: "v1"})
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
	return request.Do(context.TODO()).Raw() // the client ends with the operation
}

// GroupVersions is not asked for by apply.
func (schemaRoot) GroupVersions() ([]schema.GroupVersion, error) {
	return nil, errors.New("not supported")
}

// GVSpecAsMap is not asked for by apply.
func (schemaRoot) GVSpecAsMap(schema.GroupVersion) (map[string]any, error) {
	return nil, errors.New("not supported")
}

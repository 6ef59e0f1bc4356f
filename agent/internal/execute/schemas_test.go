package execute

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/openapi3"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestSchemas_AreDownloadedOnceForConcurrentOperations(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	var indexes, documents atomic.Int32
	v := env.withRequestHook(func(r *http.Request) {
		switch {
		case r.URL.Path == "/openapi/v3":
			indexes.Add(1)
		case strings.HasPrefix(r.URL.Path, "/openapi/v3/"):
			documents.Add(1)
		}
	})
	v.executor = New(v.cluster, Options{}) // The cache must be empty.
	v.executor.schemas.indexTTL = time.Hour
	// Only an apply to an existing resource needs the schema.
	for round := range 2 {
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() {
				if o := v.executor.Run(t.Context(),
					apply(deployment(fmt.Sprint("web-", i), fmt.Sprint("i:", round), 0, "")).op(env.agentNS),
					io.Discard); len(o.GetFailures()) > 0 {
					t.Error(o)
				}
			})
		}
		wg.Wait()
	}
	if indexes.Load() != 1 || documents.Load() != 1 {
		t.Errorf("the index was read %d times, the document %d times", indexes.Load(), documents.Load())
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	v.executor.schemas.downloadLock <- struct{}{} // Simulate a download that never finishes.
	if _, err := (openAPIRoot{ctx: ctx, schemas: v.executor.schemas}).SchemasForGV(schema.GroupVersion{Group: "batch",
		Version: "v1"}); !errors.Is(err, context.Canceled) {
		t.Errorf("an operation that was canceled while it waited: %v", err)
	}
}

func TestSchemas_ReportUnusableResponse(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	const index, document = "/openapi/v3", "/openapi/v3/apis/apps/v1"
	for _, c := range []struct {
		path, body, want string
		status           int
	}{
		{index, "", "OpenAPI index: the server has asked", http.StatusUnauthorized},
		{index, "{", "OpenAPI index: unexpected end", http.StatusOK},
		{index, "{}", "no OpenAPI document for apps/v1", http.StatusOK},
		{document, "", "the server has asked", http.StatusUnauthorized},
		{document, "{", "OpenAPI document for apps/v1: ", http.StatusOK},
	} {
		faulty := newUnwatchedEnv(t, loadAdminConfig(t, env.kubeconfig), func(r *http.Request) *http.Response {
			if r.URL.Path != c.path {
				return nil
			}
			response, _ := jsonResponse(c.status, c.body)
			return response
		})
		root := openAPIRoot{ctx: t.Context(), schemas: faulty.executor.schemas,
			client: faulty.cluster.Client(t.Context())}
		_, err := root.SchemasForGV(schema.GroupVersion{Group: "apps", Version: "v1"})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s returned %d %q: got %v, want %q", c.path, c.status, c.body, err, c.want)
		}
	}
}

func TestSchemas_CachedDocumentDoesNotWaitForDownload(t *testing.T) {
	t.Parallel()
	env := newUnwatchedEnv(t, loadAdminConfig(t, newTestEnv(t).kubeconfig), nil)
	apps := schema.GroupVersion{Group: "apps", Version: "v1"}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	root := openAPIRoot{ctx: ctx, schemas: env.executor.schemas, client: env.cluster.Client(ctx), createdAt: time.Now()}
	if _, err := root.SchemasForGV(apps); err != nil {
		t.Fatal(err)
	}

	root.schemas.downloadLock <- struct{}{}
	cancel() // A wait for the lock now fails.
	if _, err := root.SchemasForGV(apps); err != nil {
		t.Error(err)
	}
}

func TestSchemaCache_EvictsLeastRecentlyUsedDocument(t *testing.T) {
	cache, document := NewSchemaCache(), openapi3.NewRootAndResources(nil)
	digest := func(n byte) schemaDigest { return schemaDigest{sum: [sha256.Size]byte{n}} }
	for i := range byte(maxCachedSchemas) {
		cache.put(digest(i), document)
	}
	cache.get(digest(0))

	cache.put(digest(maxCachedSchemas), document)

	if len(cache.byDigest) != maxCachedSchemas || cache.get(digest(1)) != nil {
		t.Errorf("got %d documents, want %d without the second one", len(cache.byDigest), maxCachedSchemas)
	}
}

// An API server can return one group's document for another group. That must not affect the accounts that share it.
func TestSchemaCache_IndexesDocumentForEachGroup(t *testing.T) {
	content := []byte(`{"paths": {}, "components": {"schemas": {"Deployment":
		{"x-kubernetes-group-version-kind": [{"group": "apps", "version": "v1", "kind": "Deployment"}]}}}}`)
	apps := schema.GroupVersion{Group: "apps", Version: "v1"}
	cache := NewSchemaCache()
	_, _, err := cache.parse(schema.GroupVersion{Group: "batch", Version: "v1"}, content)
	must.NoError(t, err)

	document, _, err := cache.parse(apps, content)
	must.NoError(t, err)

	if _, err := document.SchemaForGVK(apps.WithKind("Deployment")); err != nil {
		t.Error(err)
	}
}

package cluster

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"k8s.io/client-go/rest"
)

// discoveryDocuments identifies the responses that a catalog was built from. Requesting a few of them again shows
// whether the catalog is outdated. That costs much less than discovery, and requires no permission to read CRDs.
type discoveryDocuments struct {
	// groupList is the response for /apis. If aggregated is set, it also describes the kinds of every group.
	groupList  discoveryDocument
	aggregated bool
	// byGroup holds the responses for /apis/GROUP/VERSION, which only servers without aggregated discovery need.
	byGroup map[string][]discoveryDocument
}

// discoveryDocument identifies the content of one discovery response.
type discoveryDocument struct {
	url, accept string
	// etag is empty if the server sent no ETag header.
	etag   string
	digest [sha256.Size]byte
}

// haveChanged reports whether the API server's groups, their versions, or the kinds in the given groups have changed.
func (d discoveryDocuments) haveChanged(ctx context.Context, config *rest.Config, groups ...string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, discoveryCheckTimeout)
	defer cancel()
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return false, err
	}
	documents := []discoveryDocument{d.groupList}
	for _, group := range groups {
		documents = append(documents, d.byGroup[group]...)
	}
	for _, document := range documents {
		if changed, err := document.hasChanged(ctx, client); changed || err != nil {
			return changed, err
		}
	}
	return false, nil
}

func (d discoveryDocument) hasChanged(ctx context.Context, client *http.Client) (bool, error) {
	if d.url == "" {
		return false, errors.New("the API server did not return a list of API groups")
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, d.url, nil)
	if err != nil {
		return false, err
	}
	request.Header.Set("Accept", d.accept)
	if d.etag != "" {
		request.Header.Set("If-None-Match", d.etag)
	}
	response, err := client.Do(request)
	if err != nil {
		return false, err
	}
	defer func() { _ = response.Body.Close() }()
	switch response.StatusCode {
	case http.StatusNotModified:
		return false, nil
	case http.StatusNotFound:
		return true, nil
	case http.StatusOK:
		digest := sha256.New()
		if _, err := io.Copy(digest, response.Body); err != nil {
			return false, err
		}
		return [sha256.Size]byte(digest.Sum(nil)) != d.digest, nil
	default:
		return false, fmt.Errorf("GET %s: status %d", request.URL.Path, response.StatusCode)
	}
}

// discoveryRecorder is an http.RoundTripper that records the documents that one discovery reads.
type discoveryRecorder struct {
	next http.RoundTripper

	mu        sync.Mutex
	documents discoveryDocuments
}

func newDiscoveryRecorder(next http.RoundTripper) *discoveryRecorder {
	return &discoveryRecorder{next: next, documents: discoveryDocuments{byGroup: map[string][]discoveryDocument{}}}
}

// RoundTrip implements http.RoundTripper.
func (r *discoveryRecorder) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.next.RoundTrip(request)
	if err == nil && response.StatusCode == http.StatusOK {
		response.Body = &digestingBody{ReadCloser: response.Body, digest: sha256.New(),
			onEOF: func(digest [sha256.Size]byte) { r.record(request, response.Header, digest) }}
	}
	return response, err
}

func (r *discoveryRecorder) record(request *http.Request, header http.Header, digest [sha256.Size]byte) {
	document := discoveryDocument{
		url: request.URL.String(), accept: request.Header.Get("Accept"), etag: header.Get("ETag"), digest: digest,
	}
	// Count the segments from the end, because the server's URL may have a path.
	segments := strings.Split(request.URL.Path, "/")
	slices.Reverse(segments)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case segments[0] == "apis":
		r.documents.groupList = document
		r.documents.aggregated = strings.Contains(header.Get("Content-Type"), "as=APIGroupDiscoveryList")
	case len(segments) > 2 && segments[2] == "apis":
		// client-go reads all documents again if one of them fails.
		others := slices.DeleteFunc(r.documents.byGroup[segments[1]],
			func(d discoveryDocument) bool { return d.url == document.url })
		r.documents.byGroup[segments[1]] = append(others, document)
	}
}

// digestingBody calls onEOF once with the digest of a response body, when the body has been read completely.
type digestingBody struct {
	io.ReadCloser

	digest hash.Hash
	onEOF  func([sha256.Size]byte)
}

func (b *digestingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	_, _ = b.digest.Write(p[:n]) // Writing to a hash never fails.
	if errors.Is(err, io.EOF) && b.onEOF != nil {
		b.onEOF([sha256.Size]byte(b.digest.Sum(nil)))
		b.onEOF = nil
	}
	return n, err
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	kjson "sigs.k8s.io/json"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
)

const (
	// pageSize is the usual Kubernetes page size. A page is decoded one resource at a time.
	pageSize = 500
	// minWatchTimeout is the shortest watch timeout. The actual timeout is random and up to twice as long, so that
	// watches do not all end together.
	minWatchTimeout = 5 * time.Minute
	// watchGracePeriod is how long a watch may outlive its timeout before the connection counts as dead.
	watchGracePeriod = time.Minute
)

// These Accept headers request only the metadata of resources. Namespaces and CRDs are read this way, because only
// their names are needed.
const (
	acceptMetadataList  = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
	acceptMetadataWatch = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
)

// errResourceVersionExpired means that the API server has compacted the requested resource version.
var errResourceVersionExpired = errors.New("the resource version has expired on the API server")

// listWatcher lists and watches one kind in one namespace, or in all namespaces.
type listWatcher struct {
	client    *rest.RESTClient
	mapping   *meta.RESTMapping
	namespace string
	// metadataOnly requests only the metadata of each resource.
	metadataOnly bool
	// onSlow is called if a list request has had no response for slowDelay. It may be nil.
	onSlow    func()
	slowDelay time.Duration
}

// newInventoryClient returns the client for lists and watches.
func newInventoryClient(ctx context.Context, c *connection) (*rest.RESTClient, error) {
	return newCoreClient(c.inventoryConfig(ctx))
}

func newCoreClient(config *rest.Config) (*rest.RESTClient, error) {
	config.NegotiatedSerializer = scheme.Codecs.WithoutConversion()
	config.GroupVersion = &schema.GroupVersion{Version: "v1"}
	config.APIPath = "/api"
	return rest.RESTClientFor(config)
}

func (s *listWatcher) request(accept string) *rest.Request {
	gvr := s.mapping.Resource
	segments := []string{"/apis", gvr.Group, gvr.Version}
	if gvr.Group == "" {
		segments = []string{"/api", gvr.Version}
	}
	if s.namespace != "" {
		segments = append(segments, "namespaces", s.namespace)
	}
	request := s.client.Get().AbsPath(append(segments, gvr.Resource)...)
	if s.metadataOnly {
		request.SetHeader("Accept", accept+",application/json")
	}
	return request
}

// list reads all resources page by page, and returns the resource version to watch from. It calls onStart when the API
// server accepts the first request.
func (s *listWatcher) list(ctx context.Context, onStart func(), onItem func(raw []byte) error) (resourceVersion string,
	count int, err error) {
	continueToken := ""
	for {
		request := s.request(acceptMetadataList).Param("limit", strconv.Itoa(pageSize))
		if continueToken != "" {
			request.Param("continue", continueToken)
		} else {
			// Leave retries to the caller, because client-go's retries would hide the failure for minutes.
			request.MaxRetries(0)
		}
		body, err := s.openList(ctx, request)
		if continueToken != "" && isVersionExpired(err) {
			// The list took so long that its continue token expired, so the caller must start again. The next list is
			// faster, because the sink remembers the resources that it has already received.
			return "", count, errResourceVersionExpired
		}
		if err != nil {
			return "", count, err
		}
		if continueToken == "" {
			onStart()
		}
		page, err := readAndClose(body, onItem)
		if err != nil {
			return "", count, err
		}
		count += page.ItemCount
		if page.ResourceVersion == "" {
			return "", count, fmt.Errorf("list %s: the response has no resourceVersion", s.mapping.Resource.Resource)
		}
		if page.ContinueToken == "" {
			return page.ResourceVersion, count, nil
		}
		continueToken = page.ContinueToken
	}
}

// listOne lists the metadata of at most one resource, and returns the resource version of the list.
func (s *listWatcher) listOne(ctx context.Context) (resourceVersion string, err error) {
	metadataSource := *s
	metadataSource.metadataOnly = true
	body, err := s.openList(ctx, metadataSource.request(acceptMetadataList).Param("limit", "1").MaxRetries(0))
	if err != nil {
		return "", err
	}
	page, err := readAndClose(body, func([]byte) error { return nil })
	return page.ResourceVersion, err
}

// openList sends a list request and returns the body of the response.
func (s *listWatcher) openList(ctx context.Context, request *rest.Request) (io.ReadCloser, error) {
	if s.onSlow != nil {
		defer callAfter(s.slowDelay, s.onSlow)()
	}
	return request.Stream(ctx)
}

func readAndClose(body io.ReadCloser, onItem func(raw []byte) error) (kubejson.Page, error) {
	defer func() { _ = body.Close() }()
	return kubejson.ReadList(body, onItem)
}

// watchEvent is an event from a listWatcher. raw is valid only until the next event.
type watchEvent struct {
	deleted bool
	raw     []byte
}

// watch streams events from resourceVersion until the watch ends, and returns the last resource version. The error is
// nil if the API server ended the watch normally.
//
// It calls onStart when the API server accepts the request, and onProgress for each new resource version, including
// bookmarks. onEvent returns the resource version of its event. The stream is not read while onEvent runs.
func (s *listWatcher) watch(ctx context.Context, resourceVersion string, onStart func(),
	onProgress func(revision string), onEvent func(watchEvent) (string, error)) (string, error) {
	timeout := minWatchTimeout + rand.N(minWatchTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout+watchGracePeriod,
		errors.New("the watch stayed open past its time limit"))
	defer cancel()
	body, err := s.request(acceptMetadataWatch).
		Param("watch", "true").
		Param("allowWatchBookmarks", "true").
		Param("resourceVersion", resourceVersion).
		Param("timeoutSeconds", strconv.Itoa(int(timeout.Seconds()))).
		MaxRetries(0).
		Stream(ctx)
	if isVersionExpired(err) {
		return resourceVersion, errResourceVersionExpired
	}
	if err != nil {
		return resourceVersion, err
	}
	defer func() { _ = body.Close() }()
	onStart()
	events := kubejson.NewEventReader(body)
	var e kubejson.Event
	for {
		switch err := events.Next(&e); {
		case errors.Is(err, io.EOF):
			return resourceVersion, nil
		case ctx.Err() != nil:
			return resourceVersion, context.Cause(ctx)
		case err != nil:
			return resourceVersion, fmt.Errorf("watch %s: %w", s.mapping.Resource.Resource, err)
		}
		version, err := "", error(nil)
		switch e.Type {
		case "ERROR":
			err = decodeWatchError(e.Object)
		case "BOOKMARK":
			version = kubejson.ResourceVersion(e.Object)
		case "ADDED", "MODIFIED", "DELETED":
			version, err = onEvent(watchEvent{deleted: e.Type == "DELETED", raw: e.Object})
		default:
			err = fmt.Errorf("watch %s: unknown event type %q", s.mapping.Resource.Resource, e.Type)
		}
		if err != nil {
			return resourceVersion, err
		}
		if version != "" {
			resourceVersion = version
			onProgress(version)
		}
	}
}

func isVersionExpired(err error) bool {
	return apierrors.IsResourceExpired(err) || apierrors.IsGone(err)
}

func decodeWatchError(raw []byte) error {
	var status metav1.Status
	if err := kjson.UnmarshalCaseSensitivePreserveInts(raw, &status); err != nil {
		return fmt.Errorf("cannot decode the error that ended the watch: %w", err)
	}
	if status.Code == http.StatusGone || status.Reason == metav1.StatusReasonExpired ||
		status.Reason == metav1.StatusReasonGone {
		return errResourceVersionExpired
	}
	return &apierrors.StatusError{ErrStatus: status}
}

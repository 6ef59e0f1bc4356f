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
	// pageSize is the API server's usual one; a page is read object by object.
	pageSize = 500
	// watchAtLeast is how long a watch runs before the API server ends it; up to twice that, so that they do not all
	// end together.
	minWatchTimeout = 5 * time.Minute
	// watchGrace is how much longer a watch may run than it was asked to before the connection counts as dead.
	watchGracePeriod = time.Minute
)

// The partial objects that namespaces and definitions are read as: their names are all that is wanted.
const (
	acceptMetadataList  = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
	acceptMetadataWatch = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
)

// errExpired: the API server does not have the history any more that a watch asks for.
var errVersionExpired = errors.New("the resource version has expired on the API server")

// source is one kind in one namespace, or in all.
type source struct {
	client    *rest.RESTClient
	mapping   *meta.RESTMapping
	namespace string
	// metadataOnly asks for names and annotations only.
	metadataOnly bool
}

// requests makes the client for listing and watching.
func newInventoryClient(ctx context.Context, c *connection) (*rest.RESTClient, error) {
	config := c.inventoryConfig(ctx)
	config.NegotiatedSerializer = scheme.Codecs.WithoutConversion()
	config.GroupVersion = &schema.GroupVersion{Version: "v1"}
	config.APIPath = "/api"
	return rest.RESTClientFor(config)
}

func (s *source) request(accept string) *rest.Request {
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

// list reads a whole kind, page by page. It returns the state that a watch can go on from. began is called when the API
// server has accepted.
func (s *source) list(ctx context.Context, onStart func(), onItem func(raw []byte) error) (resourceVersion string,
	count int, err error) {
	continueToken := ""
	for {
		request := s.request(acceptMetadataList).Param("limit", strconv.Itoa(pageSize))
		if continueToken != "" {
			request.Param("continue", continueToken)
		}
		body, err := request.Stream(ctx)
		if continueToken != "" && isVersionExpired(err) {
			// It took so long that the API server has forgotten the state that the listing is of. What was read stays
			// in the sink's records, so that the next listing is quicker.
			return "", count, errVersionExpired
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
		count += page.Count
		if page.ResourceVersion == "" {
			return "", count, fmt.Errorf("list %s: the response has no resourceVersion", s.mapping.Resource.Resource)
		}
		if page.Continue == "" {
			return page.ResourceVersion, count, nil
		}
		continueToken = page.Continue
	}
}

func readAndClose(body io.ReadCloser, onItem func(raw []byte) error) (kubejson.Page, error) {
	defer func() { _ = body.Close() }()
	return kubejson.ReadList(body, onItem)
}

// watched is an event for whoever follows a source. raw is good until the next one.
type watchEvent struct {
	deleted bool
	raw     []byte
}

// watch follows a source from a state until the watch ends, and returns the state then. nil: the API server ended it in
// the ordinary way. started is called when the API server has accepted, moved when it has told a state, with an event
// or without. each returns the state after its event; nothing is read while it runs.
func (s *source) watch(ctx context.Context, resourceVersion string, onStart func(), onProgress func(revision string),
	onEvent func(watchEvent) (string, error)) (string, error) {
	timeout := minWatchTimeout + rand.N(minWatchTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout+watchGracePeriod,
		errors.New("the watch stayed open past its time limit"))
	defer cancel()
	body, err := s.request(acceptMetadataWatch).
		Param("watch", "true").
		Param("allowWatchBookmarks", "true").
		Param("resourceVersion", resourceVersion).
		Param("timeoutSeconds", strconv.Itoa(int(timeout.Seconds()))).
		Stream(ctx)
	if isVersionExpired(err) {
		return resourceVersion, errVersionExpired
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
		return errVersionExpired
	}
	return &apierrors.StatusError{ErrStatus: status}
}

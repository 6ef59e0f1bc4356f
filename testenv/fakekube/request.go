package fakekube

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// request is a parsed request for a resource.
type request struct {
	verb, groupVersion, plural string
	namespace, name            string
	format                     responseFormat
	selection                  selection
}

// maxBodyBytes is the maximum size of a written object.
const maxBodyBytes = 3 << 20

func (c *Cluster) serve(w http.ResponseWriter, r *http.Request, path string, connection net.Conn) {
	if c.serveDiscovery(w, r, path) {
		return
	}
	req, ok := parseRequest(r, path)
	if !ok {
		writeError(w, unknownPathError())
		return
	}
	c.mu.Lock()
	k := c.findKind(req.groupVersion, req.plural)
	if k != nil {
		c.requestCounts[[2]string{req.verb, req.plural}]++
	}
	c.mu.Unlock()
	switch {
	case k == nil && !c.hasGroup(req.groupVersion):
		http.NotFound(w, r)
		return
	case k == nil:
		writeError(w, unknownPathError())
		return
	}
	resource, _ := k.resource.forGroupVersion(req.groupVersion)
	req.format.table = req.format.table && resource.Table != nil
	a := c.newResponse(w, r, resource, req, connection)
	defer a.close()
	if a.injectInitialFault() {
		return
	}
	if err := c.dispatch(a, k, r, req); err != nil {
		writeError(w, err)
	}
}

func (c *Cluster) dispatch(a *response, k *kind, r *http.Request, req *request) error {
	if !slices.Contains(k.resource.verbs(), req.verb) {
		return apierrors.NewMethodNotSupported(k.resource.groupResource(), req.verb)
	}
	if err := req.parseSelectors(r, k.resource.Fields); err != nil {
		return err
	}
	switch req.verb {
	case "list":
		return c.handleList(a, k, r, req)
	case "watch":
		return c.handleWatch(a, k, r, req)
	case "get":
		c.mu.Lock()
		o := k.objects[keyOf(req.namespace, req.name)]
		c.mu.Unlock()
		if o == nil {
			return apierrors.NewNotFound(k.resource.groupResource(), req.name)
		}
		return a.writeSingleObject(http.StatusOK, renderObject(&a.resource, o, req.format))
	case "create", "update", "delete":
		return c.handleWrite(a, k, r, req)
	}
	return apierrors.NewMethodNotSupported(k.resource.groupResource(), req.verb)
}

func (c *Cluster) handleWrite(a *response, k *kind, r *http.Request, req *request) error {
	var content map[string]any
	if req.verb != "delete" {
		body, err := io.ReadAll(io.LimitReader(r.Body, maxBodyBytes))
		if err != nil {
			return apierrors.NewBadRequest(err.Error())
		}
		if content, err = decode(body); err != nil {
			return apierrors.NewBadRequest(err.Error())
		}
		name, _ := metadataOf(content)["name"].(string)
		switch {
		case req.verb == "create":
			req.name = name
		case name != req.name:
			return apierrors.NewBadRequest("the name of the object (" + name +
				") does not match the name on the URL (" + req.name + ")")
		}
		if req.name == "" {
			return apierrors.NewBadRequest("the object has no name")
		}
	}
	o, err := c.write(k, req, content)
	if err != nil {
		return err
	}
	switch req.verb {
	case "create":
		return a.writeSingleObject(http.StatusCreated, renderObject(&a.resource, o, responseFormat{}))
	case "delete":
		return a.writeSingleObject(http.StatusOK, mustMarshal(metav1.Status{
			TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"},
			Status:   metav1.StatusSuccess,
			Details: &metav1.StatusDetails{
				Name:  o.name,
				Group: k.resource.Group,
				Kind:  k.resource.Plural,
				UID:   toUID(o.uid),
			},
		}))
	}
	return a.writeSingleObject(http.StatusOK, renderObject(&a.resource, o, responseFormat{}))
}

// parseRequest parses a path relative to the cluster's URL, under /api/v1 or /apis/GROUP/VERSION.
func parseRequest(r *http.Request, path string) (*request, bool) {
	parts := strings.Split(strings.Trim(path, "/"), "/")
	req := &request{}
	switch {
	case len(parts) >= 3 && parts[0] == "api":
		req.groupVersion, parts = parts[1], parts[2:]
	case len(parts) >= 4 && parts[0] == "apis":
		req.groupVersion, parts = parts[1]+"/"+parts[2], parts[3:]
	default:
		return nil, false
	}
	if parts[0] == "namespaces" && len(parts) > 2 {
		req.namespace, parts = parts[1], parts[2:]
	}
	if len(parts) > 2 { // Subresources are not supported.
		return nil, false
	}
	req.plural = parts[0]
	if len(parts) == 2 {
		req.name = parts[1]
	}
	watch, _ := strconv.ParseBool(r.URL.Query().Get("watch"))
	switch {
	case r.Method == http.MethodGet && req.name != "":
		req.verb = "get"
	case r.Method == http.MethodGet && watch:
		req.verb = "watch"
	case r.Method == http.MethodGet:
		req.verb = "list"
	default:
		req.verb = map[string]string{http.MethodPost: "create", http.MethodPut: "update",
			http.MethodDelete: "delete"}[r.Method]
		if (req.verb == "create") != (req.name == "") {
			req.verb = ""
		}
	}
	req.format = parseResponseFormat(r)
	return req, true
}

// parseSelectors sets the request's selection from the label and field selectors in the query.
func (a *request) parseSelectors(r *http.Request, fieldNames []string) error {
	query := r.URL.Query()
	var err error
	a.selection.namespace = a.namespace
	if a.selection.labels, err = labels.Parse(query.Get("labelSelector")); err != nil {
		return apierrors.NewBadRequest("unable to parse labelSelector: " + err.Error())
	}
	if a.selection.fields, err = fields.ParseSelector(query.Get("fieldSelector")); err != nil {
		return apierrors.NewBadRequest("unable to parse fieldSelector: " + err.Error())
	}
	for _, requirement := range a.selection.fields.Requirements() {
		if requirement.Field != "metadata.name" && requirement.Field != "metadata.namespace" &&
			!slices.Contains(fieldNames, requirement.Field) {
			return apierrors.NewBadRequest("field label not supported: " + requirement.Field)
		}
	}
	return nil
}

// writeError responds with err as a Kubernetes Status.
func writeError(w http.ResponseWriter, err error) {
	var status apierrors.APIStatus
	if !errors.As(err, &status) {
		status = apierrors.NewInternalError(err)
	}
	s := status.Status()
	s.TypeMeta = metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}
	w.Header().Set("Content-Type", "application/json")
	if s.Details != nil && s.Details.RetryAfterSeconds > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(s.Details.RetryAfterSeconds)))
	}
	w.WriteHeader(int(s.Code))
	_, _ = w.Write(mustMarshal(s))
}

func unauthorizedError() error { return apierrors.NewUnauthorized("Unauthorized") }

// unknownPathError returns the error of a real API server for an unknown path.
func unknownPathError() error {
	return apierrors.NewGenericServerResponse(http.StatusNotFound, "get", schema.GroupResource{}, "",
		"404 page not found", 0, true)
}

// mustMarshal returns v as JSON, and panics on error.
func mustMarshal(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}

package embedded

import (
	"io"
	"mime"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/conversion"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"
)

// request is a parsed request for a resource. Lists, watches and gets of whole objects are delegated to fakekube.
type request struct {
	httpRequest                  *http.Request
	response                     http.ResponseWriter
	kind                         *kind
	version                      string
	namespace, name, subresource string
	// fieldValidation determines how unknown fields are handled: Ignore, Warn or Strict.
	fieldValidation string
}

// parseRequest parses a path under /api/v1 or /apis/GROUP/VERSION. It returns nil if the cluster does not serve the
// resource.
func (c *Cluster) parseRequest(w http.ResponseWriter, r *http.Request) *request {
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	req, group := &request{httpRequest: r, response: w}, ""
	switch {
	case len(parts) >= 3 && parts[0] == "api":
		req.version, parts = parts[1], parts[2:]
	case len(parts) >= 4 && parts[0] == "apis":
		group, req.version, parts = parts[1], parts[2], parts[3:]
	default:
		return nil
	}
	if parts[0] == "namespaces" && len(parts) > 2 && parts[2] != "status" && parts[2] != "finalize" {
		req.namespace, parts = parts[1], parts[2:]
	}
	req.kind = c.kinds.find(group, parts[0])
	if req.kind == nil || len(parts) > 3 || req.version != req.kind.Version &&
		!slices.Contains(req.kind.Versions, req.version) {
		return nil
	}
	if len(parts) > 1 {
		req.name = parts[1]
	}
	if len(parts) > 2 {
		req.subresource = parts[2]
	}
	return req
}

// ServeHTTP implements http.Handler. All paths except the public ones require a valid token.
func (c *Cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	user, authenticated := c.identity.authenticateRequest(r, c.hasServiceAccount)
	if !authenticated && !isPublicPath(r.URL.Path) {
		writeError(w, apierrors.NewUnauthorized("Unauthorized"))
		return
	}
	if c.serveDocument(w, r) {
		return
	}
	req := c.parseRequest(w, r)
	if req == nil || req.subresource == "" && r.Method == http.MethodGet {
		c.store.ServeHTTP(w, r)
		return
	}
	if err := c.dispatch(req, user); err != nil {
		writeError(w, err)
	}
}

// isPublicPath reports whether a real cluster serves path without authentication.
func isPublicPath(path string) bool {
	return slices.Contains([]string{"/version", "/version/", "/healthz", "/livez", "/readyz"}, path)
}

func (c *Cluster) dispatch(req *request, user string) error {
	switch {
	case req.kind.Group == "authorization.k8s.io" || req.kind.Group == "authentication.k8s.io":
		return c.handleReview(req, user)
	case req.subresource != "" && !req.kind.hasSubresource(req.subresource):
		return apierrors.NewGenericServerResponse(
			http.StatusNotFound, "get", schema.GroupResource{}, "", "404 page not found", 0, true,
		)
	}
	switch req.subresource {
	case "log":
		return c.handleLog(req)
	case "token":
		return c.handleTokenRequest(req)
	case "scale":
		return c.handleScale(req)
	case "binding", "eviction":
		return c.handleBindOrEvict(req)
	}
	switch req.httpRequest.Method {
	case http.MethodGet:
		w := &write{cluster: c, kind: req.kind, version: req.version, namespace: req.namespace, name: req.name}
		o, err := w.read()
		return req.writeObject(http.StatusOK, o, err)
	case http.MethodPost:
		return c.handleCreate(req)
	case http.MethodPut:
		return c.handleUpdate(req)
	case http.MethodPatch:
		return c.handlePatch(req)
	case http.MethodDelete:
		return c.handleDelete(req)
	}
	return apierrors.NewMethodNotSupported(req.kind.groupResource(), strings.ToLower(req.httpRequest.Method))
}

// writeObject responds with o. If err is not nil, it returns err instead.
func (r *request) writeObject(status int, o object, err error) error {
	if err != nil {
		return err
	}
	return r.writeJSON(status, o)
}

func (r *request) writeJSON(status int, content any) error {
	r.response.Header().Set("Content-Type", "application/json")
	r.response.WriteHeader(status)
	_, _ = r.response.Write(append(mustMarshal(content), '\n'))
	return nil
}

// writeError responds with err as a Kubernetes Status.
func writeError(w http.ResponseWriter, err error) {
	status, ok := err.(apierrors.APIStatus)
	if !ok {
		status = apierrors.NewInternalError(err)
	}
	s := status.Status()
	s.TypeMeta = metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(int(s.Code))
	_, _ = w.Write(append(mustMarshal(s), '\n'))
}

// maxBodyBytes is the maximum size of a written object. In a real cluster it follows from etcd's limit.
const maxBodyBytes = 3 << 20

// readBody returns the request body, converted to JSON.
func (r *request) readBody() ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(r.httpRequest.Body, maxBodyBytes+1))
	switch {
	case err != nil:
		return nil, apierrors.NewBadRequest(err.Error())
	case len(raw) > maxBodyBytes:
		return nil, apierrors.NewRequestEntityTooLargeError("limit is 3145728")
	}
	switch media, _, _ := mime.ParseMediaType(r.httpRequest.Header.Get("Content-Type")); media {
	case "application/yaml":
		if raw, err = yaml.YAMLToJSON(raw); err != nil {
			return nil, apierrors.NewBadRequest(err.Error())
		}
	case runtime.ContentTypeProtobuf:
		o, _, err := scheme.Codecs.UniversalDeserializer().Decode(raw, nil, nil)
		if err != nil {
			return nil, apierrors.NewBadRequest(err.Error())
		}
		return mustMarshal(o), nil
	}
	return raw, nil
}

// parseOptions converts the query to a meta/v1 options struct and validates it.
func parseOptions[T any](
	r *request, into *T, convert func(*url.Values, *T, conversion.Scope) error, validate func(*T) field.ErrorList,
) error {
	query := r.httpRequest.URL.Query()
	if err := convert(&query, into, nil); err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	if errs := validate(into); len(errs) > 0 {
		return apierrors.NewInvalid(schema.GroupKind{Group: metav1.GroupName, Kind: reflect.TypeFor[T]().Name()},
			"", errs)
	}
	return nil
}

// newWrite returns a write for the request. If manager is empty, the field manager is the product name in the
// User-Agent header.
func (r *request) newWrite(c *Cluster, manager string, dryRun []string) *write {
	if manager == "" {
		manager, _, _ = strings.Cut(r.httpRequest.UserAgent(), "/")
		manager = manager[:min(len(manager), metavalidation.FieldManagerMaxLength)]
	}
	return &write{
		cluster: c, kind: r.kind, version: r.version, namespace: r.namespace, name: r.name, subresource: r.subresource,
		manager: manager, dryRun: len(dryRun) > 0,
	}
}

// handleStrictErrors handles duplicate and unknown fields according to fieldValidation: it fails, warns or ignores
// them.
func (r *request) handleStrictErrors(strict []error) error {
	if len(strict) == 0 {
		return nil
	}
	switch r.fieldValidation {
	case metav1.FieldValidationIgnore:
	case metav1.FieldValidationStrict:
		return runtime.NewStrictDecodingError(strict)
	default:
		for _, strictErr := range strict {
			r.warn(strictErr.Error())
		}
	}
	return nil
}

func (r *request) warn(text string) {
	if header, err := utilnet.NewWarningHeader(299, "-", text); err == nil {
		r.response.Header().Add("Warning", header)
	}
}

// writeResult responds with a written object and the warnings of the write.
func (r *request) writeResult(w *write, status int, o object, err error) error {
	if err == nil {
		for _, text := range w.warnings {
			r.warn(text)
		}
	}
	return r.writeObject(status, o, err)
}

// patchTypes lists the supported content types of a PATCH request.
var patchTypes = []types.PatchType{
	types.JSONPatchType, types.MergePatchType, types.StrategicMergePatchType, types.ApplyYAMLPatchType,
}

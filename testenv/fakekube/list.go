package fakekube

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// continueToken is a decoded continue token: the start key and resource version of the next page. An RV of -1 means the
// current version.
type continueToken struct {
	V     string `json:"v"`
	RV    int64  `json:"rv"`
	Start string `json:"start"`
}

func (m continueToken) encode() string {
	m.V = "meta.k8s.io/v1"
	return base64.RawURLEncoding.EncodeToString(mustMarshal(m))
}

func parseContinueToken(token string) (continueToken, error) {
	var m continueToken
	raw, err := base64.RawURLEncoding.DecodeString(token)
	if err == nil {
		err = json.Unmarshal(raw, &m)
	}
	if err != nil || m.V != "meta.k8s.io/v1" || m.RV == 0 {
		return m, apierrors.NewBadRequest("continue key is not valid: " + token)
	}
	return m, nil
}

const (
	continueExpiredMessage = "The provided continue parameter is too old to display a consistent list result. You can start a new list without the continue parameter, or use the continue token in this response to retrieve the remainder of the results. Continuing with the provided token results in an inconsistent list - objects that were created, modified, or deleted between the time the first chunk was returned and now may show up in the list."
	versionExpiredMessage  = "The resourceVersion for the provided list is too old."
)

// listOptions holds the parameters of a list request.
type listOptions struct {
	limit int
	// startKey is the key at which the page starts.
	startKey string
	// version is the requested resource version, or 0 for the current one. If exactVersion is false, a later version is
	// also acceptable.
	version      int64
	exactVersion bool
	// isContinuation is true if the request has a continue token.
	isContinuation bool
}

func parseListOptions(r *http.Request) (listOptions, error) {
	query := r.URL.Query()
	var l listOptions
	var err error
	if text := query.Get("limit"); text != "" {
		if l.limit, err = strconv.Atoi(text); err != nil {
			return l, apierrors.NewBadRequest("limit: " + err.Error())
		}
	}
	version := query.Get("resourceVersion")
	if version != "" {
		if l.version, err = strconv.ParseInt(version, 10, 64); err != nil || l.version < 0 {
			return l, apierrors.NewBadRequest("resource version: " + version)
		}
	}
	match := query.Get("resourceVersionMatch")
	if match != "" && version == "" || query.Get("sendInitialEvents") != "" {
		return l, invalidOptionsError()
	}
	l.exactVersion = match == "Exact" || match == "" && l.limit > 0 && l.version > 0
	if version == "0" {
		l.limit = 0 // A real API server serves this from its cache, without pagination.
	}
	if token := query.Get("continue"); token != "" {
		if l.version > 0 || match != "" {
			return l, apierrors.NewBadRequest("specifying resource version is not allowed when using continue")
		}
		m, err := parseContinueToken(token)
		if err != nil {
			return l, err
		}
		l.isContinuation, l.startKey, l.version, l.exactVersion = true, m.Start, max(m.RV, 0), m.RV > 0
	}
	return l, nil
}

// invalidOptionsError returns the error for conflicting list options.
func invalidOptionsError() error {
	return apierrors.NewInvalid(metav1.SchemeGroupVersion.WithKind("ListOptions").GroupKind(), "", nil)
}

func (c *Cluster) handleList(a *response, k *kind, r *http.Request, req *request) error {
	l, err := parseListOptions(r)
	if err != nil {
		return err
	}
	c.mu.Lock()
	version := c.version
	switch {
	case l.version > version:
		c.mu.Unlock()
		return versionTooLargeError(l.version, version)
	case l.exactVersion && l.version < k.compactedVersion:
		c.mu.Unlock()
		return l.expiredError()
	case l.exactVersion:
		version = l.version
	}
	objects, remaining := k.listPage(version, l.startKey, req.selection, l.limit)
	c.mu.Unlock()

	resource := &a.resource
	meta := metav1.ListMeta{ResourceVersion: strconv.FormatInt(version, 10)}
	if remaining > 0 {
		meta.Continue = continueToken{RV: version, Start: objects[len(objects)-1].key() + "\x00"}.encode()
		if req.selection.isUnfiltered() {
			n := int64(remaining)
			meta.RemainingItemCount = &n
		}
	}
	a.setContentType()
	a.writeRaw([]byte(`{` + req.format.typeMetaJSON(resource, "List") + `,"metadata":`))
	a.writeRaw(listMetadata(meta, resource.Custom && req.format == responseFormat{}))
	a.writeRaw(req.format.itemsPrefix(resource))
	var item []byte
	for i, o := range objects {
		if i > 0 {
			a.writeRaw([]byte{','})
		}
		if item = renderListItem(item, resource, o, req.format); !a.writeItem(item) {
			return nil
		}
	}
	a.writeRaw([]byte("]}\n"))
	a.flush()
	return nil
}

// listMetadata encodes the metadata of a list. Lists of custom resources always have a continue field, because the API
// server does not encode them with generated code.
func listMetadata(meta metav1.ListMeta, custom bool) []byte {
	raw := mustMarshal(meta)
	if custom && meta.Continue == "" {
		raw = append([]byte(`{"continue":"",`), raw[1:]...)
	}
	return raw
}

// expiredError returns the error for a compacted version. For a continuation, it includes a token that resumes at the
// current version.
func (l listOptions) expiredError() error {
	if !l.isContinuation {
		return apierrors.NewResourceExpired(versionExpiredMessage)
	}
	err := apierrors.NewResourceExpired(continueExpiredMessage)
	err.ErrStatus.Continue = continueToken{RV: -1, Start: l.startKey}.encode()
	return err
}

// versionTooLargeError returns the error for a resource version that does not exist yet.
func versionTooLargeError(requested, current int64) error {
	text := "Too large resource version: " + strconv.FormatInt(requested, 10) + ", current: " +
		strconv.FormatInt(current,
			10)
	err := apierrors.NewTimeoutError(text, 1)
	err.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: metav1.CauseTypeResourceVersionTooLarge,
		Message: strings.SplitAfter(text, "version")[0]}}
	return err
}

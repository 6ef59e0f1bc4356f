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

// mark is what a continue token says: from which key on, of which version. Version -1: of the present one.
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

// listed is what a list request asks for.
type listOptions struct {
	limit int
	// from is the key that the page begins with.
	startKey string
	// version that is wanted; 0: the present one. exactly: that one and no later.
	version      int64
	exactVersion bool
	// continued from an earlier page.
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
		l.limit = 0 // the API server's cache answers then, which has no pages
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

// invalid is said of options that exclude each other.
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
	for i, o := range objects {
		if i > 0 {
			a.writeRaw([]byte{','})
		}
		if !a.writeItem(renderListItem(resource, o, req.format)) {
			return nil
		}
	}
	a.writeRaw([]byte("]}\n"))
	a.flush()
	return nil
}

// listMetadata writes a list's metadata; custom resources' always have continue, as they are not written by generated
// code.
func listMetadata(meta metav1.ListMeta, custom bool) []byte {
	raw := mustMarshal(meta)
	if custom && meta.Continue == "" {
		raw = append([]byte(`{"continue":"",`), raw[1:]...)
	}
	return raw
}

// expired says that the version is not known any more, and how a continued list can go on.
func (l listOptions) expiredError() error {
	if !l.isContinuation {
		return apierrors.NewResourceExpired(versionExpiredMessage)
	}
	err := apierrors.NewResourceExpired(continueExpiredMessage)
	err.ErrStatus.Continue = continueToken{RV: -1, Start: l.startKey}.encode()
	return err
}

// tooLarge is said of versions that are yet to come.
func versionTooLargeError(requested, current int64) error {
	text := "Too large resource version: " + strconv.FormatInt(requested, 10) + ", current: " +
		strconv.FormatInt(current,
			10)
	err := apierrors.NewTimeoutError(text, 1)
	err.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: metav1.CauseTypeResourceVersionTooLarge,
		Message: strings.SplitAfter(text, "version")[0]}}
	return err
}

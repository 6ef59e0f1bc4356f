package dynamicapi

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/internal/limits"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// openAPISpec is the OpenAPI description of the REST API. A test checks that it matches Routes.
//
//go:embed openapi.json
var openAPISpec []byte

// Routes returns the REST API for dynamic accounts.
func (d *DynamicAccountsHandler) Routes() []admin.Route {
	return []admin.Route{
		admin.ReadRoute("GET /v1/accounts", d.restList).ScopeAware(),
		admin.ReadRoute("GET /v1/accounts/{name}", d.restGet).ScopeAware(),
		admin.WriteRoute("POST /v1/accounts", d.restPost).ScopeAware(),
		admin.WriteRoute("PUT /v1/accounts/{name}", d.restPut).ScopeAware(),
		admin.WriteRoute("POST /v1/accounts/{name}/activate", d.restTransition(dynamic.Activate)).ScopeAware(),
		admin.WriteRoute("POST /v1/accounts/{name}/deactivate", d.restTransition(dynamic.Deactivate)).ScopeAware(),
		admin.WriteRoute("POST /v1/accounts/{name}/seal", d.restReplaceOrRestoreKubeconfig(true)).ScopeAware(),
		admin.WriteRoute("POST /v1/accounts/{name}/unseal", d.restReplaceOrRestoreKubeconfig(false)).ScopeAware(),
		admin.WriteRoute("DELETE /v1/accounts/{name}", d.restTransition(dynamic.Delete)).ScopeAware(),
		admin.ReadRoute("GET /v1/openapi.json", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write(openAPISpec) // Ignore the write error, because the client may have disconnected.
		}).ScopeAware(),
	}
}

// restList handles GET /v1/accounts?name=&state=&zone=&label=NAME=VALUE&limit=&after=.
func (d *DynamicAccountsHandler) restList(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	limit, err := respond.QueryInt(r, "limit", 0, 100_000)
	if err != nil {
		respond.ErrorMessage(w, http.StatusBadRequest, err.Error())
		return
	}
	m := &adminv1.ListDynamicAccountsRequest{
		Names:  query["name"],
		State:  query.Get("state"),
		Zone:   query.Get("zone"),
		After:  query.Get("after"),
		Limit:  uint32(limit),
		Labels: map[string]string{},
	}
	for _, label := range query["label"] {
		name, value, found := strings.Cut(label, "=")
		if !found {
			respond.ErrorMessage(w, http.StatusBadRequest, fmt.Sprintf("label: invalid value %q; use label=NAME=VALUE", label))
			return
		}
		m.Labels[name] = value
	}
	list, err := d.listAccounts(r.Context(), m)
	if err != nil {
		respond.Error(w, err)
		return
	}
	found, err := d.listScanResults(r.Context())
	if err != nil {
		respond.Error(w, err)
		return
	}
	respond.Proto(w, http.StatusOK, &adminv1.ListDynamicAccountsResponse{Accounts: list, Found: found})
}

// CheckLoaded returns Unavailable until all accounts are loaded.
func (d *DynamicAccountsHandler) CheckLoaded() error {
	_, loaded := d.Accounts.List()
	if !loaded || !d.Registry.IsComplete() {
		return connect.NewError(connect.CodeUnavailable, dynamic.ErrNotLoaded)
	}
	return nil
}

func (d *DynamicAccountsHandler) restGet(w http.ResponseWriter, r *http.Request) {
	row, exists := d.Accounts.Get(r.PathValue("name"))
	exists = exists && admin.VisibilityFromContext(r.Context()).Includes(row.Name)
	if err := d.CheckLoaded(); !exists && err != nil {
		respond.Error(w, err)
		return
	}
	if !exists {
		respond.ErrorMessage(w, http.StatusNotFound, fmt.Sprintf("account %q: %v", r.PathValue("name"),
			dynamic.ErrNotFound))
		return
	}
	respond.Proto(w, http.StatusOK, toProto(row))
}

// parseOptions parses the query parameters of a mutating request: ?dryRun=true&activate=true&createOnly=true&wait=10s.
func parseOptions(r *http.Request) (PutOptions, error) {
	opts := PutOptions{Source: "api"}
	var errs []error
	for name, target := range map[string]*bool{"dryRun": &opts.DryRun, "activate": &opts.Activate,
		"createOnly": &opts.CreateOnly} {
		if text := r.URL.Query().Get(name); text != "" {
			var err error
			if *target, err = strconv.ParseBool(text); err != nil {
				errs = append(errs, fmt.Errorf("%s: invalid value %q: must be true or false", name, text))
			}
		}
	}
	if text := r.URL.Query().Get("wait"); text != "" {
		var err error
		if opts.WaitTimeout, err = time.ParseDuration(text); err != nil || opts.WaitTimeout < 0 ||
			opts.WaitTimeout > maxWaitDuration {
			errs = append(errs, fmt.Errorf("wait: invalid value %q: must be a duration of at most %s, such as 10s", text, maxWaitDuration))
		}
	}
	return opts, errors.Join(errs...)
}

// restPost handles POST /v1/accounts, whose body is one account or a list.
func (d *DynamicAccountsHandler) restPost(w http.ResponseWriter, r *http.Request) {
	definitions, _, err := ReadDefinitions(r)
	d.restPutAll(w, r, definitions, err)
}

// restPut handles PUT /v1/accounts/{name}, whose body is one account.
func (d *DynamicAccountsHandler) restPut(w http.ResponseWriter, r *http.Request) {
	definitions, list, err := ReadDefinitions(r)
	if err == nil && (list || len(definitions) != 1) {
		err = errors.New("expected a single account; to send a list, use POST /v1/accounts")
	}
	if err == nil {
		var named struct{ Name string }
		name := r.PathValue("name")
		if json.Unmarshal(definitions[0], &named) == nil && named.Name != name {
			err = fmt.Errorf("name: %q in the request body does not match %q in the path", named.Name, name)
		}
	}
	d.restPutAll(w, r, definitions, err)
}

func (d *DynamicAccountsHandler) restPutAll(w http.ResponseWriter, r *http.Request, definitions []json.RawMessage,
	err error) {
	opts, err2 := parseOptions(r)
	if err = errors.Join(err, err2); err != nil {
		WriteRequestError(w, err)
		return
	}
	results, err := d.PutAccounts(r.Context(), definitions, opts)
	d.writeResults(w, results, err, opts)
}

func (d *DynamicAccountsHandler) restTransition(kind dynamic.EventKind) func(http.ResponseWriter, *http.Request) {
	return func(w http.ResponseWriter, r *http.Request) {
		opts, err := parseOptions(r)
		if err != nil {
			respond.ErrorMessage(w, http.StatusBadRequest, err.Error())
			return
		}
		results, err := d.TransitionAccounts(r.Context(), []string{r.PathValue("name")}, kind,
			r.URL.Query().Get("zone"), opts.DryRun, opts.WaitTimeout)
		d.writeResults(w, results, err, opts)
	}
}

// writeResults responds with 200 if all changes are complete, 202 if some are still in progress, and 207 if some
// failed. If all failed, it uses the status of the first result.
func (d *DynamicAccountsHandler) writeResults(w http.ResponseWriter, results []*adminv1.DynamicResult, err error,
	opts PutOptions) {
	if err != nil {
		respond.Error(w, err)
		return
	}
	status, failures := http.StatusOK, 0
	for _, r := range results {
		switch {
		case IsFailure(r.GetCode()):
			failures++
		case !opts.DryRun && !opts.Synchronous && r.GetAccount() != nil &&
			!dynamic.State(r.GetAccount().GetState()).IsStable():
			status = http.StatusAccepted
		}
	}
	switch {
	case failures > 0 && failures < len(results):
		status = http.StatusMultiStatus
	case failures > 0:
		status = HTTPStatus(results[0].GetCode())
	}
	respond.Proto(w, status, &adminv1.PutDynamicAccountsResponse{Results: results})
}

// HTTPStatus returns the HTTP status for the code of a failed result.
func HTTPStatus(code string) int { return httpStatusByCode[code] }

var httpStatusByCode = map[string]int{CodeInvalid: http.StatusBadRequest, CodeDenied: http.StatusForbidden,
	CodeNotFound: http.StatusNotFound, CodeExists: http.StatusConflict,
	CodeConflict: http.StatusConflict, CodeFailed: http.StatusServiceUnavailable}

// ReadDefinitions reads a JSON object, or a list of objects, from the request body.
func ReadDefinitions(r *http.Request) (definitions []json.RawMessage, list bool, err error) {
	content, err := io.ReadAll(r.Body)
	if errors.As(err, new(*http.MaxBytesError)) {
		return nil, false, errBodyTooLarge
	}
	if err != nil {
		return nil, false, errors.New("cannot read the request body")
	}
	content = bytes.TrimSpace(content)
	if len(content) > 0 && content[0] == '[' {
		definitions, err := ReadList[json.RawMessage](bytes.NewReader(content))
		if err != nil && !errors.Is(err, ErrTooManyAccounts) {
			// Replace the JSON error, because it may quote a credential.
			err = errors.New("the request body is not valid JSON")
		}
		return definitions, true, err
	}
	if !json.Valid(content) || len(content) == 0 || content[0] != '{' {
		return nil, false, errors.New("the request body must be a JSON object or a list of objects")
	}
	return []json.RawMessage{content}, false, nil
}

var errBodyTooLarge = fmt.Errorf("the request body exceeds %d bytes", limits.RequestBytes)

// WriteRequestError responds with 413 if the request body was too large, and with 400 otherwise.
func WriteRequestError(w http.ResponseWriter, err error) {
	if errors.Is(err, errBodyTooLarge) {
		respond.ErrorMessage(w, http.StatusRequestEntityTooLarge, err.Error())
		return
	}
	respond.ErrorMessage(w, http.StatusBadRequest, err.Error())
}

// ErrTooManyAccounts means that a list exceeds the limit for one request.
var ErrTooManyAccounts = fmt.Errorf("too many accounts in one request (maximum %d)", maxAccountsPerRequest)

// ReadList reads a JSON list of accounts. It stops as soon as the list exceeds maxAccountsPerRequest, because many
// small entries take far more memory than their JSON text.
func ReadList[T any](r io.Reader) (list []T, err error) {
	decoder := json.NewDecoder(r)
	if begin, err := decoder.Token(); err != nil || begin != json.Delim('[') {
		return nil, errors.Join(err, errors.New("expected a list"))
	}
	for decoder.More() {
		if len(list) == maxAccountsPerRequest {
			return nil, ErrTooManyAccounts
		}
		var entry T
		if err := decoder.Decode(&entry); err != nil {
			return nil, err
		}
		list = append(list, entry)
	}
	if _, err := decoder.Token(); err != nil {
		return nil, err
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("unexpected data after the list")
	}
	return list, nil
}

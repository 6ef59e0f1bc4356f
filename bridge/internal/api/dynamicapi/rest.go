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

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/api/admin"
	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	"github.com/fairlead/fairlead/internal/limits"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// openAPI describes what this file serves; a test compares the two.
//
//go:embed openapi.json
var openAPI []byte

// Routes are the REST API for people's programs.
func (d *Dynamic) Routes() []admin.Route {
	return []admin.Route{
		admin.Reads("GET /v1/accounts", d.restList),
		admin.Reads("GET /v1/accounts/{name}", d.restGet),
		admin.Writes("POST /v1/accounts", d.restPost),
		admin.Writes("PUT /v1/accounts/{name}", d.restPut),
		admin.Writes("POST /v1/accounts/{name}/activate", d.restWish(dynamic.Activate)),
		admin.Writes("POST /v1/accounts/{name}/deactivate", d.restWish(dynamic.Deactivate)),
		admin.Writes("POST /v1/accounts/{name}/seal", d.restSeal(true)),
		admin.Writes("POST /v1/accounts/{name}/unseal", d.restSeal(false)),
		admin.Writes("DELETE /v1/accounts/{name}", d.restWish(dynamic.Delete)),
		admin.Reads("GET /v1/openapi.json", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write(openAPI) // the caller is gone, if it fails
		}),
	}
}

// restList answers GET /v1/accounts?name=&state=&zone=&label=NAME=VALUE&limit=&after=.
func (d *Dynamic) restList(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	limit, err := respond.Number(r, "limit", 0, 100_000)
	if err != nil {
		respond.Reason(w, http.StatusBadRequest, err.Error())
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
			respond.Reason(w, http.StatusBadRequest, fmt.Sprintf("label: invalid value %q; use label=NAME=VALUE", label))
			return
		}
		m.Labels[name] = value
	}
	list, err := d.listDynamic(m)
	if err != nil {
		respond.Error(w, err)
		return
	}
	found, err := d.found(r.Context())
	if err != nil {
		respond.Error(w, err)
		return
	}
	respond.Proto(w, http.StatusOK, &adminv1.ListDynamicAccountsResponse{Accounts: list, Found: found})
}

// Complete is an error while accounts that are there may be missing here.
func (d *Dynamic) Complete() error {
	_, dynamics := d.Accounts.List()
	if !dynamics || !d.Agents.IsComplete() {
		return connect.NewError(connect.CodeUnavailable, dynamic.ErrNotLoaded)
	}
	return nil
}

func (d *Dynamic) restGet(w http.ResponseWriter, r *http.Request) {
	row, known := d.Accounts.Get(r.PathValue("name"))
	if err := d.Complete(); !known && err != nil {
		respond.Error(w, err)
		return
	}
	if !known {
		respond.Reason(w, http.StatusNotFound, fmt.Sprintf("account %q: %v", r.PathValue("name"), dynamic.ErrNotFound))
		return
	}
	respond.Proto(w, http.StatusOK, shownDynamic(row))
}

// options are what calls that change something may say: ?dryRun=true&activate=true&createOnly=true&wait=10s&zone=.
func options(r *http.Request) (Putting, error) {
	p := Putting{Source: "api"}
	var errs []error
	for name, to := range map[string]*bool{"dryRun": &p.DryRun, "activate": &p.Activate, "createOnly": &p.CreateOnly} {
		if text := r.URL.Query().Get(name); text != "" {
			var err error
			if *to, err = strconv.ParseBool(text); err != nil {
				errs = append(errs, fmt.Errorf("%s: invalid value %q: must be true or false", name, text))
			}
		}
	}
	if text := r.URL.Query().Get("wait"); text != "" {
		var err error
		if p.Wait, err = time.ParseDuration(text); err != nil || p.Wait < 0 || p.Wait > maximumWait {
			errs = append(errs, fmt.Errorf("wait: invalid value %q: must be a duration of at most %s, such as 10s", text, maximumWait))
		}
	}
	return p, errors.Join(errs...)
}

// restPost answers POST /v1/accounts with one account or a list.
func (d *Dynamic) restPost(w http.ResponseWriter, r *http.Request) {
	definitions, _, err := ReadDefinitions(r)
	d.restStore(w, r, definitions, err)
}

// restPut answers PUT /v1/accounts/{name} with one account.
func (d *Dynamic) restPut(w http.ResponseWriter, r *http.Request) {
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
	d.restStore(w, r, definitions, err)
}

func (d *Dynamic) restStore(w http.ResponseWriter, r *http.Request, definitions []json.RawMessage, err error) {
	p, err2 := options(r)
	if err = errors.Join(err, err2); err != nil {
		Unread(w, err)
		return
	}
	results, err := d.PutAll(r.Context(), definitions, p)
	d.answer(w, results, err, p)
}

func (d *Dynamic) restWish(kind dynamic.EventKind) func(http.ResponseWriter, *http.Request) {
	return func(w http.ResponseWriter, r *http.Request) {
		p, err := options(r)
		if err != nil {
			respond.Reason(w, http.StatusBadRequest, err.Error())
			return
		}
		results, err := d.Change(r.Context(), []string{r.PathValue("name")}, kind, r.URL.Query().Get("zone"),
			p.DryRun, p.Wait)
		d.answer(w, results, err, p)
	}
}

// answer is 200 when everything is done, 202 when it goes on, 207 when some accounts failed, and a code of its own when
// all did.
func (d *Dynamic) answer(w http.ResponseWriter, results []*adminv1.DynamicResult, err error, p Putting) {
	if err != nil {
		respond.Error(w, err)
		return
	}
	status, bad := http.StatusOK, 0
	for _, r := range results {
		switch {
		case Undone(r.GetCode()):
			bad++
		case !p.DryRun && !p.Done && r.GetAccount() != nil && !dynamic.State(r.GetAccount().GetState()).IsSettled():
			status = http.StatusAccepted
		}
	}
	switch {
	case bad > 0 && bad < len(results):
		status = http.StatusMultiStatus
	case bad > 0:
		status = Status(results[0].GetCode())
	}
	respond.Proto(w, status, &adminv1.PutDynamicAccountsResponse{Results: results})
}

// Status is the HTTP status of a result.
func Status(code string) int { return statusOf[code] }

var statusOf = map[string]int{CodeInvalid: http.StatusBadRequest, CodeDenied: http.StatusForbidden,
	CodeUnknown: http.StatusNotFound, CodeExists: http.StatusConflict,
	CodeConflict: http.StatusConflict, CodeFailed: http.StatusServiceUnavailable}

// ReadDefinitions reads a JSON object or a list of them.
func ReadDefinitions(r *http.Request) (definitions []json.RawMessage, list bool, err error) {
	content, err := io.ReadAll(r.Body)
	if errors.As(err, new(*http.MaxBytesError)) {
		return nil, false, errLarge
	}
	if err != nil {
		return nil, false, errors.New("cannot read the request body")
	}
	content = bytes.TrimSpace(content)
	if len(content) > 0 && content[0] == '[' {
		definitions, err := ReadList[json.RawMessage](bytes.NewReader(content))
		if err != nil && !errors.Is(err, ErrTooMany) {
			err = errors.New("the request body is not valid JSON") // its words may quote a credential
		}
		return definitions, true, err
	}
	if !json.Valid(content) || len(content) == 0 || content[0] != '{' {
		return nil, false, errors.New("the request body must be a JSON object or a list of objects")
	}
	return []json.RawMessage{content}, false, nil
}

var errLarge = fmt.Errorf("the request body exceeds %d bytes", limits.RequestBytes)

// Unread answers a call whose body was not understood.
func Unread(w http.ResponseWriter, err error) {
	if errors.Is(err, errLarge) {
		respond.Reason(w, http.StatusRequestEntityTooLarge, err.Error())
		return
	}
	respond.Reason(w, http.StatusBadRequest, err.Error())
}

// ErrTooMany says that a list has more accounts than one call takes.
var ErrTooMany = fmt.Errorf("too many accounts in one request (maximum %d)", maximumAccounts)

// ReadList reads a JSON list of accounts. It stops at the first one too many: in memory a list of small entries is many
// times its text.
func ReadList[T any](r io.Reader) (list []T, err error) {
	decoder := json.NewDecoder(r)
	if begin, err := decoder.Token(); err != nil || begin != json.Delim('[') {
		return nil, errors.Join(err, errors.New("expected a list"))
	}
	for decoder.More() {
		if len(list) == maximumAccounts {
			return nil, ErrTooMany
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

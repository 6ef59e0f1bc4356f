package armory

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/accounts/scan"
	"github.com/fairlead/fairlead/bridge/internal/api/dynamicapi"
	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// entry is one of POST and PATCH /armory/accounts.
type accountRequest struct {
	Name   string `json:"name"`
	State  string `json:"state"`
	ZoneID string `json:"zoneId"`
	File   string `json:"kubeconfigFile"`
}

func readAccountRequests(r *http.Request) ([]accountRequest, error) {
	content, isList, err := dynamicapi.ReadDefinitions(r)
	if err != nil {
		return nil, err
	}
	if !isList || len(content) == 0 {
		return nil, errors.New("expected a non-empty list of accounts: [{\"name\": …}]")
	}
	requests := make([]accountRequest, len(content))
	for i, c := range content {
		if err := json.Unmarshal(c, &requests[i]); err != nil || requests[i].Name == "" {
			return nil, fmt.Errorf("entry %d: expected an object with a name", i)
		}
		if requests[i].File != "" {
			return nil, fmt.Errorf("account %q: kubeconfigFile is not supported for dynamic accounts; "+
				"omit it to use Clouddriver's kubeconfig for the account, or send a kubeconfig "+
				"as kubeconfigContents with PUT /armory/accounts/dynamic", requests[i].Name)
		}
	}
	return requests, nil
}

// copyAccounts answers POST /armory/accounts: accounts that Clouddriver has become dynamic ones, INACTIVE.
func (a *API) copyAccounts(w http.ResponseWriter, r *http.Request) {
	requests, err := readAccountRequests(r)
	if err != nil {
		dynamicapi.Unread(w, err)
		return
	}
	if err := a.Dynamic.MayChange(len(requests)); err != nil {
		respond.Error(w, err)
		return
	}
	var results, notFound []*adminv1.DynamicResult
	seen := map[string]*adminv1.DynamicResult{}
	for _, req := range requests {
		if previous := seen[req.Name]; previous != nil {
			if !dynamicapi.Undone(previous.GetCode()) {
				results = append(results, &adminv1.DynamicResult{
					Name:   req.Name,
					Code:   dynamicapi.CodeExists,
					Reason: "the account appears twice in the request",
				})
			}
			continue
		}
		result := a.copyAccount(r.Context(), req)
		seen[req.Name] = result
		if result.GetCode() == dynamicapi.CodeUnknown {
			notFound = append(notFound, result)
			continue
		}
		results = append(results, result)
		if result.GetCode() == dynamicapi.CodeFailed {
			break // the database is away, and the others would wait for it too
		}
	}
	if err := a.Dynamic.Settle(r.Context(), results, 0, false); err != nil {
		respond.Error(w, err)
		return
	}
	writeResults(w, append(results, notFound...))
}

// copyAccount makes one account that Clouddriver has a dynamic one. Its definition, which may hold a kubeconfig,
// is let go at once.
func (a *API) copyAccount(ctx context.Context, req accountRequest) *adminv1.DynamicResult {
	if denied := a.Dynamic.Denied(ctx, "dynamic.put", req.Name); denied != nil {
		return denied
	}
	result := &adminv1.DynamicResult{Name: req.Name}
	origin, err := a.OriginOf(ctx, req.Name) // before it is read, so that no change falls between
	if err != nil {
		return dynamicapi.Failed(result, err)
	}
	original, err := a.GetClouddriverAccount(ctx, req.Name)
	switch {
	case err != nil:
		return dynamicapi.Failed(result, err)
	case original == nil:
		result.Code, result.Reason = dynamicapi.CodeUnknown,
			"account not found in Clouddriver's storage or configuration; "+
				"use POST /armory/accounts/dynamic to create it from a full definition"
		return result
	case original.Problem != nil:
		result.Code, result.Reason = dynamicapi.CodeInvalid, original.Problem.Error()
		return result
	}
	source := "armory"
	if original.HasExternalCredentials {
		source, origin = scan.SourceCopy, original.Origin
	}
	result = a.Dynamic.Put(ctx, dynamic.WithZone(original.Definition, req.ZoneID), dynamicapi.Putting{
		Source:     source,
		CreateOnly: true,
		Origins:    map[string]string{req.Name: origin},
	})
	result.Account = nil // the answer does not show it
	return result
}

// answerResults is 202 with an empty list; 409 with the names that are there already, 403, 400 and 404 with the
// reasons.
// Whatever was right has been done.
func writeResults(w http.ResponseWriter, results []*adminv1.DynamicResult) {
	exists, reasons, status := []string{}, []string{}, 0
	for _, r := range results {
		if !dynamicapi.Undone(r.GetCode()) {
			continue
		}
		if r.GetCode() == dynamicapi.CodeExists {
			exists = append(exists, r.GetName())
			continue
		}
		reasons = append(reasons, r.GetName()+": "+r.GetReason())
		if status == 0 || r.GetCode() == dynamicapi.CodeDenied {
			status = dynamicapi.Status(r.GetCode())
		}
	}
	switch {
	case len(reasons) > 0:
		respond.Reason(w, status, strings.Join(append(reasons, alreadyExistsReasons(exists)...), "; "))
	case len(exists) > 0:
		respond.JSONWith(w, http.StatusConflict, exists)
	default:
		respond.JSONWith(w, http.StatusAccepted, []string{})
	}
}

func alreadyExistsReasons(names []string) (reasons []string) {
	for _, name := range names {
		reasons = append(reasons, name+": already exists")
	}
	return reasons
}

// patchAccounts answers PATCH /armory/accounts: ACTIVE and INACTIVE are what is wanted.
func (a *API) patchAccounts(w http.ResponseWriter, r *http.Request) {
	requests, err := readAccountRequests(r)
	for _, req := range requests {
		if req.State != string(dynamic.Active) && req.State != string(dynamic.Inactive) {
			err = errors.Join(err, fmt.Errorf("account %q: invalid state %q: expected ACTIVE or INACTIVE", req.Name,
				req.State))
		}
	}
	if err != nil {
		respond.Reason(w, http.StatusBadRequest, err.Error())
		return
	}
	var results []*adminv1.DynamicResult
	for _, req := range requests {
		kind := dynamic.Activate
		if req.State == string(dynamic.Inactive) {
			kind = dynamic.Deactivate
		}
		done, err := a.Dynamic.Change(r.Context(), []string{req.Name}, kind, req.ZoneID, false, 0)
		if err != nil {
			respond.Error(w, err)
			return
		}
		results = append(results, done...)
	}
	writeStatusOrErrors(w, results, http.StatusAccepted)
}

// answerDone answers without a body, or with the reasons why not.
func writeStatusOrErrors(w http.ResponseWriter, results []*adminv1.DynamicResult, status int) {
	if slices.ContainsFunc(results, func(r *adminv1.DynamicResult) bool { return dynamicapi.Undone(r.GetCode()) }) {
		writeResults(w, results)
		return
	}
	w.WriteHeader(status)
}

// deleteAccounts answers DELETE /armory/accounts with a list of names.
func (a *API) deleteAccounts(w http.ResponseWriter, r *http.Request) {
	names, err := dynamicapi.ReadList[string](r.Body)
	if err != nil {
		if !errors.Is(err, dynamicapi.ErrTooMany) {
			err = errors.New("expected a list of account names: [\"prod-eu\"]")
		}
		respond.Reason(w, http.StatusBadRequest, err.Error())
		return
	}
	a.deleteByName(w, r, names, http.StatusAccepted)
}

func (a *API) deleteAccount(w http.ResponseWriter, r *http.Request) {
	a.deleteByName(w, r, []string{r.PathValue("name")}, http.StatusNoContent)
}

func (a *API) deleteByName(w http.ResponseWriter, r *http.Request, names []string, status int) {
	if slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, "*") }) {
		respond.Reason(w, http.StatusBadRequest, "account names must not contain *")
		return
	}
	results, err := a.Dynamic.Change(r.Context(), names, dynamic.Delete, "", false, 0)
	if err != nil {
		respond.Error(w, err)
		return
	}
	writeStatusOrErrors(w, results, status)
}

// postAccounts answers POST /armory/accounts/dynamic: new accounts, INACTIVE.
func (a *API) postAccounts(w http.ResponseWriter, r *http.Request) {
	definitions, _, err := dynamicapi.ReadDefinitions(r)
	if err != nil {
		dynamicapi.Unread(w, err)
		return
	}
	results, err := a.Dynamic.PutAll(r.Context(), definitions, dynamicapi.Putting{Source: "armory", CreateOnly: true})
	if err != nil {
		respond.Error(w, err)
		return
	}
	writeResults(w, results)
}

// putAccount answers PUT /armory/accounts/dynamic: one account, new or changed.
func (a *API) putAccount(w http.ResponseWriter, r *http.Request) {
	definitions, isList, err := dynamicapi.ReadDefinitions(r)
	if err == nil && isList {
		err = errors.New("expected a single account, not a list")
	}
	if err != nil {
		dynamicapi.Unread(w, err)
		return
	}
	results, err := a.Dynamic.PutAll(r.Context(), definitions, dynamicapi.Putting{Source: "armory"})
	if err != nil {
		respond.Error(w, err)
		return
	}
	writeResults(w, results)
}

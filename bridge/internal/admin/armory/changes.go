package armory

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/dynamicapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// accountRequest is an item in the body of POST and PATCH /armory/accounts.
type accountRequest struct {
	Name           string `json:"name"`
	State          string `json:"state"`
	ZoneID         string `json:"zoneId"`
	KubeconfigFile string `json:"kubeconfigFile"`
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
		if requests[i].KubeconfigFile != "" {
			return nil, fmt.Errorf("account %q: kubeconfigFile is not supported for dynamic accounts; "+
				"omit it to use Clouddriver's kubeconfig for the account, or send a kubeconfig "+
				"as kubeconfigContents with PUT /armory/accounts/dynamic", requests[i].Name)
		}
	}
	return requests, nil
}

// copyAccounts handles POST /armory/accounts. It copies Clouddriver accounts to inactive dynamic accounts.
func (a *API) copyAccounts(w http.ResponseWriter, r *http.Request) {
	requests, err := readAccountRequests(r)
	if err != nil {
		dynamicapi.WriteRequestError(w, err)
		return
	}
	if err := a.DynamicHandler.ValidateAccountCount(len(requests)); err != nil {
		respond.Error(w, err)
		return
	}
	var results, notFound []*adminv1.DynamicResult
	seen := map[string]*adminv1.DynamicResult{}
	for _, req := range requests {
		if previous := seen[req.Name]; previous != nil {
			if !dynamicapi.IsFailure(previous.GetCode()) {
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
		if result.GetCode() == dynamicapi.CodeNotFound {
			notFound = append(notFound, result)
			continue
		}
		results = append(results, result)
		if result.GetCode() == dynamicapi.CodeFailed {
			break // The database is unavailable, so later accounts would time out too.
		}
	}
	if err := a.DynamicHandler.AwaitResults(r.Context(), results, 0, false); err != nil {
		respond.Error(w, err)
		return
	}
	writeResults(w, append(results, notFound...))
}

// copyAccount copies one Clouddriver account to a dynamic account. The result omits the account's definition, which may
// contain a kubeconfig.
func (a *API) copyAccount(ctx context.Context, req accountRequest) *adminv1.DynamicResult {
	if denied := a.DynamicHandler.CheckPermission(ctx, "dynamic.put", req.Name); denied != nil {
		return denied
	}
	result := &adminv1.DynamicResult{Name: req.Name}
	if admin.CallerFromContext(ctx).ActsForTeam() { // A copy is a migration, with credentials that are not the team's.
		return a.DynamicHandler.RecordFailure(ctx, "dynamic.put", result,
			fmt.Errorf("a team cannot copy an account from Clouddriver; %w", dynamic.ErrDeniedForTeam))
	}
	// Read the stored version (the origin) first, so that a concurrent change to the account is detected later.
	origin, err := a.GetAccountOrigin(ctx, req.Name)
	if err != nil {
		return dynamicapi.SetResultError(result, err)
	}
	original, err := a.GetClouddriverAccount(ctx, req.Name)
	switch {
	case err != nil:
		return dynamicapi.SetResultError(result, err)
	case original == nil:
		result.Code, result.Reason = dynamicapi.CodeNotFound,
			"account not found in Clouddriver's storage or configuration; "+
				"use POST /armory/accounts/dynamic to create it from a full definition"
		return result
	case original.Problem != nil:
		result.Code, result.Reason = dynamicapi.CodeInvalid, original.Problem.Error()
		return result
	}
	source := builtin.SourceCopy
	if original.HasExternalCredentials {
		source, origin = scan.SourceArmoryCopy, original.Origin
	}
	result = a.DynamicHandler.PutAccount(ctx, dynamic.WithZone(original.Definition, req.ZoneID), dynamicapi.PutOptions{
		Source:     source,
		CreateOnly: true,
		Origins:    map[string]string{req.Name: origin},
	})
	result.Account = nil // The response does not include the account.
	return result
}

// writeResults writes the response for a batch of changes:
//   - 202 and an empty list if all changes succeeded;
//   - 409 and the account names if the only failures are accounts that already exist;
//   - otherwise, a status such as 400, 403 or 404 and the reasons.
//
// The successful changes remain applied in every case.
func writeResults(w http.ResponseWriter, results []*adminv1.DynamicResult) {
	exists, reasons, status := []string{}, []string{}, 0
	for _, r := range results {
		if !dynamicapi.IsFailure(r.GetCode()) {
			continue
		}
		if r.GetCode() == dynamicapi.CodeExists {
			exists = append(exists, r.GetName())
			continue
		}
		reasons = append(reasons, r.GetName()+": "+r.GetReason())
		if status == 0 || r.GetCode() == dynamicapi.CodeDenied {
			status = dynamicapi.HTTPStatus(r.GetCode())
		}
	}
	switch {
	case len(reasons) > 0:
		respond.ErrorMessage(w, status, strings.Join(append(reasons, alreadyExistsReasons(exists)...), "; "))
	case len(exists) > 0:
		respond.JSONWithStatus(w, http.StatusConflict, exists)
	default:
		respond.JSONWithStatus(w, http.StatusAccepted, []string{})
	}
}

func alreadyExistsReasons(names []string) (reasons []string) {
	for _, name := range names {
		reasons = append(reasons, name+": already exists")
	}
	return reasons
}

// patchAccounts handles PATCH /armory/accounts, which sets the desired state to ACTIVE or INACTIVE.
func (a *API) patchAccounts(w http.ResponseWriter, r *http.Request) {
	requests, err := readAccountRequests(r)
	for _, req := range requests {
		if req.State != string(dynamic.Active) && req.State != string(dynamic.Inactive) {
			err = errors.Join(err, fmt.Errorf("account %q: invalid state %q: expected ACTIVE or INACTIVE", req.Name,
				req.State))
		}
	}
	if err != nil {
		respond.ErrorMessage(w, http.StatusBadRequest, err.Error())
		return
	}
	var results []*adminv1.DynamicResult
	for _, req := range requests {
		kind := dynamic.Activate
		if req.State == string(dynamic.Inactive) {
			kind = dynamic.Deactivate
		}
		done, err := a.DynamicHandler.TransitionAccounts(r.Context(), []string{req.Name}, kind, req.ZoneID, false, 0)
		if err != nil {
			respond.Error(w, err)
			return
		}
		results = append(results, done...)
	}
	writeStatusOrErrors(w, results, http.StatusAccepted)
}

// writeStatusOrErrors responds with status and no body if all changes succeeded, and with the errors otherwise.
func writeStatusOrErrors(w http.ResponseWriter, results []*adminv1.DynamicResult, status int) {
	if slices.ContainsFunc(results, func(r *adminv1.DynamicResult) bool { return dynamicapi.IsFailure(r.GetCode()) }) {
		writeResults(w, results)
		return
	}
	w.WriteHeader(status)
}

// deleteAccounts handles DELETE /armory/accounts, whose body is a list of names.
func (a *API) deleteAccounts(w http.ResponseWriter, r *http.Request) {
	names, err := dynamicapi.ReadList[string](r.Body)
	if err != nil {
		if !errors.Is(err, dynamicapi.ErrTooManyAccounts) {
			err = errors.New("expected a list of account names: [\"prod-eu\"]")
		}
		respond.ErrorMessage(w, http.StatusBadRequest, err.Error())
		return
	}
	a.deleteByName(w, r, names, http.StatusAccepted)
}

func (a *API) deleteAccount(w http.ResponseWriter, r *http.Request) {
	a.deleteByName(w, r, []string{r.PathValue("name")}, http.StatusNoContent)
}

func (a *API) deleteByName(w http.ResponseWriter, r *http.Request, names []string, status int) {
	if slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, "*") }) {
		respond.ErrorMessage(w, http.StatusBadRequest, "account names must not contain *")
		return
	}
	results, err := a.DynamicHandler.TransitionAccounts(r.Context(), names, dynamic.Delete, "", false, 0)
	if err != nil {
		respond.Error(w, err)
		return
	}
	writeStatusOrErrors(w, results, status)
}

// createAccounts handles POST /armory/accounts/dynamic, which creates inactive accounts.
func (a *API) createAccounts(w http.ResponseWriter, r *http.Request) {
	definitions, _, err := dynamicapi.ReadDefinitions(r)
	if err != nil {
		dynamicapi.WriteRequestError(w, err)
		return
	}
	results, err := a.DynamicHandler.PutAccounts(r.Context(), definitions, dynamicapi.PutOptions{Source: "armory",
		CreateOnly: true})
	if err != nil {
		respond.Error(w, err)
		return
	}
	writeResults(w, results)
}

// putAccount handles PUT /armory/accounts/dynamic, which creates or updates one account.
func (a *API) putAccount(w http.ResponseWriter, r *http.Request) {
	definitions, isList, err := dynamicapi.ReadDefinitions(r)
	if err == nil && isList {
		err = errors.New("expected a single account, not a list")
	}
	if err != nil {
		dynamicapi.WriteRequestError(w, err)
		return
	}
	results, err := a.DynamicHandler.PutAccounts(r.Context(), definitions, dynamicapi.PutOptions{Source: "armory"})
	if err != nil {
		respond.Error(w, err)
		return
	}
	writeResults(w, results)
}

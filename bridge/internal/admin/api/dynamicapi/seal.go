package dynamicapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// StoredKubeconfigs replaces kubeconfigs in Clouddriver's storage by references to the bridge's encrypted copies, and
// restores them. The API calls these operations seal and unseal.
type StoredKubeconfigs interface {
	ReplaceWithReference(ctx context.Context, who, name string, history bool) error
	RestoreKubeconfig(ctx context.Context, who, name string) error
	HasKubeconfigReference(ctx context.Context, name string) (bool, error)
}

// These values of ChangeDynamicAccountsRequest.Change modify the kubeconfig in Clouddriver's storage. See
// StoredKubeconfigs.
const (
	changeReplaceKubeconfig = "seal"
	changeRestoreKubeconfig = "unseal"
)

var errDryRunUnsupported = errors.New("dry_run: not supported for seal and unseal")

// replaceOrRestoreKubeconfigs replaces the stored kubeconfigs of accounts by references if seal is true, and restores
// them otherwise. Each account is handled independently. names may contain patterns.
func (d *DynamicAccountsHandler) replaceOrRestoreKubeconfigs(ctx context.Context, names []string, seal,
	history bool) ([]*adminv1.DynamicResult, error) {
	if err := d.ValidateAccountCount(len(names)); err != nil {
		return nil, err
	}
	names, results, err := d.expandPatterns(ctx, names)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		c := &admin.AccessDecision{Action: "dynamic." + changeRestoreKubeconfig, Target: name}
		if seal {
			c.Action = "dynamic." + changeReplaceKubeconfig
		}
		if denied := d.CheckPermission(ctx, c.Action, name); denied != nil {
			results = append(results, denied)
			continue
		}
		if seal {
			err = d.Kubeconfigs.ReplaceWithReference(ctx, admin.CallerFromContext(ctx).Actor(), name, history)
		} else {
			err = d.Kubeconfigs.RestoreKubeconfig(ctx, admin.CallerFromContext(ctx).Actor(), name)
		}
		d.Audit.Record(ctx, c, err)
		result := &adminv1.DynamicResult{Name: name, Code: CodeStateChanged}
		if err != nil {
			result = SetResultError(result, err)
		} else if row, exists := d.Accounts.Get(name); exists {
			result.Account = toProto(row)
		}
		results = append(results, result)
	}
	return results, d.AwaitResults(ctx, results, 0, false)
}

// checkDeletable returns a failed result if deleting the account would lose the only copy of its kubeconfig, and nil
// otherwise.
func (d *DynamicAccountsHandler) checkDeletable(ctx context.Context, name string) *adminv1.DynamicResult {
	referenced, err := d.Kubeconfigs.HasKubeconfigReference(ctx, name)
	if err != nil {
		return SetResultError(&adminv1.DynamicResult{Name: name}, err)
	}
	if !referenced {
		return nil
	}
	return &adminv1.DynamicResult{
		Name: name,
		Code: CodeConflict,
		Reason: fmt.Sprintf(
			"account %q: Clouddriver stores only a reference to this kubeconfig, so the kubeconfig would be lost; "+
				`delete the account in Clouddriver (DELETE /credentials/%s), or restore the kubeconfig first with "fairlead account unseal %s"`, name, url.PathEscape(name), shell.Quote(name)),
	}
}

// restReplaceOrRestoreKubeconfig handles POST /v1/accounts/{name}/seal?history=true and POST
// /v1/accounts/{name}/unseal.
func (d *DynamicAccountsHandler) restReplaceOrRestoreKubeconfig(seal bool) func(http.ResponseWriter, *http.Request) {
	return func(w http.ResponseWriter, r *http.Request) {
		history, err := strconv.ParseBool(r.URL.Query().Get("history"))
		if err != nil && r.URL.Query().Has("history") {
			respond.ErrorMessage(w, http.StatusBadRequest, fmt.Sprintf("history: invalid value %q: must be true or false",
				r.URL.Query().Get("history")))
			return
		}
		if r.URL.Query().Has("dryRun") {
			respond.ErrorMessage(w, http.StatusBadRequest, errDryRunUnsupported.Error())
			return
		}
		results, err := d.replaceOrRestoreKubeconfigs(r.Context(), []string{r.PathValue("name")}, seal, history)
		d.writeResults(w, results, err, PutOptions{Synchronous: true})
	}
}

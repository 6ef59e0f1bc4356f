package console

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/kubeconfig"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// kubeconfigPage is the template data for the form that adds an account from a kubeconfig. The user reviews a summary
// before anything is stored.
type kubeconfigPage struct {
	Account, Kubeconfig, Context, Zone, Namespaces, ReadRoles, WriteRoles string
	ErrorMessage                                                          string
	// Summary describes what would be stored. It is nil until the form has been validated.
	Summary *kubeconfigSummary
}

// kubeconfigSummary describes a kubeconfig without its credentials.
type kubeconfigSummary struct {
	DryRunResult                               *adminv1.DynamicResult
	Context, Cluster, APIServerURL, AuthMethod string
	Warnings                                   []string
	// ReadRoles and WriteRoles are the roles that can view and deploy to the account.
	ReadRoles, WriteRoles []string
	// NoAgentReason is why no connected agent can serve the account. It is empty if an agent can.
	NoAgentReason string
	// EncryptedDefinition carries the account definition to the next step without exposing credentials in the page.
	EncryptedDefinition string
}

// definitionEncryptionLabel is the name that is passed to Encrypt and Decrypt for an account definition that is
// embedded in a page.
const definitionEncryptionLabel = "console definition"

func (c *Console) handleKubeconfigForm(req *pageRequest) error {
	if !canAddAccounts(req.user) {
		return errAddAccountForbidden
	}
	return c.renderKubeconfigForm(req, http.StatusOK, kubeconfigPage{})
}

func (c *Console) renderKubeconfigForm(req *pageRequest, status int, p kubeconfigPage) error {
	return c.render(req, status, "kubeconfig", page{Title: "Add a cluster with a kubeconfig", ActiveTab: "join",
		DisableAutoRefresh: true, Body: p})
}

// splitList splits a form value at commas, spaces and newlines.
func splitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' || r == '\n' })
}

// handleValidateKubeconfig validates the form with a dry run and shows the summary.
func (c *Console) handleValidateKubeconfig(req *pageRequest) error {
	field := func(name string) string { return strings.TrimSpace(req.PostFormValue(name)) }
	p := kubeconfigPage{Account: field("account"), Kubeconfig: field("kubeconfig"), Context: field("context"),
		Zone: field("zone"), Namespaces: field("namespaces"), ReadRoles: field("read"), WriteRoles: field("write")}
	reject := func(err error) error {
		p.ErrorMessage = errorMessage(err)
		return c.renderKubeconfigForm(req, max(httpStatus(err), http.StatusBadRequest), p)
	}
	summary, err := summarizeKubeconfig(p.Kubeconfig, p.Context)
	if err != nil {
		return reject(connect.NewError(connect.CodeInvalidArgument, err))
	}
	definition := map[string]any{"name": p.Account, "kubeconfigContents": p.Kubeconfig}
	for key, text := range map[string]string{"context": p.Context, "zoneId": p.Zone} {
		if text != "" {
			definition[key] = text
		}
	}
	if names := splitList(p.Namespaces); len(names) > 0 {
		definition["namespaces"] = names
	}
	if summary.ReadRoles, summary.WriteRoles, err = parsePermissions(p.ReadRoles, p.WriteRoles); err != nil {
		return reject(connect.NewError(connect.CodeInvalidArgument, err))
	}
	permissions := map[string][]string{}
	for name, roles := range map[string][]string{"READ": summary.ReadRoles, "WRITE": summary.WriteRoles} {
		if len(roles) > 0 {
			permissions[name] = roles
		}
	}
	if len(permissions) > 0 {
		definition["permissions"] = permissions
	}
	text, err := json.Marshal(definition)
	if err != nil {
		return err
	}
	if summary.DryRunResult, err = c.putAccount(req, string(text), true); err != nil {
		return reject(err)
	}
	summary.NoAgentReason = c.opts.NoAgentReason(p.Account, summary.DryRunResult.GetAccount().GetZone())
	encrypted, err := c.opts.Encrypter.Encrypt(definitionEncryptionLabel, text)
	if err != nil {
		return err
	}
	summary.EncryptedDefinition, p.Summary, p.Kubeconfig = base64.RawURLEncoding.EncodeToString(encrypted), summary, ""
	return c.renderKubeconfigForm(req, http.StatusOK, p)
}

// putAccount stores and activates a dynamic account. With dryRun, it only validates the account.
func (c *Console) putAccount(req *pageRequest, definition string, dryRun bool) (*adminv1.DynamicResult, error) {
	r, err := c.api.PutDynamicAccounts(req.Context(), &adminv1.PutDynamicAccountsRequest{
		Definitions: []string{definition},
		Activate:    true,
		DryRun:      dryRun,
	})
	if err != nil {
		return nil, err
	}
	result := r.GetResults()[0]
	if result.GetReason() != "" {
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New(result.GetReason()))
	}
	return result, nil
}

// summarizeKubeconfig parses a kubeconfig. It does not open referenced files, because they are on the user's machine.
func summarizeKubeconfig(text, context string) (*kubeconfigSummary, error) {
	file, err := kubeconfig.Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	selected, err := file.Context(context)
	if err != nil {
		return nil, err
	}
	summary := &kubeconfigSummary{
		Context:      selected.Name,
		Cluster:      selected.ClusterName,
		APIServerURL: selected.Cluster.Server,
		Warnings:     file.Warnings,
	}
	user := selected.User
	switch {
	case user.Exec != nil:
		summary.AuthMethod = "Exec plugin " + user.Exec.Command
	case user.Provider != nil:
		summary.AuthMethod = "Auth provider " + user.Provider.Name
	case user.Token != "" || user.TokenFile != "":
		summary.AuthMethod = "Bearer token"
	case len(user.Certificate) > 0 || user.CertificateFile != "":
		summary.AuthMethod = "Client certificate"
	case user.Username != "":
		summary.AuthMethod = "Username and password"
	default:
		summary.AuthMethod = "None (requires anonymous access to the API server)"
	}
	return summary, nil
}

// handleStoreKubeconfig stores the definition that the previous step validated.
func (c *Console) handleStoreKubeconfig(req *pageRequest) error {
	definition, err := base64.RawURLEncoding.DecodeString(req.PostFormValue("definition"))
	if err == nil {
		definition, err = c.opts.Encrypter.Decrypt(definitionEncryptionLabel, definition)
	}
	if err != nil {
		return connect.NewError(connect.CodeInvalidArgument,
			errors.New("the submitted form is incomplete or no longer valid; submit the kubeconfig again"))
	}
	result, err := c.putAccount(req, string(definition), false)
	if err != nil {
		return c.renderKubeconfigForm(req, httpStatus(err), kubeconfigPage{ErrorMessage: errorMessage(err)})
	}
	http.Redirect(req.w, req.Request, pagePath("accounts", result.GetName()), http.StatusSeeOther)
	return nil
}

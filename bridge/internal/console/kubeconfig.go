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

// givePage takes a kubeconfig, and says what it understood of it before anything is stored.
type givePage struct {
	Account, Kubeconfig, Context, Zone, Namespaces, Read, Write string
	Problem                                                     string
	// Understood is what would be stored; nil: nothing has been looked at yet.
	Understood *understood
}

// understood is what a kubeconfig says, without its credentials.
type understood struct {
	Result                          *adminv1.DynamicResult
	Context, Cluster, Server, Login string
	Notes                           []string
	// Read and Write are the roles that can view and deploy to the account.
	Read, Write []string
	// NoAgentReason is why no connected agent can serve the account. It is empty if an agent can.
	NoAgentReason string
	// Sealed is the definition for the next step: no credential stands in a page.
	Sealed string
}

// sealedDefinition is the name under which definitions travel through a page.
const sealedDefinition = "console definition"

func (c *Console) showGive(v *visit) error {
	if !mayAdd(v.who) {
		return errMayNotAdd
	}
	return c.giveForm(v, http.StatusOK, givePage{})
}

func (c *Console) giveForm(v *visit, status int, p givePage) error {
	return c.show(v, status, "give", page{Title: "Add a cluster with a kubeconfig", Nav: "join", Still: true, Body: p})
}

// list are the words of a field, "a, b".
func list(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' || r == '\n' })
}

// check has a kubeconfig read and refused as if it were stored.
func (c *Console) check(v *visit) error {
	field := func(name string) string { return strings.TrimSpace(v.PostFormValue(name)) }
	p := givePage{Account: field("account"), Kubeconfig: field("kubeconfig"), Context: field("context"),
		Zone: field("zone"), Namespaces: field("namespaces"), Read: field("read"), Write: field("write")}
	refuse := func(err error) error {
		p.Problem = said(err)
		return c.giveForm(v, max(statusOf(err), http.StatusBadRequest), p)
	}
	u, err := read(p.Kubeconfig, p.Context)
	if err != nil {
		return refuse(connect.NewError(connect.CodeInvalidArgument, err))
	}
	definition := map[string]any{"name": p.Account, "kubeconfigContents": p.Kubeconfig}
	for key, text := range map[string]string{"context": p.Context, "zoneId": p.Zone} {
		if text != "" {
			definition[key] = text
		}
	}
	if names := list(p.Namespaces); len(names) > 0 {
		definition["namespaces"] = names
	}
	if u.Read, u.Write, err = parsePermissions(p.Read, p.Write); err != nil {
		return refuse(connect.NewError(connect.CodeInvalidArgument, err))
	}
	rights := map[string][]string{}
	for right, roles := range map[string][]string{"READ": u.Read, "WRITE": u.Write} {
		if len(roles) > 0 {
			rights[right] = roles
		}
	}
	if len(rights) > 0 {
		definition["permissions"] = rights
	}
	text, err := json.Marshal(definition)
	if err != nil {
		return err
	}
	if u.Result, err = c.put(v, string(text), true); err != nil {
		return refuse(err)
	}
	u.NoAgentReason = c.o.NoAgentReason(p.Account, u.Result.GetAccount().GetZone())
	sealed, err := c.o.Key.Seal(sealedDefinition, text)
	if err != nil {
		return err
	}
	u.Sealed, p.Understood, p.Kubeconfig = base64.RawURLEncoding.EncodeToString(sealed), u, ""
	return c.giveForm(v, http.StatusOK, p)
}

// put stores an account, or only says what would happen.
func (c *Console) put(v *visit, definition string, dryRun bool) (*adminv1.DynamicResult, error) {
	r, err := c.api.PutDynamicAccounts(v.Context(), connect.NewRequest(&adminv1.PutDynamicAccountsRequest{
		Definitions: []string{definition},
		Activate:    true,
		DryRun:      dryRun,
	}))
	if err != nil {
		return nil, err
	}
	result := r.Msg.GetResults()[0]
	if result.GetReason() != "" {
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New(result.GetReason()))
	}
	return result, nil
}

// read summarizes a kubeconfig. It does not open referenced files, because they are on the user's machine.
func read(text, context string) (*understood, error) {
	file, err := kubeconfig.Read([]byte(text))
	if err != nil {
		return nil, err
	}
	chosen, err := file.Context(context)
	if err != nil {
		return nil, err
	}
	u := &understood{
		Context: chosen.Name,
		Cluster: chosen.ClusterName,
		Server:  chosen.Cluster.Server,
		Notes:   file.Notes,
	}
	user := chosen.User
	switch {
	case user.Exec != nil:
		u.Login = "Exec plugin " + user.Exec.Command
	case user.Provider != nil:
		u.Login = "Auth provider " + user.Provider.Name
	case user.Token != "" || user.TokenFile != "":
		u.Login = "Bearer token"
	case len(user.Certificate) > 0 || user.CertificateFile != "":
		u.Login = "Client certificate"
	case user.Username != "":
		u.Login = "Username and password"
	default:
		u.Login = "None (requires anonymous access to the API server)"
	}
	return u, nil
}

// give stores what was looked at before.
func (c *Console) give(v *visit) error {
	sealed, err := base64.RawURLEncoding.DecodeString(v.PostFormValue("definition"))
	if err == nil {
		sealed, err = c.o.Key.Open(sealedDefinition, sealed)
	}
	if err != nil {
		return connect.NewError(connect.CodeInvalidArgument,
			errors.New("the submitted form is incomplete or no longer valid; submit the kubeconfig again"))
	}
	result, err := c.put(v, string(sealed), false)
	if err != nil {
		return c.giveForm(v, statusOf(err), givePage{Problem: said(err)})
	}
	http.Redirect(v.w, v.Request, pathTo("accounts", result.GetName()), http.StatusSeeOther)
	return nil
}

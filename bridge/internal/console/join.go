package console

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/join"
	"github.com/fairlead/fairlead/internal/kubeconfig"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// joinPage asks for what an agent needs, and then shows the commands that install it.
type joinPage struct {
	join.Agent

	// Way is the one that somebody chose.
	Way string
	// Field is what Problem is about.
	Field, Problem string
	// Advertised is where the bridge says that agents dial; empty: somebody has to know.
	Advertised string
}

// right is a choice with what it means.
type right struct{ Name, Means string }

// Choices are the rights that an agent may have.
func (joinPage) Choices() []right {
	return []right{{"deploy", "View the cluster, and deploy workloads and related resources"},
		{"view", "Read-only access to the cluster"}, {"admin", "Full access to the cluster"}}
}

// Chosen is the way that somebody chose, Others are the rest.
func (p joinPage) Chosen() join.Way { return p.Ways()[max(p.chosen(), 0)] }

// Others are the ways that nobody asked for.
func (p joinPage) Others() []join.Way {
	i := max(p.chosen(), 0)
	return slices.Delete(p.Ways(), i, i+1)
}

func (p joinPage) chosen() int {
	return slices.IndexFunc(p.Ways(), func(w join.Way) bool { return w.Name == p.Way })
}

// mayAdd tells whether somebody may add accounts, if not all.
func mayAdd(who identity.Identity) bool {
	return who.Role == identity.RoleOperator || who.Role == identity.RoleAccountManager
}

var errMayNotAdd = connect.NewError(connect.CodePermissionDenied,
	errors.New("adding a cluster requires the operator or account-manager role"))

func (c *Console) showJoin(v *visit) error {
	if !mayAdd(v.who) {
		return errMayNotAdd
	}
	return c.joinForm(v, http.StatusOK,
		joinPage{Agent: join.Agent{Namespace: "fairlead", Rights: "deploy"}, Way: "Helm"})
}

func (c *Console) joinForm(v *visit, status int, p joinPage) error {
	r, err := c.api.GetStatus(v.Context(), connect.NewRequest(&adminv1.GetStatusRequest{}))
	if err != nil {
		return err
	}
	p.Advertised = r.Msg.GetAgentsAddress()
	return c.show(v, status, "join", page{Title: "Add a cluster", Nav: "join", Still: true, Body: p})
}

func (c *Console) join(v *visit) error {
	p := joinPage{Way: v.PostFormValue("way"), Agent: join.Agent{
		Account:   strings.TrimSpace(v.PostFormValue("account")),
		Namespace: cmp.Or(strings.TrimSpace(v.PostFormValue("namespace")), "fairlead"),
		Rights:    v.PostFormValue("rights"),
		Address:   strings.TrimSpace(v.PostFormValue("address")),
		Proxied:   v.PostFormValue("proxied") != "",
		Release:   c.o.Release,
	}}
	if err := p.Admit(v.Context(), c.api, 0); err != nil {
		p.Problem = said(err)
		if problem := (*join.Problem)(nil); errors.As(err, &problem) {
			p.Field, p.Problem = problem.Field, problem.Text
			return c.joinForm(v, http.StatusBadRequest, p)
		}
		return c.joinForm(v, statusOf(err), p)
	}
	return c.show(v, http.StatusOK, "joined", page{Title: "Add " + p.Account, Nav: "join", Still: true, Body: p})
}

// arrival tells whether an account's agent is there.
func (c *Console) arrival(v *visit) error {
	name := v.URL.Query().Get("account")
	r, err := c.api.GetAccount(v.Context(), connect.NewRequest(&adminv1.GetAccountRequest{Name: name}))
	if connect.CodeOf(err) == connect.CodeNotFound {
		r, err = connect.NewResponse(&adminv1.GetAccountResponse{Account: &adminv1.Account{Name: name}}), nil
	}
	if err != nil {
		return err
	}
	return c.show(v, http.StatusOK, "arrival", page{Title: name, Nav: "join", Body: r.Msg.GetAccount()})
}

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
	rights := map[string][]string{}
	for right, text := range map[string]string{"READ": p.Read, "WRITE": p.Write} {
		if roles := list(text); len(roles) > 0 {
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

// read says what a kubeconfig is about. Files that it names are not looked at: they are on somebody else's machine.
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

package console

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// accountPage is one account.
type accountPage struct {
	*adminv1.Account

	Findings []*adminv1.Finding
	Actions  []action
	// Agents serve it, or did last.
	Agents []*adminv1.Agent
	// Server is the API server's host and CA is the start of its CA's fingerprint. Each is empty if not reported.
	Server, CA  string
	Permissions []permission
	Namespaces  []string
	// Dynamic is how it was given to its agent; nil: its agent brings it.
	Dynamic *adminv1.DynamicAccount
	// Mode tells which agents have its operations, and what says so.
	Mode, ModeOf string
	Operations   []*adminv1.Operation
	Changes      []*adminv1.AuditEntry
	Missing      map[string]string
}

// permission is a right with the roles that have it.
type permission struct{ Right, Roles string }

func (c *Console) account(v *visit) error {
	name := v.PathValue("name")
	r, err := c.api.GetAccount(v.Context(), connect.NewRequest(&adminv1.GetAccountRequest{Name: name}))
	if connect.CodeOf(err) == connect.CodeNotFound && doneOf(v, name) != "" {
		// The action has left it without a page: a released account that is resumed has none until its agent is back.
		http.Redirect(v.w, v.Request, pathTo("accounts")+"?"+v.URL.Query().Encode(), http.StatusSeeOther)
		return nil
	}
	if err != nil {
		return err
	}
	p := accountPage{Account: r.Msg.GetAccount(), Findings: r.Msg.GetFindings()}
	p.Account.Findings = p.Findings
	p.declared(r.Msg.GetDeclaration())
	p.Missing = look(v.Context(), map[string]func(context.Context) error{
		"agents": func(ctx context.Context) error {
			r, err := c.api.ListAgents(ctx, connect.NewRequest(&adminv1.ListAgentsRequest{}))
			if err == nil {
				p.Agents = slices.DeleteFunc(r.Msg.GetAgents(), func(a *adminv1.Agent) bool {
					return !slices.Contains(a.GetAccounts(), name)
				})
			}
			return err
		},
		"dynamic": func(ctx context.Context) error {
			r, err := c.api.ListDynamicAccounts(ctx,
				connect.NewRequest(&adminv1.ListDynamicAccountsRequest{Names: []string{name}}))
			if err == nil && len(r.Msg.GetAccounts()) > 0 {
				p.Dynamic = r.Msg.GetAccounts()[0]
			}
			return err
		},
		"mode": func(ctx context.Context) error {
			r, err := c.api.ListOperationsModes(ctx, connect.NewRequest(&adminv1.ListOperationsModesRequest{}))
			if err == nil {
				p.Mode, p.ModeOf = modeOf(name, r.Msg)
			}
			return err
		},
		"operations": func(ctx context.Context) error {
			r, err := c.api.ListOperations(ctx,
				connect.NewRequest(&adminv1.ListOperationsRequest{Account: name, Limit: 10}))
			if err == nil {
				p.Operations = r.Msg.GetOperations()
			}
			return err
		},
		"changes": func(ctx context.Context) error {
			r, err := c.api.ListAudit(ctx, connect.NewRequest(&adminv1.ListAuditRequest{Target: name, Limit: 10}))
			if err == nil {
				p.Changes = r.Msg.GetEntries()
			}
			return err
		},
	})
	p.Actions = offered(v.who, &p)
	return c.show(v, http.StatusOK, "account",
		page{Title: name, Nav: "accounts", Done: doneOf(v, name), Body: p})
}

// declared reads what an agent declared of an account.
func (p *accountPage) declared(declaration string) {
	var d struct {
		Cluster     []string
		Namespaces  []string
		Permissions map[string]struct{ Roles []string }
	}
	if json.Unmarshal([]byte(declaration), &d) != nil {
		return // none is known
	}
	p.Namespaces = d.Namespaces
	for _, mark := range d.Cluster {
		if host, is := strings.CutPrefix(mark, "host:"); is {
			p.Server = host
		} else if authority, is := strings.CutPrefix(mark, "ca:"); is {
			p.CA = authority[:min(len(authority), 12)]
		}
	}
	for right, given := range d.Permissions {
		p.Permissions = append(p.Permissions, permission{right, strings.Join(given.Roles, ", ")})
	}
	slices.SortFunc(p.Permissions, func(a, b permission) int { return strings.Compare(a.Right, b.Right) })
}

// modeOf is an account's mode, and the pattern that gives it; "": it is the default.
func modeOf(account string, r *adminv1.ListOperationsModesResponse) (mode, pattern string) {
	mode = r.GetDefaultMode()
	for _, m := range r.GetModes() {
		if glob.Match(m.GetPattern(), account) && len(m.GetPattern()) > len(pattern) {
			mode, pattern = m.GetMode(), m.GetPattern()
		}
	}
	return mode, pattern
}

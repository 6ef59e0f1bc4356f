package console

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// accountPage is the template data for an account's detail page.
type accountPage struct {
	*adminv1.Account

	Findings []*adminv1.Finding
	// Attention lists the rollouts and applications that need attention in this account.
	Attention attention
	Actions   []accountAction
	// IsBuiltIn is true if the built-in provider has the account or is taking it back, so that no freeze applies.
	IsBuiltIn bool
	// CanFreeze is true if the user may freeze the account.
	CanFreeze bool
	// CanViewApplications is false for an account manager outside its own accounts.
	CanViewApplications bool
	// Agents are the agents that serve the account, or that last served it.
	Agents []*adminv1.Agent
	// APIServerHost is the host of the API server. CAFingerprint is a prefix of the fingerprint of the API server's CA.
	// Each field is empty if the agent did not report it.
	APIServerHost, CAFingerprint string
	Permissions                  []permission
	Namespaces                   []string
	// DynamicAccount is the dynamic account record. It is nil if the agent's configuration defines the account.
	DynamicAccount *adminv1.DynamicAccount
	// RoutingMode is the routing mode for operations, and RoutingModePattern is the pattern that sets the mode.
	RoutingMode, RoutingModePattern string
	Operations                      []*adminv1.Operation
	AuditEntries                    []*adminv1.AuditEntry
	LoadErrors                      map[string]string
}

// HasNoIssues reports whether all sources were read and none has a problem.
func (p accountPage) HasNoIssues() bool {
	return len(p.Findings) == 0 && len(p.LoadErrors) == 0 && p.Attention.CSSClass() == "good"
}

// permission is a Spinnaker permission and the roles that have it.
type permission struct{ Name, Roles string }

func (c *Console) handleAccount(req *pageRequest) error {
	name := req.PathValue("name")
	r, err := c.api.GetAccount(req.Context(), &adminv1.GetAccountRequest{Name: name})
	if connect.CodeOf(err) == connect.CodeNotFound && c.actionSuccessMessage(req, name) != "" {
		// The user's last action succeeded but removed the account's page, so show the success message on the account
		// list. For example, after a released account is resumed, it has no page until its agent reconnects.
		http.Redirect(req.w, req.Request, pagePath("accounts")+"?"+req.URL.Query().Encode(), http.StatusSeeOther)
		return nil
	}
	if err != nil {
		return err
	}
	state := accounthealth.StateOf(r.GetAccount())
	isBuiltIn := state.IsMoving() || state == accounthealth.StateReturned
	p := accountPage{Account: r.GetAccount(), IsBuiltIn: isBuiltIn, CanFreeze: req.user.CanManage(name) && !isBuiltIn,
		CanViewApplications: req.user.Role != identity.RoleAccountManager || req.user.Allows(name)}
	p.Findings = r.GetFindings()
	p.Account.Findings = p.Findings
	var problems *adminv1.ListGroupProblemsResponse
	var applications *adminv1.ListApplicationHealthResponse
	p.parseDeclaration(r.GetDeclaration())
	p.LoadErrors = loadSections(req.Context(), map[string]func(context.Context) error{
		"problems":     loadInto(&problems, c.api.ListGroupProblems, &adminv1.ListGroupProblemsRequest{Account: name}),
		"applications": c.loadUnhealthyApplications(&applications, name),
		"agents": func(ctx context.Context) error {
			r, err := c.api.ListAgents(ctx, &adminv1.ListAgentsRequest{})
			if err == nil {
				p.Agents = slices.DeleteFunc(r.GetAgents(), func(a *adminv1.Agent) bool {
					return !slices.Contains(a.GetAccounts(), name)
				})
			}
			return err
		},
		"dynamic": func(ctx context.Context) error {
			r, err := c.api.ListDynamicAccounts(ctx, &adminv1.ListDynamicAccountsRequest{Names: []string{name}})
			if err == nil && len(r.GetAccounts()) > 0 {
				p.DynamicAccount = r.GetAccounts()[0]
			}
			return err
		},
		"mode": func(ctx context.Context) error {
			r, err := c.api.ListOperationsModes(ctx, &adminv1.ListOperationsModesRequest{})
			if err == nil {
				p.RoutingMode, p.RoutingModePattern = routingModeForAccount(name, r)
			}
			return err
		},
		"operations": func(ctx context.Context) error {
			r, err := c.api.ListOperations(ctx,
				&adminv1.ListOperationsRequest{Account: name, Mutations: true, Limit: 10})
			if err == nil {
				p.Operations = r.GetOperations()
			}
			return err
		},
		"changes": func(ctx context.Context) error {
			r, err := c.api.ListAudit(ctx, &adminv1.ListAuditRequest{Target: name, Limit: 10})
			if err == nil {
				p.AuditEntries = r.GetEntries()
			}
			return err
		},
	})
	p.Account = withApplicationHealth([]*adminv1.Account{p.Account}, applications)[0]
	p.Attention = attention{rolloutAttention(problems, p.LoadErrors["problems"]),
		c.applicationSection(applications, name, p.LoadErrors["applications"])}
	if !p.CanViewApplications && !c.opts.Polling {
		p.Attention[1].Warning = "Application health is available only for the accounts that you manage."
	}
	p.Actions = c.availableActions(req.user, &p)
	return c.render(req, http.StatusOK, "account",
		page{Title: name, ActiveTab: "accounts", SuccessMessage: c.actionSuccessMessage(req, name), Body: p})
}

// parseDeclaration fills in the page from the agent's JSON declaration of the account.
func (p *accountPage) parseDeclaration(declaration string) {
	var declared struct {
		Cluster     []string
		Namespaces  []string
		Permissions map[string]struct{ Roles []string }
	}
	if json.Unmarshal([]byte(declaration), &declared) != nil {
		return // The account has no declaration.
	}
	p.Namespaces = declared.Namespaces
	for _, identifier := range declared.Cluster {
		if host, ok := strings.CutPrefix(identifier, "host:"); ok {
			p.APIServerHost = host
		} else if fingerprint, ok := strings.CutPrefix(identifier, "ca:"); ok {
			p.CAFingerprint = fingerprint[:min(len(fingerprint), 12)]
		}
	}
	for name, grant := range declared.Permissions {
		p.Permissions = append(p.Permissions, permission{name, strings.Join(grant.Roles, ", ")})
	}
	slices.SortFunc(p.Permissions, func(a, b permission) int { return strings.Compare(a.Name, b.Name) })
}

// routingModeForAccount returns an account's routing mode and the pattern that sets the mode. If several patterns
// match, the longest applies. The pattern is empty if the default mode applies.
func routingModeForAccount(account string, r *adminv1.ListOperationsModesResponse) (mode, pattern string) {
	mode = r.GetDefaultMode()
	for _, m := range r.GetModes() {
		if glob.Match(m.GetPattern(), account) && len(m.GetPattern()) > len(pattern) {
			mode, pattern = m.GetMode(), m.GetPattern()
		}
	}
	return mode, pattern
}

package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/admin/adminclient"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// accountAction is a change that a user can make to an account. Verb identifies the action in URLs, and Label is the
// text of its button.
type accountAction struct {
	Verb, Label string
	// Description describes the action on the confirmation page. SuccessMessage is shown after the action has
	// succeeded. For a destructive action, run returns a builtInReturnIndex.
	Description, SuccessMessage string
	// IsDestructive marks a destructive action.
	IsDestructive bool
	// allowedStates are the account states in which the action is available. An empty list allows all states.
	// dynamicOnly restricts the action to dynamic accounts.
	allowedStates []string
	dynamicOnly   bool
	// promptFormat is the format of the confirmation prompt, with a %s for the account name. If it is empty, the prompt
	// is the label followed by the account name.
	promptFormat string
	run          func(ctx context.Context, api adminclient.Client, account string) (n int, err error)
}

// resyncTimeout is how long a request waits for a resync. The resync continues after the timeout.
const resyncTimeout = 20 * time.Second

// statesAcceptingOperations are the account states in which the bridge accepts operations for the account.
var statesAcceptingOperations = []string{"connected", "paused", "stale"}

// accountActions lists the actions in the order of their buttons. The verbs match the CLI.
var accountActions = []accountAction{
	{
		Verb: "resync", Label: "Resync", allowedStates: []string{"connected"},
		Description: "Compares the account's cache, including stored manifests, with the cluster and repairs any differences. " +
			"Bridges also check the cache automatically at regular intervals.",
		SuccessMessage: "Resync complete. The cache matches the cluster.",
		run:            resyncAccount,
	},
	{
		Verb: "pause", Label: "Pause", allowedStates: []string{"connected"},
		Description: "Pauses cache updates on all bridges until the account is resumed. " +
			"Spinnaker shows the last known state, and deploys still work.",
		SuccessMessage: "Cache updates are paused.",
		run: func(ctx context.Context, api adminclient.Client, account string) (int, error) {
			_, err := api.PauseAccount(ctx, &adminv1.PauseAccountRequest{Name: account})
			return 0, err
		},
	},
	{
		Verb: "resume", Label: "Resume", allowedStates: []string{"paused", "released"},
		Description: "Resumes caching through the agent and resyncs the cache with the cluster. " +
			"Any cache entries written by the built-in Kubernetes provider are removed.",
		SuccessMessage: "Caching resumes as soon as the agent is connected.",
		run: func(ctx context.Context, api adminclient.Client, account string) (int, error) {
			_, err := api.ResumeAccount(ctx, &adminv1.ResumeAccountRequest{Name: account})
			return 0, err
		},
	},
	{
		Verb: "failover", Label: "Use a single agent", allowedStates: statesAcceptingOperations,
		promptFormat: "Use a single agent for %s?",
		Description: "Sends operations to the agent that caches the account. If that agent disconnects, another agent takes over. " +
			"Operations in progress are not affected.",
		SuccessMessage: "Operations now use a single agent.",
		run:            setModeAction("failover"),
	},
	{
		Verb: "distributed", Label: "Enable load balancing", allowedStates: statesAcceptingOperations,
		promptFormat:   "Enable load balancing for %s?",
		Description:    "Sends each operation to the account's least busy agent. Operations in progress are not affected.",
		SuccessMessage: "Operations are now load balanced across agents.",
		run:            setModeAction("distributed"),
	},
	{
		Verb: "default", Label: "Reset routing", allowedStates: statesAcceptingOperations,
		promptFormat: "Reset routing for %s?",
		Description: "Removes this account's routing override, so a matching pattern or the operations.mode setting applies. " +
			"Operations in progress are not affected.",
		SuccessMessage: "Operations now use the default routing.",
		run:            setModeAction(""),
	},
	{
		Verb: "activate", Label: "Activate", dynamicOnly: true, allowedStates: []string{"inactive", "failed", "stale"},
		Description:    "Assigns the account to an agent that is authorized to serve it and can reach its API server.",
		SuccessMessage: "The account is being assigned to an agent.",
		run:            dynamicAccountAction("activate"),
	},
	{
		Verb: "deactivate", Label: "Deactivate", dynamicOnly: true,
		Description: "Removes the account from Fairlead, but keeps its definition so that you can activate it again. " +
			"The cluster is not modified.",
		SuccessMessage: "The account is being deactivated.", IsDestructive: true,
		run: dynamicAccountAction("deactivate"),
	},
	{
		Verb: "release", Label: "Move back", allowedStates: []string{"connected", "paused", "stale"},
		promptFormat: "Move %s back to the built-in provider?",
		Description: "Moves the account back to Clouddriver's built-in Kubernetes provider. " +
			"Agents cannot serve the account until it is resumed. The cluster is not modified.",
		SuccessMessage: "Account moved back to the built-in provider.", IsDestructive: true,
		run: func(ctx context.Context, api adminclient.Client, account string) (int, error) {
			r, err := api.ReleaseAccount(ctx, &adminv1.ReleaseAccountRequest{Name: account})
			if err != nil {
				return 0, err
			}
			return builtInReturnIndex(r.GetBuiltInReturn()), nil
		},
	},
	{
		Verb: "remove", Label: "Remove", allowedStates: []string{"connected", "paused", "stale"},
		Description: "Removes the account from Fairlead. The cluster is not modified. " +
			"The account reappears if an agent still declares it. " +
			"To remove the account permanently, also delete it from the agent configuration.",
		SuccessMessage: "Account removed.", IsDestructive: true,
		run: func(ctx context.Context, api adminclient.Client, account string) (int, error) {
			r, err := api.RemoveAccount(ctx, &adminv1.RemoveAccountRequest{Name: account})
			if err != nil {
				return 0, err
			}
			return builtInReturnIndex(r.GetBuiltInReturn()), nil
		},
	},
	{
		Verb: "delete", Label: "Remove", dynamicOnly: true,
		Description: "Removes the account from Fairlead, and permanently deletes its definition and kubeconfig. " +
			"The cluster is not modified.",
		SuccessMessage: "The account is being removed.", IsDestructive: true,
		run: dynamicAccountAction("delete"),
	},
}

func resyncAccount(ctx context.Context, api adminclient.Client, account string) (mismatchCount int,
	err error) {
	ctx, cancel := context.WithTimeout(ctx, resyncTimeout)
	defer cancel()
	r, err := api.ResyncAccount(ctx, &adminv1.ResyncAccountRequest{Name: account})
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return 0, connect.NewError(connect.CodeUnavailable,
			errors.New("the resync is still running after 20 seconds; the account page shows which kinds are not synced yet"))
	}
	if err != nil {
		return 0, err
	}
	if failures := r.GetListFailures(); len(failures) > 0 {
		return 0, connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf(
			"the agent could not list %s: %s; run \"fairlead account resync\" to see all failures",
			cmp.Or(failures[0].GetKind(), "resources"), failures[0].GetReason()))
	}
	for _, g := range r.GetGroups() {
		if g.GetGaveUp() {
			return 0, connect.NewError(connect.CodeFailedPrecondition,
				fmt.Errorf("the %s cache still differs from the cluster after two attempts; check the bridge log for resources that cannot be stored", g.GetKind()))
		}
		if g.GetDiffered() {
			mismatchCount++
		}
	}
	return mismatchCount, nil
}

func setModeAction(mode string) func(context.Context, adminclient.Client, string) (int, error) {
	return func(ctx context.Context, api adminclient.Client, account string) (int, error) {
		_, err := api.SetOperationsMode(ctx, &adminv1.SetOperationsModeRequest{Pattern: account, Mode: mode})
		return 0, err
	}
}

func dynamicAccountAction(change string) func(context.Context, adminclient.Client, string) (int, error) {
	return func(ctx context.Context, api adminclient.Client, account string) (int, error) {
		r, err := api.ChangeDynamicAccounts(ctx,
			&adminv1.ChangeDynamicAccountsRequest{Names: []string{account}, Change: change})
		if err != nil {
			return 0, err
		}
		for _, result := range r.GetResults() {
			if result.GetReason() != "" {
				return 0, connect.NewError(connect.CodeFailedPrecondition, errors.New(result.GetReason()))
			}
		}
		return 0, nil
	}
}

// availableActions returns the actions that apply to an account and that the user is allowed to run.
func (c *Console) availableActions(user identity.Identity, p *accountPage) (list []accountAction) {
	state := accounthealth.StateOf(p.Account)
	if state == accounthealth.StateReturning {
		return nil // Resume would cancel the return, and the other actions need the agent.
	}
	isOnlyDeclared := state == accounthealth.StateRejected || state == accounthealth.StateWaiting
	if isOnlyDeclared && p.DynamicAccount == nil {
		return nil
	}
	for _, act := range c.actions {
		switch {
		case !user.CanManage(p.GetName()),
			len(act.allowedStates) > 0 && !slices.Contains(act.allowedStates, p.GetState()),
			act.dynamicOnly && p.DynamicAccount == nil,
			act.Verb == "remove" && p.DynamicAccount != nil, // A dynamic account needs "delete" instead.
			act.Verb == p.RoutingMode,
			act.Verb == "default" && p.RoutingModePattern != p.GetName():
		default:
			list = append(list, act)
		}
	}
	return list
}

// confirmPage is the template data for confirming an action.
type confirmPage struct {
	accountAction

	Account, ErrorMessage string
	// Effects lists the consequences of a destructive action.
	Effects []*adminv1.RemovalEffect
}

// Prompt returns the confirmation prompt.
func (c confirmPage) Prompt() string {
	return fmt.Sprintf(cmp.Or(c.promptFormat, c.Label+" %s?"), c.Account)
}

// findAction returns the action named in the request path.
func (c *Console) findAction(req *pageRequest) (accountAction, error) {
	i := slices.IndexFunc(c.actions, func(a accountAction) bool { return a.Verb == req.PathValue("action") })
	if i < 0 {
		return accountAction{}, connect.NewError(connect.CodeNotFound, errors.New("this page does not exist"))
	}
	return c.actions[i], nil
}

func (c *Console) handleConfirm(req *pageRequest) error {
	act, err := c.findAction(req)
	if err != nil {
		return err
	}
	prompt := confirmPage{accountAction: act, Account: req.PathValue("name")}
	if act.IsDestructive {
		if prompt.Effects, err = c.loadRemovalEffects(req.Context(), act, prompt.Account); err != nil {
			prompt.ErrorMessage = "Cannot list the affected groups and tokens: " + errorMessage(err)
		}
	}
	return c.renderConfirm(req, http.StatusOK, prompt)
}

func (c *Console) renderConfirm(req *pageRequest, status int, prompt confirmPage) error {
	return c.render(req, status, "confirm",
		page{Title: prompt.Label + " " + prompt.Account, ActiveTab: "accounts", DisableAutoRefresh: true, Body: prompt})
}

func (c *Console) handleAction(req *pageRequest) error {
	act, err := c.findAction(req)
	if err != nil {
		return err
	}
	name := req.PathValue("name")
	n, err := act.run(req.Context(), c.api, name)
	if err != nil {
		return c.renderConfirm(req, httpStatus(err), confirmPage{accountAction: act, Account: name,
			ErrorMessage: errorMessage(err)})
	}
	location := pagePath("accounts", name)
	if act.Verb == "remove" || act.Verb == "delete" {
		location = pagePath("accounts") // The account's page no longer exists.
	}
	http.Redirect(req.w, req.Request, location+"?"+url.Values{"done": {act.Verb}, "account": {name},
		"n": {strconv.Itoa(n)}}.Encode(), http.StatusSeeOther)
	return nil
}

// actionSuccessMessage returns the success message for the action that the query string names. Anyone can craft a URL,
// so the query string only selects a predefined message and cannot supply its text.
func (c *Console) actionSuccessMessage(req *pageRequest, account string) string {
	query := req.URL.Query()
	i := slices.IndexFunc(c.actions, func(a accountAction) bool { return a.Verb == query.Get("done") })
	n, err := strconv.Atoi(query.Get("n"))
	if i < 0 || err != nil {
		return ""
	}
	message := c.actions[i].SuccessMessage
	if c.actions[i].IsDestructive {
		message += describeBuiltInReturn(n)
	}
	return account + ": " + message
}

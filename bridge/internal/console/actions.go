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
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// action is something that somebody may do to an account.
type action struct {
	Verb, Label string
	// Effect says what happens, before it is done; Done what has happened, with a number in it if there is one.
	Effect, Done string
	// Danger: what goes does not come back by itself.
	Danger bool
	// states in which it makes sense; empty: all. dynamic: only for accounts that were given to their agents.
	states  []string
	dynamic bool
	// question has the account's name in it; empty: the label and the name make one.
	question string
	do       func(ctx context.Context, api adminv1connect.AdminServiceClient, account string) (n int, err error)
}

// resyncPatience is how long somebody waits for a comparison. It goes on without them.
const resyncPatience = 20 * time.Second

// served are the states of accounts that have operations.
var served = []string{"connected", "paused", "stale"}

// actions are in the order of their buttons. Their words are those of the command line.
var actions = []action{
	{
		Verb: "resync", Label: "Resync", states: []string{"connected"},
		Effect: "What is cached of it is compared with its cluster now, the stored bodies included, and mended where it differs. Bridges do so by themselves every few minutes.",
		Done:   "Everything was compared, and agrees.",
		do:     resync,
	},
	{
		Verb: "pause", Label: "Pause", states: []string{"connected"},
		Effect: "What is cached of it stands still at all bridges until somebody resumes it: Spinnaker shows what was there last. Deploys go on.",
		Done:   "Its cache stands still.",
		do: func(ctx context.Context, api adminv1connect.AdminServiceClient, account string) (int, error) {
			_, err := api.PauseAccount(ctx, connect.NewRequest(&adminv1.PauseAccountRequest{Name: account}))
			return 0, err
		},
	},
	{
		Verb: "resume", Label: "Resume", states: []string{"paused", "released"},
		Effect: "Its agent caches it again. Everything is compared with its cluster, and what Clouddriver's own polling wrote goes.",
		Done:   "It is cached as soon as its agent is connected.",
		do: func(ctx context.Context, api adminv1connect.AdminServiceClient, account string) (int, error) {
			_, err := api.ResumeAccount(ctx, connect.NewRequest(&adminv1.ResumeAccountRequest{Name: account}))
			return 0, err
		},
	},
	{
		Verb: "failover", Label: "One agent for deploys", states: served,
		question: "Have one agent deploy to %s?",
		Effect:   "Its operations go to the agent that also caches it, and to another one only when that is away. What is under way stays where it is.",
		Done:     "Its operations go to one agent.",
		do:       setMode("failover"),
	},
	{
		Verb: "distributed", Label: "All agents for deploys", states: served,
		question: "Have all of its agents deploy to %s?",
		Effect:   "Its operations go to all of its agents in turns. What is under way stays where it is.",
		Done:     "Its operations go to all of its agents.",
		do:       setMode("distributed"),
	},
	{
		Verb: "default", Label: "Usual agents for deploys", states: served,
		question: "Have the usual agents deploy to %s?",
		Effect:   "Its operations go to the agents that operations.mode of the bridges says, or a pattern that covers it. What is under way stays where it is.",
		Done:     "Its operations go to the usual agents.",
		do:       setMode(""),
	},
	{
		Verb: "activate", Label: "Activate", dynamic: true, states: []string{"inactive", "failed", "stale"},
		Effect: "It is given to an agent whose identity allows its name and that reaches its API server.",
		Done:   "It is being given to an agent.",
		do:     change("activate"),
	},
	{
		Verb: "deactivate", Label: "Deactivate", dynamic: true,
		Effect: "It leaves Clouddriver with everything that is cached of it. Its definition stays, so that it can be activated again. Nothing in the cluster changes.",
		Done:   "It is on its way out of Clouddriver.", Danger: true,
		do: change("deactivate"),
	},
	{
		Verb: "release", Label: "Release", states: []string{"connected", "paused", "stale"},
		Effect: "It goes back to Clouddriver's own polling: everything that is cached of it is deleted, then it leaves the list of accounts, so that an account of that name in Clouddriver's own configuration holds. Agents that declare it are refused until somebody resumes it. Nothing in the cluster changes.",
		Done:   "It was released, with %d rows.", Danger: true,
		do: func(ctx context.Context, api adminv1connect.AdminServiceClient, account string) (int, error) {
			r, err := api.ReleaseAccount(ctx, connect.NewRequest(&adminv1.ReleaseAccountRequest{Name: account}))
			return int(rowsOf(r)), err
		},
	},
	{
		Verb: "remove", Label: "Remove", states: []string{"connected", "paused", "stale"},
		Effect: "It leaves Clouddriver with everything that is cached of it. Nothing in the cluster changes. An agent that still has it in its configuration brings it back: to keep it out, take it from there, or release it.",
		Done:   "It was removed, with %d rows.", Danger: true,
		do: func(ctx context.Context, api adminv1connect.AdminServiceClient, account string) (int, error) {
			r, err := api.RemoveAccount(ctx, connect.NewRequest(&adminv1.RemoveAccountRequest{Name: account}))
			return int(rowsOf(r)), err
		},
	},
	{
		Verb: "delete", Label: "Delete", dynamic: true,
		Effect: "It leaves Clouddriver with everything that is cached of it, and its definition and kubeconfig are deleted. Nothing in the cluster changes.",
		Done:   "It is being deleted.", Danger: true,
		do: change("delete"),
	},
}

// rowsOf is how many rows an answer says were deleted; 0 if there is none.
func rowsOf[T any, P interface {
	*T
	GetRowsDeleted() uint64
}](r *connect.Response[T]) uint64 {
	if r == nil {
		return 0
	}
	return P(r.Msg).GetRowsDeleted()
}

func resync(ctx context.Context, api adminv1connect.AdminServiceClient, account string) (differed int, err error) {
	ctx, cancel := context.WithTimeout(ctx, resyncPatience)
	defer cancel()
	r, err := api.ResyncAccount(ctx, connect.NewRequest(&adminv1.ResyncAccountRequest{Name: account}))
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return 0, connect.NewError(connect.CodeUnavailable,
			errors.New("comparing takes longer than 20 seconds, and goes on: the account's page shows the kinds that are left"))
	}
	if err != nil {
		return 0, err
	}
	for _, g := range r.Msg.GetGroups() {
		if g.GetGaveUp() {
			return 0, connect.NewError(connect.CodeFailedPrecondition,
				fmt.Errorf("%s still differs after comparing it twice; the bridge's log says which items cannot be stored", g.GetKind()))
		}
		if g.GetDiffered() {
			differed++
		}
	}
	return differed, nil
}

func setMode(mode string) func(context.Context, adminv1connect.AdminServiceClient, string) (int, error) {
	return func(ctx context.Context, api adminv1connect.AdminServiceClient, account string) (int, error) {
		_, err := api.SetOperationsMode(ctx,
			connect.NewRequest(&adminv1.SetOperationsModeRequest{Pattern: account, Mode: mode}))
		return 0, err
	}
}

func change(what string) func(context.Context, adminv1connect.AdminServiceClient, string) (int, error) {
	return func(ctx context.Context, api adminv1connect.AdminServiceClient, account string) (int, error) {
		r, err := api.ChangeDynamicAccounts(ctx,
			connect.NewRequest(&adminv1.ChangeDynamicAccountsRequest{Names: []string{account}, Change: what}))
		if err != nil {
			return 0, err
		}
		for _, result := range r.Msg.GetResults() {
			if result.GetReason() != "" {
				return 0, connect.NewError(connect.CodeFailedPrecondition, errors.New(result.GetReason()))
			}
		}
		return 0, nil
	}
}

// offered are the actions that make sense for an account and that somebody may do.
func offered(who identity.Identity, p *accountPage) (list []action) {
	for _, act := range actions {
		switch {
		case !who.May(p.GetName()), p.GetState() == "refused",
			len(act.states) > 0 && !slices.Contains(act.states, p.GetState()),
			act.dynamic && p.Dynamic == nil,
			act.Verb == "remove" && p.Dynamic != nil, // its bridges would bring it back: it is deleted
			act.Verb == p.Mode,
			act.Verb == "default" && p.ModeOf != p.GetName():
		default:
			list = append(list, act)
		}
	}
	return list
}

// confirmation asks before something is done.
type confirmation struct {
	action

	Account, Problem string
}

// Question is what somebody is asked.
func (c confirmation) Question() string {
	return fmt.Sprintf(cmp.Or(c.question, c.Label+" %s?"), c.Account)
}

// find is the action of an address.
func find(v *visit) (action, error) {
	i := slices.IndexFunc(actions, func(a action) bool { return a.Verb == v.PathValue("action") })
	if i < 0 {
		return action{}, connect.NewError(connect.CodeNotFound, errors.New("there is no such page"))
	}
	return actions[i], nil
}

func (c *Console) confirm(v *visit) error {
	act, err := find(v)
	if err != nil {
		return err
	}
	return c.ask(v, http.StatusOK, confirmation{action: act, Account: v.PathValue("name")})
}

func (c *Console) ask(v *visit, status int, question confirmation) error {
	return c.show(v, status, "confirm",
		page{Title: question.Label + " " + question.Account, Nav: "accounts", Still: true, Body: question})
}

func (c *Console) act(v *visit) error {
	act, err := find(v)
	if err != nil {
		return err
	}
	name := v.PathValue("name")
	n, err := act.do(v.Context(), c.api, name)
	if err != nil {
		return c.ask(v, statusOf(err), confirmation{action: act, Account: name, Problem: said(err)})
	}
	to := pathTo("accounts", name)
	if act.Verb == "remove" || act.Verb == "delete" {
		to = pathTo("accounts") // it has no page any more
	}
	http.Redirect(v.w, v.Request, to+"?"+url.Values{"done": {act.Verb}, "account": {name},
		"n": {strconv.Itoa(n)}}.Encode(), http.StatusSeeOther)
	return nil
}

// doneOf says what the address says was done. Its words are ours: an address may come from anybody.
func doneOf(v *visit, account string) string {
	query := v.URL.Query()
	i := slices.IndexFunc(actions, func(a action) bool { return a.Verb == query.Get("done") })
	n, err := strconv.Atoi(query.Get("n"))
	if i < 0 || err != nil {
		return ""
	}
	done := actions[i].Done
	if strings.Contains(done, "%d") {
		done = fmt.Sprintf(done, n)
	}
	return account + ": " + done
}

package convergence

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// adminClient manages the groups of one sequence.
type adminClient struct {
	scope

	autoRollback, checksHealth bool
	soak                       time.Duration
	// skipsDisconnected and syncsOnConnect are true only during the steps that expect their effects.
	skipsDisconnected, syncsOnConnect bool
	createdGroups                     map[string]bool
}

func callAdmin[Request, Response any](sc scope,
	method func(context.Context, *connect.Request[Request]) (*connect.Response[Response], error),
	request *Request) *Response {
	sc.t.Helper()
	response, err := method(sc.ctx, connect.NewRequest(request))
	must.NoError(sc.t, err)
	return response.Msg
}

// setGroup creates or replaces a group, which is deleted at the end of the sequence.
func (a adminClient) setGroup(name string, members ...int) {
	var accounts []string
	for _, n := range members {
		accounts = append(accounts, a.lane.accounts[n])
	}
	// The second wave gets the default soak if only its member starts a new pod template.
	waves := []map[string]any{{"size": 1, "soak": a.soak.String()}, {"size": "all", "soak": a.soak.String()}}
	settings := map[string]any{"name": name, "accounts": accounts, "autoRollback": a.autoRollback, "waves": waves,
		"skipAbsent": a.skipsDisconnected, "syncOnConnect": a.syncsOnConnect && name == a.name}
	if !a.checksHealth {
		settings["settle"], settings["waves"] = "0s", []int{1}
	}
	definition, err := json.Marshal(settings)
	must.NoError(a.t, err)
	callAdmin(a.scope, a.env.admin.SetGroup, &adminv1.SetGroupRequest{Definition: string(definition)})
	if !a.createdGroups[name] {
		a.createdGroups[name] = true
		a.t.Cleanup(func() { a.deleteGroup(name) })
	}
}

// deleteGroup also aborts what a sequence has left running or waiting. After a failure, the group may remain.
func (a adminClient) deleteGroup(name string) {
	a.await("the deletion of the group", func() error {
		_, err := a.env.admin.DeleteGroup(a.ctx, connect.NewRequest(&adminv1.DeleteGroupRequest{Name: name}))
		if err != nil {
			_, _ = a.env.admin.AbortRollouts(a.ctx, connect.NewRequest(&adminv1.AbortRolloutsRequest{Group: name}))
		}
		if a.t.Failed() {
			return nil
		}
		return err
	})
}

// freeze freezes a group or an account.
func (a adminClient) freeze(name string) (unfreeze func()) {
	patterns := []string{name}
	callAdmin(a.scope, a.env.admin.FreezeAccounts, &adminv1.FreezeAccountsRequest{
		Patterns: patterns, Until: timestamppb.New(time.Now().Add(time.Hour)), Reason: "maintenance",
	})
	return func() {
		callAdmin(a.scope, a.env.admin.UnfreezeAccounts, &adminv1.UnfreezeAccountsRequest{Patterns: patterns})
	}
}

// awaitRollback returns the result of a rollout's rollback once it neither runs nor waits, or nil if there is none.
func (a adminClient) awaitRollback(id string) (result *adminv1.Rollback) {
	a.await("the end of the rollback", func() error {
		list := callAdmin(a.scope, a.env.admin.ListRollouts, &adminv1.ListRolloutsRequest{Group: a.name, Id: id})
		for _, rollout := range list.GetRollouts() {
			result = rollout.GetRollback()
		}
		if state := result.GetState(); state == "pending" || state == "running" {
			return fmt.Errorf("the rollback is %s", state)
		}
		for _, member := range result.GetMembers() {
			if slices.Contains([]string{"Frozen", "Disconnected", "Unreachable", "OutcomeUnknown"},
				member.GetReasonCode()) {
				return fmt.Errorf("the rollback waits: %v", member)
			}
		}
		return nil
	})
	return result
}

func (a adminClient) listRunningRollouts() []*adminv1.Rollout {
	request := &adminv1.ListRolloutsRequest{Group: a.name, State: "running"}
	return callAdmin(a.scope, a.env.admin.ListRollouts, request).GetRollouts()
}

// isQueued reports whether a rollout waits for another rollout.
func (a adminClient) isQueued(id string) bool {
	return slices.ContainsFunc(a.listRunningRollouts(), func(r *adminv1.Rollout) bool {
		return r.GetId() == id && r.GetReasonCode() == "WaitingForRollout"
	})
}

// awaitAutomaticSync waits until no sync is due or running. It returns why the follower is still behind, or nil.
func (a adminClient) awaitAutomaticSync() (behind *adminv1.BehindMembers) {
	a.await("the automatic sync", func() error {
		behind = nil
		for _, group := range callAdmin(a.scope, a.env.admin.ListGroups, &adminv1.ListGroupsRequest{}).GetGroups() {
			for _, b := range group.GetBehind() {
				if group.GetName() == a.name && slices.Contains(b.GetAccounts(), a.lane.accounts[follower]) {
					behind = b
				}
			}
		}
		if slices.Contains([]string{"WaitingForRollout", "Progressing", "Interrupted", "Disconnected", "Unreachable"},
			behind.GetReasonCode()) {
			return fmt.Errorf("a sync is due: %v", behind)
		}
		if list := a.listRunningRollouts(); len(list) > 0 {
			return fmt.Errorf("a rollout is running: %v", list)
		}
		return nil
	})
	return behind
}

// awaitConnection waits until the bridge has noticed that the agent of cluster n is connected or disconnected.
func (a adminClient) awaitConnection(n int, isConnected bool) {
	a.await("the state of "+a.lane.accounts[n], func() error {
		response, err := a.env.admin.GetAccount(a.ctx,
			connect.NewRequest(&adminv1.GetAccountRequest{Name: a.lane.accounts[n]}))
		if err == nil && (response.Msg.GetAccount().GetState() == "connected") != isConnected {
			return fmt.Errorf("the account is %s", response.Msg.GetAccount().GetState())
		}
		return err
	})
}

// runCLI decodes the output of a command into response, and returns an error if the exit code is not 0. Only the
// commands whose exit code is a property use it, because a process costs more than a call.
func (a adminClient) runCLI(response proto.Message, arguments string) error {
	flags := []string{"--bridge", a.env.bridge.Admin, "--token-file", a.env.bridge.AdminTokenFile, "-o", "json"}
	output, err := exec.CommandContext(a.ctx, a.env.current[testenv.CLIProgram],
		append(strings.Fields(arguments), flags...)...).Output()
	must.NoError(a.t, a.ctx.Err())
	if len(output) > 0 {
		must.NoError(a.t, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(output, response))
	}
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(exit.Stderr)))
	}
	must.NoError(a.t, err)
	return nil
}

package convergence

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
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
	createdGroups              map[string]bool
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
		accounts = append(accounts, a.env.accounts[n])
	}
	settings := map[string]any{"name": name, "accounts": accounts, "waves": []int{1}, "autoRollback": a.autoRollback}
	if !a.checksHealth {
		settings["settle"] = "0s"
	}
	definition, err := json.Marshal(settings)
	must.NoError(a.t, err)
	callAdmin(a.scope, a.env.admin.SetGroup, &adminv1.SetGroupRequest{Definition: string(definition)})
	if !a.createdGroups[name] {
		a.createdGroups[name] = true
		a.t.Cleanup(func() { callAdmin(a.scope, a.env.admin.DeleteGroup, &adminv1.DeleteGroupRequest{Name: name}) })
	}
}

func (a adminClient) freeze(group string) (unfreeze func()) {
	patterns := []string{group}
	callAdmin(a.scope, a.env.admin.FreezeAccounts, &adminv1.FreezeAccountsRequest{
		Patterns: patterns, Until: timestamppb.New(time.Now().Add(time.Hour)), Reason: "maintenance",
	})
	return func() {
		callAdmin(a.scope, a.env.admin.UnfreezeAccounts, &adminv1.UnfreezeAccountsRequest{Patterns: patterns})
	}
}

// awaitRollback returns the result of a rollout's automatic rollback, or nil if it has none.
func (a adminClient) awaitRollback(id string) (result *adminv1.Rollback) {
	must.NoError(a.t, testenv.Wait(a.ctx, func(context.Context) error {
		list := callAdmin(a.scope, a.env.admin.ListRollouts, &adminv1.ListRolloutsRequest{Group: a.name, Id: id})
		for _, rollout := range list.GetRollouts() {
			result = rollout.GetRollback()
		}
		if state := result.GetState(); state == "pending" || state == "running" {
			return fmt.Errorf("the rollback is %s", state)
		}
		return nil
	}))
	return result
}

// runCLI decodes the output of a command into response, and returns an error if the exit code is not 0. Only the
// commands whose exit code is a property use it, because a process costs more than a call.
func (a adminClient) runCLI(response proto.Message, arguments string) error {
	flags := []string{"--bridge", a.env.bridge.Admin, "--token-file", a.env.bridge.AdminTokenFile, "-o", "json"}
	output, err := exec.CommandContext(a.ctx, a.env.cli, append(strings.Fields(arguments), flags...)...).Output()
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

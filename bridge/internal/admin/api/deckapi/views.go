// Package deckapi serves the views of the Deck plugin, which deck.proto describes.
//
// Clouddriver has checked the user's READ permission on the request's account and application. These invariants cover
// the rest:
//   - A view names only accounts that the user can read now. A rollout or a group is shown whole or not at all.
//   - A rollout is shown only under the application that started it, and a missed resource only under its own.
//   - No view contacts a cluster, so open browser tabs add no load to agents.
//
// The Deck plugin reads each view as if it were a resource, with GET /manifests/ACCOUNT/APPLICATION/VIEW through Gate.
// Clouddriver's plugin passes that request on as GetDeckView. A task cannot carry this data: Gate serves tasks without
// a permission check, and Orca stops copying a task after a cancellation. A dedicated route would need a Gate plugin.
package deckapi

import (
	"context"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/groupapi"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	"github.com/fairlead/fairlead/internal/reasoncode"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// queryTimeout is shorter than the plugin's timeout, so that a user learns that the database is the cause.
const queryTimeout = 4 * time.Second

type (
	request  = clouddriverv1.GetDeckViewRequest
	response = clouddriverv1.GetDeckViewResponse
)

// RolloutFinder is implemented by rolloutstatus.Reader.
type RolloutFinder interface {
	FindStageRollout(ctx context.Context, group, executionID, stageID string) (*rolloutstatus.Status, error)
}

// AccountRegistry is implemented by accounts.Registry.
type AccountRegistry interface {
	Get(name string) (accounts.Account, bool)
	PausedAccounts() map[string]time.Time
	PossiblyStaleNames() sets.Set[string]
}

// Views implements plugin.DeckViews.
type Views struct {
	Groups     *registry.Directory
	Rollouts   RolloutFinder
	Accounts   AccountRegistry
	FindFreeze func(account string) (store.Freeze, bool)
	RolloutURL func(id string) string
	// ListMissed is implemented by BehindIndex.List.
	ListMissed func(context.Context) (MissedResources, error)
}

// Get returns the requested view or a problem.
func (v *Views) Get(ctx context.Context, r *clouddriverv1.GetDeckViewRequest) *clouddriverv1.GetDeckViewResponse {
	switch name, stage, _ := strings.Cut(r.GetView(), "_"); {
	case !v.Groups.Accounts.IsComplete():
		return newProblem(reasoncode.Unreachable, "the bridge has not loaded its accounts yet")
	case r.GetAccess().GetSource() == clouddriverv1.UserAccess_SOURCE_UNSPECIFIED:
		return newProblem(reasoncode.Unreachable, registry.ErrRolesUnknown.Error())
	case name == "fairlead-accounts":
		return v.getAccounts(ctx, r)
	case name == "fairlead-members":
		return v.getMembers(r.GetAccess())
	case name == "fairlead-group":
		return v.getGroup(r)
	case name == "fairlead-rollout" && strings.Contains(stage, "_"):
		i := strings.LastIndex(stage, "_") // A custom execution ID can contain the separator.
		return v.getRollout(ctx, r, stage[:i], stage[i+1:])
	}
	return newProblem(reasoncode.Unsupported, "the bridge does not have this view; upgrade the bridge")
}

func (v *Views) getRollout(ctx context.Context, r *request, executionID, stageID string) *response {
	if v.Groups.FindSpec(r.GetAccount()) == nil {
		return newProblem(reasoncode.GroupNotFound, registry.ErrNoGroup.Error())
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	status, err := v.Rollouts.FindStageRollout(ctx, r.GetAccount(), executionID, stageID)
	switch {
	case err != nil: // The error can contain the address of the database.
		return newProblem(reasoncode.DatabaseUnavailable, "the bridge cannot read the rollout from its database")
	case status == nil || status.Application == "" || !strings.EqualFold(status.Application, r.GetApplication()):
		return newProblem(reasoncode.RolloutNotFound, "the stage has no rollout; rollouts expire after 7 days")
	}
	canRead := v.newReadCheck(r.GetAccess())
	if slices.ContainsFunc(status.Members, func(m rollout.Member) bool { return !canRead(m.Name) }) {
		return newProblem(reasoncode.Forbidden, "you need the READ permission on every cluster of the rollout")
	}
	status.WaveWarnings = nil // They name accounts that the rollout left out.
	return &response{View: &clouddriverv1.GetDeckViewResponse_Rollout{Rollout: &clouddriverv1.RolloutView{
		Rollout: groupapi.RolloutToProto(ctx, *status), ConsoleUrl: v.RolloutURL(status.ID),
		HasVerification: slices.ContainsFunc(status.Members,
			func(m rollout.Member) bool { return m.Verification.HasStarted }),
	}}}
}

func (v *Views) getGroup(r *request) *response {
	spec := v.Groups.FindSpec(r.GetAccount())
	if spec == nil || !v.Groups.IsGroup(spec.Name) {
		return newProblem(reasoncode.GroupNotFound, registry.ErrNoGroup.Error())
	}
	state, canRead := v.Groups.State(spec), v.newReadCheck(r.GetAccess())
	if slices.ContainsFunc(state.Members, func(name string) bool { return !canRead(name) }) {
		return newProblem(reasoncode.Forbidden, "you need the READ permission on every cluster of the group")
	}
	return &response{View: &clouddriverv1.GetDeckViewResponse_Group{Group: &clouddriverv1.GroupView{
		Waves: state.Waves, AutoRollback: spec.AutoRollback,
		Problem: state.WaveProblem.Reason,
	}}}
}

// newReadCheck returns a function that reports whether a user can read an account that is not a group.
func (v *Views) newReadCheck(user *clouddriverv1.UserAccess) func(account string) bool {
	all, _ := v.Groups.Accounts.List()
	declarations := make(map[string]*linkv1.Account, len(all))
	for _, account := range all {
		declarations[account.Declaration.GetName()] = account.Declaration
	}
	return func(account string) bool { return registry.CanRead(user, declarations[account]) }
}

func newProblem(code reasoncode.Code, message string) *response {
	return &response{View: &clouddriverv1.GetDeckViewResponse_Problem{
		Problem: &clouddriverv1.ViewProblem{ReasonCode: string(code), Message: message}}}
}

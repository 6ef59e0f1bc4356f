package deckapi

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/reasoncode"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// getAccounts lists the accounts and groups that are stale or frozen, and the members that are behind.
func (v *Views) getAccounts(ctx context.Context, r *request) *response {
	missed, err := v.ListMissed(ctx)
	user, pausedAt := r.GetAccess(), v.Accounts.PausedAccounts()
	all, _ := v.Groups.Accounts.List()
	view := &clouddriverv1.AccountsView{Behind: v.listBehind(r, missed, all), BehindUnknown: err != nil}
	possiblyStale := v.Accounts.PossiblyStaleNames()
	for _, account := range all {
		name := account.Declaration.GetName()
		if _, isFrozen := v.FindFreeze(name); !isFrozen && !possiblyStale.Has(name) {
			continue
		}
		if notice := v.newNotice(name, pausedAt[name]); notice != nil && registry.CanRead(user, account.Declaration) {
			view.Notices = append(view.Notices, notice)
		}
	}
	for _, spec := range v.Groups.Specs() {
		if notice := v.newNotice(spec.Name, time.Time{}); notice != nil && v.readableMembers(user, &spec, all) != nil {
			view.Notices = append(view.Notices, notice)
		}
	}
	return &response{View: &clouddriverv1.GetDeckViewResponse_Accounts{Accounts: view}}
}

// getMembers lists the groups with their members.
func (v *Views) getMembers(user *clouddriverv1.UserAccess) *response {
	view := &clouddriverv1.AccountsView{}
	all, _ := v.Groups.Accounts.List()
	for _, spec := range v.Groups.Specs() {
		if members := v.readableMembers(user, &spec, all); members != nil {
			view.Groups = append(view.Groups,
				&clouddriverv1.AccountsView_GroupSummary{Name: spec.Name, Members: members})
		}
	}
	return &response{View: &clouddriverv1.GetDeckViewResponse_Accounts{Accounts: view}}
}

// readableMembers returns the members of a group, or nil if the group is hidden or the user cannot read all of them.
func (v *Views) readableMembers(user *clouddriverv1.UserAccess, spec *groupspec.Spec, all []call.Account) []string {
	members := registry.MembersOf(spec, all)
	if slices.ContainsFunc(members, func(a call.Account) bool { return !registry.CanRead(user, a.Declaration) }) ||
		!v.Groups.IsGroup(spec.Name) {
		return nil
	}
	return registry.AccountNames(members)
}

// newNotice returns nil unless an account is stale or frozen.
func (v *Views) newNotice(name string, pausedAt time.Time) *clouddriverv1.AccountsView_Notice {
	var code reasoncode.Code
	var since time.Time
	account, isDeclared := v.Accounts.Get(name)
	switch {
	case !isDeclared: // A group has no cached resources.
	case !pausedAt.IsZero():
		code, since = reasoncode.Paused, pausedAt
	case account.IsDisconnected():
		code, since = reasoncode.Disconnected, account.LastSeen
	case account.HasClusterProblem():
		code, since = reasoncode.Degraded, account.ProblemSince
	case accounthealth.IsSyncing(account):
		code = reasoncode.KindsPending
	}
	freeze, isFrozen := v.FindFreeze(name)
	if code == "" && !isFrozen {
		return nil
	}
	notice := &clouddriverv1.AccountsView_Notice{Account: name, StaleCode: string(code), Agent: account.DeclaringAgent,
		FrozenUntil: respond.TimestampFromMillis(freeze.ExpiresAt), FrozenBy: freeze.Actor, FreezeReason: freeze.Reason}
	if !since.IsZero() {
		notice.StaleSince = timestamppb.New(since)
	}
	return notice
}

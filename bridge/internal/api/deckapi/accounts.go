package deckapi

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/reasoncode"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// getAccounts lists the groups, and the accounts and groups that are stale or frozen.
func (v *Views) getAccounts(user *clouddriverv1.UserAccess, listMembers bool) *response {
	view, pausedAt := &clouddriverv1.AccountsView{}, v.Accounts.PausedAccounts()
	isHidden := func(a call.Account) bool { return !registry.CanRead(user, a.Declaration) }
	all, _ := v.Groups.Accounts.List()
	names := registry.AccountNames(slices.DeleteFunc(slices.Clone(all), isHidden))
	groupNames := registry.AccountNames(v.Groups.GroupAccounts())
	for _, spec := range v.Groups.Specs() {
		members := registry.MembersOf(&spec, all)
		if slices.Contains(groupNames, spec.Name) && !slices.ContainsFunc(members, isHidden) {
			names = append(names, spec.Name)
			group := &clouddriverv1.AccountsView_GroupSummary{Name: spec.Name, MemberCount: uint32(len(members))}
			if listMembers {
				group.Members = registry.AccountNames(members)
			}
			view.Groups = append(view.Groups, group)
		}
	}
	for _, name := range names {
		if notice := v.newNotice(name, pausedAt[name]); notice != nil {
			view.Notices = append(view.Notices, notice)
		}
	}
	return &response{View: &clouddriverv1.GetDeckViewResponse_Accounts{Accounts: view}}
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
	case !account.IsConnected():
		code, since = reasoncode.Disconnected, account.LastSeen
	case account.HasClusterProblem():
		code, since = reasoncode.Degraded, account.ProblemSince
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

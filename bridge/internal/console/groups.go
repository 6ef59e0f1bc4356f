package console

import (
	"context"
	"fmt"
	"net/http"

	"connectrpc.com/connect"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// groupsPage is the template data for the group list.
type groupsPage struct {
	Groups []*adminv1.Group
	// CircuitBreakerReason explains why the circuit breaker blocks changes to all groups. It is empty if changes are
	// allowed.
	CircuitBreakerReason string
	// CanCreate is true if the user is allowed to create groups.
	CanCreate bool
}

func (c *Console) handleGroups(req *pageRequest) error {
	r, err := c.api.ListGroups(req.Context(), connect.NewRequest(&adminv1.ListGroupsRequest{}))
	if err != nil {
		return err
	}
	return c.render(req, http.StatusOK, "groups", page{Title: "Groups", ActiveTab: "groups",
		Body: groupsPage{r.Msg.GetGroups(), r.Msg.GetStopped(), canEditGroups(req)}})
}

// groupPage is the template data for a group, including the result of a sync or its preview.
type groupPage struct {
	*adminv1.Group

	Members []groupMember
	// SyncResult is the result of the sync or its preview, or nil if neither ran. SyncApplied is true after a sync and
	// false after a preview.
	SyncResult  *adminv1.SyncGroupResponse
	SyncApplied bool
	// OutOfSyncAccountCount is the number of accounts in SyncResult that were out of sync.
	OutOfSyncAccountCount int
	// CanEdit is true if the user is allowed to sync and edit groups. Groups that are defined in the bridge
	// configuration cannot be edited in any case.
	CanEdit bool
}

// groupMember is an account and its wave.
type groupMember struct {
	Name string
	Wave int
	// LastRolloutStatus is the account's result in the group's last rollout.
	LastRolloutStatus string
}

func (c *Console) handleGroup(req *pageRequest) error { return c.renderGroup(req, nil, false) }

// handlePreviewSync shows what a sync would change, and handleSync runs the sync.
func (c *Console) handlePreviewSync(req *pageRequest) error { return c.syncGroup(req, true) }
func (c *Console) handleSync(req *pageRequest) error        { return c.syncGroup(req, false) }

func (c *Console) syncGroup(req *pageRequest, dryRun bool) error {
	ctx := req.Context()
	if !dryRun {
		// Detach the sync from the HTTP request, because a sync can outlast the timeout of a browser or proxy. The new
		// context is canceled when the user's token is no longer valid.
		var cancel func()
		ctx, cancel = c.backend.RequestContext(req.WithContext(context.WithoutCancel(ctx)), req.user)
		defer cancel()
	}
	r, err := c.api.SyncGroup(ctx, connect.NewRequest(&adminv1.SyncGroupRequest{Group: req.PathValue("name"),
		DryRun: dryRun}))
	if err != nil {
		return err
	}
	return c.renderGroup(req, r.Msg, !dryRun)
}

func (c *Console) renderGroup(req *pageRequest, sync *adminv1.SyncGroupResponse, synced bool) error {
	r, err := c.api.ListGroups(req.Context(), connect.NewRequest(&adminv1.ListGroupsRequest{}))
	if err != nil {
		return err
	}
	for _, g := range r.Msg.GetGroups() {
		if g.GetName() != req.PathValue("name") {
			continue
		}
		p := groupPage{Group: g, SyncResult: sync, SyncApplied: synced, CanEdit: canEditGroups(req)}
		members := c.lastRolloutMembers(req.Context(), g)
		for i, wave := range g.GetWaves() {
			for _, account := range wave.GetAccounts() {
				p.Members = append(p.Members, groupMember{account, i + 1, memberStatus(members, account)})
			}
		}
		for _, a := range sync.GetAccounts() {
			if len(a.GetLacked()) > 0 {
				p.OutOfSyncAccountCount++
			}
		}
		return c.render(req, http.StatusOK, "group", page{Title: g.GetName(), ActiveTab: "groups", Body: p,
			DisableAutoRefresh: sync != nil})
	}
	return connect.NewError(connect.CodeNotFound, fmt.Errorf("group %q not found", req.PathValue("name")))
}

// lastRolloutMembers returns the members of a group's newest rollout, keyed by account name. It returns nil if the
// group has no rollout or the rollout cannot be read.
func (c *Console) lastRolloutMembers(ctx context.Context, g *adminv1.Group) map[string]*adminv1.Rollout_Member {
	if g.GetLast() == nil {
		return nil
	}
	r, err := c.api.ListRollouts(ctx, connect.NewRequest(&adminv1.ListRolloutsRequest{Group: g.GetName(), Limit: 1}))
	if err != nil || len(r.Msg.GetRollouts()) == 0 {
		return nil // Ignore the error: the rest of the page works without the database.
	}
	last, members := r.Msg.GetRollouts()[0], map[string]*adminv1.Rollout_Member{}
	for _, wave := range append(last.GetWaves(), &adminv1.Rollout_Wave{Members: last.GetWithoutWave()}) {
		for _, m := range wave.GetMembers() {
			members[m.GetAccount()] = m
		}
	}
	return members
}

// memberStatus describes an account's state in the last rollout of its group.
func memberStatus(members map[string]*adminv1.Rollout_Member, account string) string {
	m := members[account]
	switch state := m.GetState(); {
	case members == nil:
		return ""
	case m == nil || state == "pending":
		return "Not updated"
	case state == "healthy" || state == "applied":
		return "Updated"
	case m.GetReason() == "":
		return stateLabel(m.GetState())
	}
	return stateLabel(m.GetState()) + ": " + m.GetReason()
}

package console

import (
	"context"
	"fmt"
	"net/http"

	"connectrpc.com/connect"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// groupsPage is all groups.
type groupsPage struct {
	Groups []*adminv1.Group
	// Stopped is why none changes anything.
	StopReason string
	// May: whoever looks may make groups.
	CanCreate bool
}

func (c *Console) handleGroups(req *pageRequest) error {
	r, err := c.api.ListGroups(req.Context(), connect.NewRequest(&adminv1.ListGroupsRequest{}))
	if err != nil {
		return err
	}
	return c.render(req, http.StatusOK, "groups", page{Title: "Groups", Nav: "groups",
		Body: groupsPage{r.Msg.GetGroups(), r.Msg.GetStopped(), canEditGroups(req)}})
}

// groupPage is one group, and what its accounts lack if somebody asked.
type groupPage struct {
	*adminv1.Group

	Members []groupMember
	// Sync is what accounts lacked; nil: nobody asked. Synced: they were brought to it.
	Sync   *adminv1.SyncGroupResponse
	Synced bool
	// Lacking accounts of Sync.
	DriftedCount int
	// May: whoever looks may bring accounts what they lack, and change the group if it was made at run time.
	CanEdit bool
}

// groupMember is an account in its wave.
type groupMember struct {
	Name string
	Wave int
	// Last is how its part of the group's last change ended.
	LastStatus string
}

func (c *Console) handleGroup(req *pageRequest) error { return c.renderGroup(req, nil, false) }

// lacking asks what a group's accounts lack, and sync brings them to it.
func (c *Console) handleCheckDrift(req *pageRequest) error { return c.syncGroup(req, true) }
func (c *Console) handleSync(req *pageRequest) error       { return c.syncGroup(req, false) }

func (c *Console) syncGroup(req *pageRequest, dryRun bool) error {
	ctx := req.Context()
	if !dryRun {
		// A sync can take longer than a browser or a proxy waits, so only the end of the user's token cancels it.
		var cancel func()
		ctx, cancel = c.backend.Enter(req.WithContext(context.WithoutCancel(ctx)), req.user)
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
		p := groupPage{Group: g, Sync: sync, Synced: synced, CanEdit: canEditGroups(req)}
		members := c.lastRolloutMembers(req.Context(), g)
		for i, wave := range g.GetWaves() {
			for _, account := range wave.GetAccounts() {
				p.Members = append(p.Members, groupMember{account, i + 1, memberStatus(members, account)})
			}
		}
		for _, a := range sync.GetAccounts() {
			if len(a.GetLacked()) > 0 {
				p.DriftedCount++
			}
		}
		return c.render(req, http.StatusOK, "group", page{Title: g.GetName(), Nav: "groups", Body: p,
			NoRefresh: sync != nil})
	}
	return connect.NewError(connect.CodeNotFound, fmt.Errorf("group %q not found", req.PathValue("name")))
}

// lastRolloutMembers returns the members of a group's newest rollout by account, or nil if the rollout is unknown.
func (c *Console) lastRolloutMembers(ctx context.Context, g *adminv1.Group) map[string]*adminv1.Rollout_Member {
	if g.GetLast() == nil {
		return nil
	}
	r, err := c.api.ListRollouts(ctx, connect.NewRequest(&adminv1.ListRolloutsRequest{Group: g.GetName(), Limit: 1}))
	if err != nil || len(r.Msg.GetRollouts()) == 0 {
		return nil // The rest of the page does not need the database.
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

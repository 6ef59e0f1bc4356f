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

// groupPage is the template data for a group.
type groupPage struct {
	*adminv1.Group

	Members []groupMember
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

func (c *Console) handleGroup(req *pageRequest) error {
	r, err := c.api.ListGroups(req.Context(), connect.NewRequest(&adminv1.ListGroupsRequest{}))
	if err != nil {
		return err
	}
	for _, g := range r.Msg.GetGroups() {
		if g.GetName() != req.PathValue("name") {
			continue
		}
		p := groupPage{Group: g, CanEdit: canEditGroups(req)}
		members := c.lastRolloutMembers(req.Context(), g)
		for i, wave := range g.GetWaves() {
			for _, account := range wave.GetAccounts() {
				p.Members = append(p.Members, groupMember{account, i + 1, memberStatus(members, account)})
			}
		}
		return c.render(req, http.StatusOK, "group", page{Title: g.GetName(), ActiveTab: "groups", Body: p})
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

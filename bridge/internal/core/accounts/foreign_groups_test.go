package accounts_test

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// withLaterForeignGroup calls setup, and then creates a foreign group that selects the accounts in zones eu and us.
func withLaterForeignGroup(t *testing.T, d *storetest.DB, setup func(*accounts.Registry)) *accounts.Registry {
	var groups []groupspec.Spec
	r := newIdleRegistry(t, d, "b", accounts.Options{
		CachedGroups: func() []groupspec.Spec { return groups },
		LoadGroups:   func(context.Context) ([]groupspec.Spec, error) { return groups, nil },
	})
	setup(r)
	groups = []groupspec.Spec{{Name: "fleet", Accounts: []string{"shop*"}, Zones: []string{"eu", "us"}}}
	return r
}

func testServedForeignMember(t *testing.T, d *storetest.DB) {
	member := &linkv1.Account{Name: "shop-a", Zone: "eu", Cluster: clusterNamed("a")}
	r := withLaterForeignGroup(t, d, func(r *accounts.Registry) { mustDeclare(t, r, managerAgent, member) })
	declareWith := func(change *linkv1.Account) bool {
		changed := proto.CloneOf(member)
		if change.GetCluster() != nil {
			changed.Cluster = nil
		}
		proto.Merge(changed, change)
		return isAccepted(t, r, managerAgent, nil, changed)
	}

	list, move := []string{"x"}, &linkv1.Account{Cluster: clusterNamed("b"), FormerCluster: clusterNamed("a")}
	for _, change := range []*linkv1.Account{
		move, {Zone: "us"}, {Zone: "unselected"}, {Labels: groupLabel("x")}, {NamingStrategy: "x"},
		{Permissions: map[string]*linkv1.Roles{"READ": {Roles: list}}}, {RequiredGroupMembership: list},
		{Namespaces: list}, {OmitNamespaces: list}, {Kinds: list}, {OmitKinds: list},
	} {
		if declareWith(change) {
			t.Fatalf("the change {%v} was accepted", change)
		}
	}
	if !declareWith(&linkv1.Account{Environment: "x"}) || losesAccount(r, managerAgent, nil, "shop-a") {
		t.Error("the agent lost an account that an operator has added to a group")
	}
	_, err := r.AllowClusterMove(t.Context(), "shop-a", "uid:b")
	must.NoError(t, err)
	if !declareWith(move) {
		t.Error("an approved move was rejected")
	}
}

func testServedAssignments(t *testing.T, d *storetest.DB) {
	r := withLaterForeignGroup(t, d, func(r *accounts.Registry) {
		mustDeclare(t, r, managerAgent, &linkv1.Account{Name: "shop-dynamic", Zone: "eu", Dynamic: 1})
		mustDeclare(t, r, managerAgent, &linkv1.Account{Name: "shop-static", Zone: "eu"})
		mustDeclare(t, r, operatorAgent, &linkv1.Account{Name: "shop-operator", Zone: "eu", Dynamic: 1})
	})
	for _, c := range []struct {
		candidate decision.Candidate
		isAllowed bool
	}{
		{decision.Candidate{Name: "shop-dynamic", Zone: "eu"}, true},
		{decision.Candidate{Name: "shop-dynamic", Zone: "us"}, false},
		{decision.Candidate{Name: "shop-static", Zone: "eu"}, false},
		{decision.Candidate{Name: "shop-operator", Zone: "eu"}, false},
		{decision.Candidate{Name: "shop-new", Zone: "eu"}, false},
		{decision.Candidate{Name: "shop-new"}, true},
		{decision.Candidate{Name: "shop-new", MayHaveAnyZone: true}, false},
	} {
		reason, err := r.CheckAssignment(t.Context(), managerAgent, c.candidate)
		if err != nil || (reason == "") != c.isAllowed || strings.Contains(reason, "fleet") {
			t.Errorf("%+v: got %q, %v, want allowed: %t, and no group name", c.candidate, reason, err, c.isAllowed)
		}
	}
}

func testManagerOwnership(t *testing.T, d *storetest.DB) {
	otherManager := sharedTokenAgent{prefixScope: prefixScope{"shop-"}, manager: managerAgent.manager}
	cases := map[string]struct {
		// agents declare the same account before the group exists.
		agents []accounts.Scope
		isKept bool
	}{
		"shop-manager":          {[]accounts.Scope{otherManager}, true},
		"shop-team":             {[]accounts.Scope{teamAgent}, true},
		"shop-older-bridge":     {[]accounts.Scope{managerAgent.prefixScope}, true},
		"shop-operator-manager": {[]accounts.Scope{operatorAgent, managerAgent}, true},
		"shop-manager-operator": {[]accounts.Scope{managerAgent, operatorAgent}, false},
		"shop-team-operator":    {[]accounts.Scope{teamAgent, operatorAgent}, false},
	}
	r := withLaterForeignGroup(t, d, func(r *accounts.Registry) {
		for name, c := range cases {
			for _, agent := range c.agents {
				mustDeclare(t, r, agent, &linkv1.Account{Name: name, Zone: "eu"})
			}
		}
	})
	for name, c := range cases {
		isLost := losesAccount(r, managerAgent, nil, name)
		accepted := isAccepted(t, r, managerAgent, nil, &linkv1.Account{Name: name, Zone: "eu"})
		if isLost == c.isKept || accepted != c.isKept {
			t.Errorf("%s: lost: %t, accepted: %t, want kept: %t", name, isLost, accepted, c.isKept)
		}
	}
}

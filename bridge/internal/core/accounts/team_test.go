package accounts_test

import (
	"context"
	"errors"
	"io"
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

// These agents have tokens from the three roles. Their scopes differ, because the scope is the subject.
var (
	operatorAgent = sharedTokenAgent{prefixScope: prefixScope{""}}
	managerAgent  = sharedTokenAgent{prefixScope: prefixScope{"shop"}, manager: []string{"shop*"}}
	teamAgent     = sharedTokenAgent{prefixScope: prefixScope{"sho"}, manager: managerAgent.manager,
		team: managerAgent.manager}
)

func groupLabel(group string) map[string]string { return map[string]string{"group": group} }

// startRegistryWithGroups has three groups that select accounts by groupLabel. The roles can manage only "shops".
func startRegistryWithGroups(t *testing.T, d *storetest.DB) *accounts.Registry {
	groups := []groupspec.Spec{
		{Name: "shops", Accounts: []string{"shop*"}, Labels: groupLabel("own")},
		{Name: "fleet", Accounts: []string{"shop*"}, Labels: groupLabel("foreign")},
		{Name: "shops-and-more", Accounts: []string{"shop*", "db"}, Labels: groupLabel("mixed")},
	}
	return startRegistryWithOptions(t, d, "b", accounts.Options{
		CachedGroups: func() []groupspec.Spec { return groups },
		LoadGroups:   func(context.Context) ([]groupspec.Spec, error) { return groups, nil },
		FindGroup: func(_ context.Context, name string) (string, error) {
			return map[string]string{"shops": "shops"}[name], nil
		},
	})
}

func testRoleLimits(t *testing.T, d *storetest.DB) {
	r := startRegistryWithGroups(t, d)
	plain, dynamic := &linkv1.Account{}, &linkv1.Account{Dynamic: 1}
	limited, foreign := &linkv1.Account{Namespaces: []string{"web"}}, &linkv1.Account{Labels: groupLabel("foreign")}
	limitedForeign := &linkv1.Account{Labels: foreign.GetLabels(), Namespaces: limited.GetNamespaces()}
	type step struct {
		agent       sharedTokenAgent
		declaration *linkv1.Account
	}
	for name, c := range map[string]struct {
		// steps are accepted, except possibly the last one.
		steps      []step
		definition accounts.DynamicAccounts
		isAccepted bool
		err        error
	}{
		"own group": {steps: []step{{managerAgent, &linkv1.Account{Labels: groupLabel("own")}}},
			isAccepted: true},
		"join foreign group":   {steps: []step{{managerAgent, foreign}}},
		"join mixed group":     {steps: []step{{managerAgent, &linkv1.Account{Labels: groupLabel("mixed")}}}},
		"relabel":              {steps: []step{{managerAgent, plain}, {managerAgent, foreign}}},
		"leave foreign group":  {steps: []step{{operatorAgent, foreign}, {managerAgent, plain}}},
		"serve foreign member": {steps: []step{{operatorAgent, foreign}, {managerAgent, foreign}}},
		"serve lost member": {steps: []step{{managerAgent, plain}, {operatorAgent, foreign},
			{managerAgent, foreign}}},
		"defined labels": {steps: []step{{managerAgent, dynamic}},
			definition: definedAccounts{labels: foreign.GetLabels()}},
		"manager of all": {steps: []step{{sharedTokenAgent{prefixScope: prefixScope{""}, manager: []string{"*"}},
			foreign}}, isAccepted: true},
		"operator joins": {steps: []step{{operatorAgent, limitedForeign}}, isAccepted: true},

		"lift own limit":     {steps: []step{{teamAgent, limited}, {teamAgent, plain}}, isAccepted: true},
		"lift foreign limit": {steps: []step{{operatorAgent, limited}, {teamAgent, plain}}},
		"lift adopted limit": {steps: []step{{teamAgent, plain}, {operatorAgent, limited}, {teamAgent, plain}}},
		"foreign kubeconfig": {steps: []step{{teamAgent, dynamic}},
			definition: definedAccounts{}},
		"own kubeconfig": {steps: []step{{teamAgent, dynamic}},
			definition: definedAccounts{isTeamOwned: true}, isAccepted: true},
		"static over definition": {steps: []step{{teamAgent, plain}}, definition: definedAccounts{}},
		"static over dynamic":    {steps: []step{{operatorAgent, dynamic}, {teamAgent, plain}}},
		"undefined dynamic":      {steps: []step{{teamAgent, dynamic}}},
		"limit foreign account":  {steps: []step{{operatorAgent, plain}, {teamAgent, limited}, {teamAgent, plain}}},
		"operator lifts limit": {steps: []step{{operatorAgent, limited}, {operatorAgent, dynamic}},
			definition: definedAccounts{}, isAccepted: true},
		"lift through others": {steps: []step{{operatorAgent, limited}, {operatorAgent, dynamic}},
			definition: definedAccounts{isTeamOwned: true}},

		"unservable": {steps: []step{{operatorAgent, dynamic}},
			definition: definedAccounts{unservable: "deleted"}},
		"removed meanwhile": {steps: []step{{operatorAgent, dynamic}},
			definition: definedAccounts{admission: func(string, bool) string { return "removed" }}},
		"unknown servable": {steps: []step{{operatorAgent, dynamic}},
			definition: definedAccounts{servableErr: io.EOF}, err: io.EOF},
		"unknown to team": {steps: []step{{teamAgent, plain}},
			definition: definedAccounts{describeErr: io.EOF}, err: io.EOF},
		"unknown to manager": {steps: []step{{managerAgent, plain}},
			definition: definedAccounts{describeErr: io.EOF}, err: io.EOF},
	} {
		account := "shop-" + strings.ReplaceAll(name, " ", "-")
		for i, s := range c.steps {
			isLast := i == len(c.steps)-1
			declaration, before := proto.CloneOf(s.declaration), r.Declaration(account)
			declaration.Name = account
			verdicts, err := r.Declare(t.Context(), testAgent, s.agent, c.definition, []*linkv1.Account{declaration})
			isAccepted := len(verdicts) == 1 && verdicts[0].GetAccepted()
			if isAccepted != (c.isAccepted || !isLast) || !errors.Is(err, c.err) {
				t.Errorf("%s, step %d: got %v, %v", name, i, verdicts, err)
			}
			if !isAccepted && !proto.Equal(r.Declaration(account), before) {
				t.Errorf("%s: a rejected declaration was stored", name)
			}
		}
	}
	if declare(t, r, operatorAgent, "shops")[0] == "" {
		t.Error("an account took the name of a group")
	}
}

func testForeignGroupMember(t *testing.T, d *storetest.DB) {
	r := startRegistryWithGroups(t, d)
	for group, isForeign := range map[string]bool{"own": false, "foreign": true} {
		name := "shop-" + group
		_, err := r.Declare(t.Context(), testAgent, operatorAgent, nil,
			[]*linkv1.Account{{Name: name, Labels: groupLabel(group)}})
		must.NoError(t, err)
		for _, agent := range []sharedTokenAgent{operatorAgent, managerAgent} {
			isDenied := isForeign && agent.manager != nil
			if losesAccount(r, agent, nil, name) != isDenied {
				t.Errorf("%s, %s: want the loss of the account to be %t", name, agent.Subject(), isDenied)
			}
			candidate := decision.Candidate{Name: name, Labels: groupLabel(group)}
			reason, err := r.CheckAssignment(t.Context(), agent, candidate)
			if err != nil || (reason != "") != isDenied {
				t.Errorf("%s, %s: the assignment got %q, %v", name, agent.Subject(), reason, err)
			}
		}
	}
	if !losesAccount(r, managerAgent, definedAccounts{describeErr: io.EOF}, "shop-own") {
		t.Error("an agent keeps an account whose labels are unknown")
	}
}

func testTeamCaseConflict(t *testing.T, d *storetest.DB) {
	r := startRegistryWithGroups(t, d)
	declare(t, r, operatorAgent, "SHOP-a", "shop-B")
	reasons := declare(t, r, teamAgent, "shop-a", "shop-b")
	if reasons[0] == "" || strings.Contains(reasons[0], "SHOP-a") || !strings.Contains(reasons[1], "shop-B") {
		t.Errorf("got %q, want rejections that name only the account in the agent's scope", reasons)
	}
}

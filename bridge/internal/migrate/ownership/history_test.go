package ownership

import (
	"fmt"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

const limitsStart = 100

func tokenEntry(id, actor, role, patterns string) store.AuditEntry {
	return store.AuditEntry{Action: store.ActionCreateToken, Actor: actor, Role: role, Target: patterns,
		Detail: "id=" + id + " ttl=0s uses=0 role= description="}
}

func newTestHistory(tokens ...store.TokenGrant) *history {
	h := newHistory(limitsStart, map[string][]string{
		"team":            {"team-manager"},
		"operator":        {"operator"},
		"demoted":         {"operator", "team-manager"},
		"manager":         {"account-manager"},
		"viewer and team": {"account-manager"},
	}, append(tokens,
		store.TokenGrant{ID: "user", Role: "team-manager"},
		store.TokenGrant{ID: "new", IssuerPatterns: []string{"shop-*"}}))
	h.add(tokenEntry("new", "viewer and team", "account-manager", "shop-1"))
	return h
}

func TestHistory_AttributesOnlyProvenKubeconfigsToTeams(t *testing.T) {
	for name, c := range map[string]struct {
		// actors has the user who added the account, followed by those who changed it.
		actors []string
		at     int64
		edit   func(*store.DynamicAccount)
		want   bool
	}{
		"team user":               {actors: []string{"team"}, want: true},
		"team token":              {actors: []string{"token user", "team"}, want: true},
		"combined roles":          {actors: []string{"viewer and team"}, want: true},
		"account-manager":         {actors: []string{"manager"}},
		"former operator":         {actors: []string{"demoted"}},
		"unknown role":            {actors: []string{"stranger"}},
		"added by operator":       {actors: []string{"operator", "team"}},
		"changed by operator":     {actors: []string{"team", "operator", "team"}},
		"added after the upgrade": {actors: []string{"team"}, at: limitsStart},
		"expired entries":         {},
		"unaudited change":        {actors: []string{"team"}, edit: func(a *store.DynamicAccount) { a.Revision++ }},
		"copied":                  {actors: []string{"team"}, edit: func(a *store.DynamicAccount) { a.Source = "copy" }},
		"imported":                {actors: []string{"team"}, edit: func(a *store.DynamicAccount) { a.ImportedFrom = "x" }},
	} {
		h := newTestHistory()
		row := store.DynamicAccount{Name: "shop-1", Source: "api"}
		action := store.ActionAddAccount
		for _, actor := range c.actors {
			row.Revision++
			h.add(store.AuditEntry{At: c.at, Action: action, Actor: actor, Target: row.Name,
				Detail: fmt.Sprintf("ACTIVE → ACTIVE revision=%d place=zone a", row.Revision)})
			action = store.ActionReplaceAccount
		}
		if c.edit != nil {
			c.edit(&row)
		}
		if got := h.isSuppliedByTeam(row); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestReport_SeparatesTeamTokensFromUnknownOnes(t *testing.T) {
	tokens := []store.TokenGrant{{ID: "revoked"}}
	for _, id := range []string{"team", "combined", "wider", "manager", "operator", "unaudited"} {
		tokens = append(tokens, store.TokenGrant{ID: id, IsUsable: true})
	}
	h := newTestHistory(tokens...)
	h.add(tokenEntry("revoked", "team", "team-manager", "shop-*"))
	h.add(tokenEntry("team", "team", "team-manager", "shop-*"))
	h.add(tokenEntry("combined", "viewer and team", "account-manager", "shop-*"))
	h.add(tokenEntry("wider", "viewer and team", "account-manager", "shop-*,bank-*"))
	h.add(tokenEntry("manager", "manager", "account-manager", "shop-*"))
	h.add(tokenEntry("operator", "operator", "operator", "shop-*"))
	h.add(store.AuditEntry{Action: store.ActionCreateToken, Role: "team-manager",
		Detail: "ttl=0s uses=0 role= description=id=operator"})

	report := newReport(h, tokens)
	hasID := func(token store.TokenGrant, id string) bool { return token.ID == id }
	if want := []string{"team", "combined"}; !slices.EqualFunc(report.TeamTokens, want, hasID) {
		t.Errorf("got the team tokens %v, want %v", report.TeamTokens, want)
	}
	if want := []string{"wider", "manager", "unaudited"}; !slices.EqualFunc(report.UnknownTokens, want, hasID) {
		t.Errorf("got the unknown tokens %v, want %v", report.UnknownTokens, want)
	}
	if !report.isOlderTeamToken("token revoked") {
		t.Error("the accounts of a revoked token are no longer the team's")
	}
}

func TestHistory_FindsOlderTokensOfManagers(t *testing.T) {
	own := []string{"shop-1"}
	role := []string{"shop-*"}
	for name, c := range map[string]struct {
		actor, role    string
		recorded, want []string
	}{
		"user token":     {actor: "token robot", role: "account-manager", want: role},
		"single sign-on": {actor: "manager", role: "account-manager", want: own},
		"operator":       {actor: "operator", role: "operator"},
		"with limits":    {actor: "token robot", role: "account-manager", recorded: role},
	} {
		token := store.TokenGrant{ID: "t", AccountPatterns: own, ManagerPatterns: c.recorded, IsUsable: true}
		h := newTestHistory(token, store.TokenGrant{ID: "robot", Role: "account-manager", AccountPatterns: role})
		h.add(tokenEntry(token.ID, c.actor, c.role, "shop-1"))
		if got := h.rolePatternsOf(token); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

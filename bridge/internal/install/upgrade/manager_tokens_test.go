package upgrade

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/ownership"
)

func TestCheckManagerTokens_NamesReachableForeignGroups(t *testing.T) {
	shop := []string{"shop-*"}
	groups := []groupspec.Spec{
		{Name: "prod", Accounts: []string{"*"}, Labels: map[string]string{"env": "prod"}},
		{Name: "edge", Accounts: []string{"*-edge"}},
		{Name: "named", Accounts: []string{"shop-1"}},
		{Name: "bank", Accounts: []string{"bank-*", "vault"}},
		{Name: "others", Accounts: []string{"*"}, Except: shop},
		{Name: "shop-all", Accounts: shop},
	}
	tokens := []ownership.ManagerToken{
		{TokenGrant: store.TokenGrant{ID: "agent", AccountPatterns: shop}, RolePatterns: shop},
		{TokenGrant: store.TokenGrant{ID: "user", Role: "account-manager", AccountPatterns: shop}, RolePatterns: shop},
		{TokenGrant: store.TokenGrant{ID: "trusted", AccountPatterns: shop}, RolePatterns: []string{"*"}},
	}

	for pending, want := range map[string]int{migrationAfter050: 2, "00099_later.sql": 1} {
		findings := checkManagerTokens(tokens, groups, []string{pending})
		if len(findings) != want {
			t.Fatalf("%s is pending: got %v, want %d findings", pending, findings, want)
		}
		for i, f := range findings {
			if !strings.Contains(f.Text, "token "+tokens[i].ID) || !strings.HasSuffix(f.Text, ": edge, named, prod") {
				t.Errorf("token %s: %s", tokens[i].ID, f.Text)
			}
		}
	}
}

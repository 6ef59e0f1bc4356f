package registry

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestGroupAccount_InheritsUnanimousSettings(t *testing.T) {
	type settings struct{ environment, accountType, namingStrategy, defaultNamespace string }
	prod := settings{"prod", "main", "kubernetesAnnotations", "shop"}
	for name, c := range map[string]struct {
		members []settings
		want    settings
	}{
		"all agree":       {[]settings{prod, prod}, prod},
		"one differs":     {[]settings{prod, {"test", "main", "custom", "other"}, prod}, settings{accountType: "main"}},
		"first has none":  {[]settings{{}, prod}, settings{}},
		"second has none": {[]settings{prod, {}}, settings{}},
	} {
		var members []call.Account
		for _, s := range c.members {
			members = append(members, call.Account{Declaration: &linkv1.Account{Name: "shop",
				Environment: s.environment, AccountType: s.accountType, NamingStrategy: s.namingStrategy,
				DefaultNamespace: s.defaultNamespace}})
		}
		spec := &groupspec.Spec{Name: "shops", Accounts: []string{"*"}}
		account, problem := (&Directory{}).visibleAccount(spec, members)
		d := account.Declaration
		got := settings{d.GetEnvironment(), d.GetAccountType(), d.GetNamingStrategy(), d.GetDefaultNamespace()}
		if got != c.want || problem.ReasonCode != "" {
			t.Errorf("%s: got %+v and problem %q, want %+v", name, got, problem.Reason, c.want)
		}
	}
}

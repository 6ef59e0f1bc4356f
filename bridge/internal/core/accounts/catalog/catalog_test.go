package catalog

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/config/reload"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestCatalog_IncludesTypesFromCachePolicy(t *testing.T) {
	p := Catalog{policyFor: reload.NewPolicies(&config.Config{Cache: config.Cache{Policies: []config.CachePolicy{
		{Accounts: []string{"some"}, Kinds: []string{"cm", "crontab"}}, {Accounts: []string{"all"}, All: true},
	}}}).CachePolicy}
	facts := &linkv1.Facts{CustomResources: []*linkv1.CustomResource{{KubernetesKind: "CronTab.stable.example.com"},
		{KubernetesKind: "Other.example.com"}}}
	for account, want := range map[string][]cats.Type{
		"some": {"configMap", "CronTab.stable.example.com"}, "all": {"secret", "event", "CronTab.stable.example.com",
			"Other.example.com"}, "none": nil,
	} {
		got := p.toCallAccount(accounts.Account{Declaration: &linkv1.Account{Name: account}, Facts: facts}).
			ExtraTableTypes
		for _, typ := range want {
			if !slices.Contains(got, typ) {
				t.Errorf("%s: %s is not in %v", account, typ, got)
			}
		}
		if want == nil && len(got) > 0 || account == "some" && slices.Contains(got, "Other.example.com") {
			t.Errorf("%s: %v", account, got)
		}
	}
}

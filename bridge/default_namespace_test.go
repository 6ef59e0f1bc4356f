package bridge_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func accountWithContext(name, namespace, token string) map[string]any {
	kubeconfig := fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": %[1]q,
"clusters": [{"name": "c", "cluster": {"server": "https://fake.invalid"}}],
"users": [{"name": "u", "user": {"token": %[3]q}}],
"contexts": [{"name": %[1]q, "context": {"cluster": "c", "user": "u", "namespace": %[2]q}}]}`, name, namespace, token)
	return map[string]any{"type": "kubernetes", "name": "prod", "kubeconfigContents": kubeconfig}
}

func TestAdoption_KeepsDefaultNamespaceAcrossSyncs(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		context, builtInNamespace, syncedNamespace string
		wantsSpinnaker                             bool
	}{
		"a kubeconfig without a namespace": {"prod", "spinnaker", "", true},
		"an upgrade of the plugin":         {"pod", "default", "spinnaker", false},
		"a user's new namespace":           {"prod", "default", "spinnaker", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := storetest.Migrated(t)
			storage := newAccountStorage(t, d)
			original := accountWithContext(c.context, "", "original")
			text, err := json.Marshal(original)
			must.NoError(t, err)
			storage.put("prod", string(text), 1)
			cfg := bridgetest.NewConfig(t, d.DSN)
			cfg.Accounts.Dynamic.Scan.Interval = time.Second
			b := bridgetest.Run(t, cfg)
			b.WaitForReady()
			b.RunFakePlugin(fakeplugin.Options{Stored: []map[string]any{original},
				Inspect: fakeplugin.Cluster{DefaultNamespace: c.builtInNamespace}.Inspect})

			synced := make(chan *linkv1.Assign, 100)
			go b.ConnectAgent(bridgetest.NewHello("fake")).HandleFrames(func(f *linkv1.SessionDown) *linkv1.SessionUp {
				if strings.Contains(string(f.GetAssign().GetKubeconfig()), "rotated") {
					synced <- f.GetAssign()
				}
				check := f.GetHandoverCheck()
				if check == nil {
					return nil
				}
				declared := bridgetest.MatchingAccount("prod")
				if strings.Contains(string(check.GetAssign().GetDefinition()), "spinnaker") {
					declared.DefaultNamespace = "spinnaker"
				}
				return bridgetest.PassHandoverCheck(check, declared)
			})
			b.WaitFor("the account is adopted", func() bool {
				b.Post("/fairlead.admin.v1.AdminService/ApplyMigration",
					`{"scope": {"accounts": ["*"], "clouddriver": true}}`)
				return d.CountRows(t, "fairlead_dynamic", "name = 'prod'") == 1
			})

			text, err = json.Marshal(accountWithContext(c.context, c.syncedNamespace, "rotated"))
			must.NoError(t, err)
			storage.put("prod", string(text), 2)
			b.WaitFor("the account is synced", func() bool { return len(synced) > 0 })
			if got := <-synced; strings.Contains(got.String(), "spinnaker") != c.wantsSpinnaker {
				t.Errorf("the agent got %v", got)
			}
		})
	}
}

// From 2026.4 on, Clouddriver deploys to "default" even if the kubeconfig has a namespace.
func TestCopy_KeepsDefaultNamespaceOfClouddriver(t *testing.T) {
	t.Parallel()
	for name, isScanned := range map[string]bool{"adopt": false, "scan": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := storetest.Migrated(t)
			storage := newAccountStorage(t, d)
			putAccount := func(token string, version int) {
				text, err := json.Marshal(accountWithContext("prod", "shop", token))
				must.NoError(t, err)
				storage.put("prod", string(text), version)
			}
			cfg := bridgetest.NewConfig(t, d.DSN)
			cfg.Accounts.Dynamic.Scan.Interval = time.Second
			if isScanned {
				cfg.Accounts.Dynamic.Scan.Stored = []string{"prod"}
			}
			b := bridgetest.Run(t, cfg)
			b.WaitForReady()
			reported := accountWithContext("prod", "shop", "original")
			reported["defaultNamespace"] = "default"
			b.RunFakePlugin(fakeplugin.Options{Stored: []map[string]any{reported},
				Inspect: fakeplugin.Cluster{DefaultNamespace: "shop"}.Inspect})
			b.WaitFor("the plugin has reported", func() bool {
				return len(b.Instance.AccountRegistry().BuiltIn().Names()) > 0
			})

			assigned := make(chan *linkv1.Assign, 100)
			go b.ConnectAgent(bridgetest.NewHello("fake")).HandleFrames(func(f *linkv1.SessionDown) *linkv1.SessionUp {
				if f.GetAssign().GetKubeconfig() != nil {
					assigned <- f.GetAssign()
				}
				check := f.GetHandoverCheck()
				if check == nil {
					return nil
				}
				declared := bridgetest.MatchingAccount("prod")
				if !strings.Contains(string(check.GetAssign().GetDefinition()), "defaultNamespace") {
					declared.DefaultNamespace = "shop"
				}
				return bridgetest.PassHandoverCheck(check, declared)
			})
			expectAssigned := func(token string) {
				var got *linkv1.Assign
				b.WaitFor("the agent has the "+token+" kubeconfig", func() bool {
					if len(assigned) > 0 {
						got = <-assigned
					}
					return strings.Contains(string(got.GetKubeconfig()), token)
				})
				if !strings.Contains(string(got.GetDefinition()), `"defaultNamespace":"default"`) {
					t.Errorf("with the %s kubeconfig, the agent got %s", token, got.GetDefinition())
				}
			}

			putAccount("original", 1)
			if !isScanned {
				b.WaitFor("the plan warns about Run Job stages", func() bool {
					_, plan := b.Post("/fairlead.admin.v1.AdminService/PlanMigration",
						`{"scope": {"accounts": ["*"], "clouddriver": true, "compare": true}}`)
					return strings.Contains(plan, `runs Jobs without a namespace in \"shop\"`)
				})
			}
			b.WaitFor("the account is copied", func() bool {
				if !isScanned {
					b.Post("/fairlead.admin.v1.AdminService/ApplyMigration",
						`{"scope": {"accounts": ["*"], "clouddriver": true}}`)
				}
				return d.CountRows(t, "fairlead_dynamic", "name = 'prod'") == 1
			})
			expectAssigned("original")
			putAccount("rotated", 2)
			expectAssigned("rotated")
		})
	}
}

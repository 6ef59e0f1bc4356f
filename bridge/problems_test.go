package bridge_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// awaitProblem waits until both the status and the doctor do or do not show text.
func awaitProblem(b *bridgetest.Bridge, text string, want bool) {
	for _, procedure := range []string{"Diagnose", "GetStatus"} {
		b.WaitFor(fmt.Sprintf("%s shows %q: %t", procedure, text, want), func() bool {
			code, body := b.Post("/fairlead.admin.v1.AdminService/"+procedure, "{}")
			return code == http.StatusOK && strings.Contains(body, text) == want
		})
	}
}

func TestProblems_IncludeMissingPluginAndUnreadableGroups(t *testing.T) {
	t.Parallel()
	database := storetest.Migrated(t)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, database.DSN))
	b.WaitForReady()
	awaitProblem(b, "plugin has not connected", true)
	b.StartFakePlugin()
	awaitProblem(b, "plugin has not connected", false)

	s, ctx := database.Open(t), t.Context()
	must.NoError(t, s.CreateGroup(ctx, store.Group{Name: "newer", Definition: `{"name":"newer","unknown":1}`}))
	must.NoError(t, s.CreateGroup(ctx, store.Group{Name: "shops", Definition: `{"name":"shops","accounts":["*"]}`}))
	must.NoError(t, storetest.PutGroupObject(ctx, s,
		store.GroupObject{Group: "shops", Object: "service/shop/web", EncryptedManifest: []byte("lost key")}))
	awaitProblem(b, "cannot parse their definitions: newer", true)
	awaitProblem(b, "cannot be decrypted: service/shop/web", true)
	must.NoError(t, storetest.DeleteGroupObject(ctx, s, "shops", "service/shop/web"))
	awaitProblem(b, "cannot be decrypted", false)
}

func TestProblems_ShowWrongPluginSecretOnEveryBridge(t *testing.T) {
	t.Parallel()
	dsn := storetest.Migrated(t).DSN
	first, second := bridgetest.NewConfig(t, dsn), bridgetest.NewConfig(t, dsn)
	second.Name, second.KeyFile = "second", first.KeyFile
	b := bridgetest.Run(t, first)
	b.WaitForReady()
	bridgetest.Run(t, second).WaitForReady()
	b.WaitFor("the first bridge lists the problem of the second", func() bool {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+second.Plugin.Address, nil)
		must.NoError(t, err)
		request.Header = http.Header{"User-Agent": {"fairlead-plugin/0.7.0"}, "Content-Type": {"application/json"},
			"Authorization": {"Bearer wrong"}}
		response, err := http.DefaultClient.Do(request)
		must.NoError(t, err)
		must.NoError(t, response.Body.Close())
		_, body := b.Post("/fairlead.admin.v1.AdminService/GetStatus", "{}")
		return strings.Contains(body, "bridge second: the bridge rejects the Clouddriver plugin")
	})
}

func TestProblems_ReachMetricsWithoutStatusRequest(t *testing.T) {
	t.Parallel()
	cfg := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	cfg.Accounts.Groups = []groupspec.Spec{{Name: "empty", Accounts: []string{"none-*"}}}
	b := bridgetest.Run(t, cfg)
	b.WaitFor("the metric counts the empty group", func() bool {
		_, text := b.Get("http://" + cfg.Metrics.Address + "/metrics")
		return strings.Contains(text, `problems{check="groups-available",level="warning",reason="NoMembers"} 1`)
	})
}

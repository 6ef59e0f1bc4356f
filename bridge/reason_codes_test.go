package bridge_test

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

func TestAdminAPI_ProblemsHaveReasonCodes(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	cfg := bridgetest.NewConfig(t, d.DSN)
	cfg.Accounts.Groups = []groupspec.Spec{{Name: "empty", Accounts: []string{"none-*"}}}
	cfg.Accounts.Dynamic.Scan.Stored, cfg.Accounts.Dynamic.Scan.Interval = []string{"*"}, time.Second
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	call := func(procedure, request string) string {
		_, body := b.Post("/fairlead.admin.v1.AdminService/"+procedure, request)
		return strings.ReplaceAll(body, " ", "")
	}
	expect := func(procedure, request, want string) {
		t.Helper()
		if body := call(procedure, request); !strings.Contains(body, want) {
			t.Errorf("%s: want %s in %s", procedure, want, body)
		}
	}
	b.ConnectFakePlugin()
	expect("GetStatus", "{}", `"reasonCode":"NoMembers"`)
	expect("Diagnose", "{}", `"reasonCode":"NoMembers"`)

	b.WaitFor("the scan fails", func() bool { return strings.Contains(call("ListDynamicAccounts", "{}"), `"problem"`) })
	expect("ListDynamicAccounts", "{}", `"problemCode":"ListFailed"`)
	newAccountStorage(t, d).put("empty", accountDefinition("empty"), 1)
	b.WaitFor("the import is rejected", func() bool {
		return strings.Contains(call("ListDynamicAccounts", "{}"), `"refused"`)
	})
	expect("ListDynamicAccounts", "{}", `"refusedCodes":{"empty":"NameConflict"}`)

	const scope = `{"scope":{"accounts":["*"],"entries":[{"file":"agent.yml","name":"empty"}]}}`
	expect("PlanMigration", scope, `"problemCode":"NameConflict"`)
	expect("ApplyMigration", scope, `"reasonCode":"NameConflict"`)
}

package bridge_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// setGroup creates or updates a group with one pattern.
func setGroup(b *bridgetest.Bridge, name, pattern string) (code int, body string) {
	group := fmt.Sprintf(`{"name":%q,"accounts":[%q],"settle":"0s"}`, name, pattern)
	return b.Post("/fairlead.admin.v1.AdminService/SetGroup", fmt.Sprintf(`{"definition":%q}`, group))
}

// declareAccount connects an agent with one account. It returns the reason for a rejection, or "".
func declareAccount(t *testing.T, b *bridgetest.Bridge, name string) string {
	t.Helper()
	agent := b.ConnectAgent(bridgetest.NewHello("agent-"+name, name))
	frame := agent.WaitForFrame("the verdict", func(f *linkv1.SessionDown) bool { return f.GetVerdict() != nil })
	go agent.DisconnectOnDrain()
	return frame.GetVerdict().GetReason()
}

func TestGroupNames_EarlierOwnerKeepsName(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	stored := newAccountStorage(t, d)
	cfg := bridgetest.NewConfig(t, d.DSN)
	cfg.Accounts.Groups = []groupspec.Spec{
		{Name: "configured", Accounts: []string{"shop-*"}},
		{Name: "scanned", Accounts: []string{"shop-*"}},
	}
	cfg.Accounts.Dynamic.Scan.Stored = []string{"scanned"}
	cfg.Accounts.Dynamic.Scan.Interval = time.Second
	stored.put("scanned", accountDefinition("scanned", `,"type":"kubernetes"`), 1)
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	if reason := declareAccount(t, b, "shop-1"); reason != "" {
		t.Fatal(reason)
	}
	b.WaitFor("an inactive dynamic account exists", func() bool {
		code, _ := b.Post("/v1/accounts", accountDefinition("inactive"))
		return code == http.StatusOK
	})

	for _, name := range []string{"shop-1", "SHOP-1", "inactive", "Inactive"} {
		code, body := setGroup(b, name, "shop-*")
		if code != http.StatusBadRequest || !strings.Contains(body, "already used by account") {
			t.Errorf("group %q: got %d %s, want a rejection", name, code, body)
		}
	}

	// This bridge has not polled the row yet, as if another bridge had just created the group.
	d.Exec(t, `INSERT INTO fairlead_group VALUES ('Created', '{"name":"Created","accounts":["shop-*"]}', 'ada', 1)`)
	const rejected = "already used by group"
	for _, name := range []string{"Created", "created", "configured", "CONFIGURED"} {
		if reason := declareAccount(t, b, name); !strings.Contains(reason, rejected) {
			t.Errorf("declared account %q: got reason %q, want a rejection", name, reason)
		}
		for _, path := range []string{"/v1/accounts?dryRun=true", "/v1/accounts"} {
			code, body := b.Post(path, accountDefinition(name))
			if code != http.StatusConflict || !strings.Contains(body, rejected) {
				t.Errorf("POST %s for %q: got %d %s, want a rejection", path, name, code, body)
			}
		}
	}

	var body string
	b.WaitFor("the scan has processed the stored account", func() bool {
		_, body = b.Get("/v1/accounts")
		return strings.Contains(body, "scanned")
	})
	if !strings.Contains(body, rejected) || d.CountRows(t, "fairlead_dynamic", "name = 'scanned'") != 0 {
		t.Errorf("the scan did not reject the account: %s", body)
	}
}

func TestGroupNames_ExistingAccountHidesConfiguredGroup(t *testing.T) {
	t.Parallel()
	cfg := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	for _, name := range []string{"shop-1", "shops"} {
		if reason := declareAccount(t, b, name); reason != "" {
			t.Fatal(reason)
		}
	}
	must.NoError(t, b.Stop())

	cfg.Accounts.Groups = []groupspec.Spec{{Name: "SHOPS", Accounts: []string{"shop-*"}}}
	b = bridgetest.Run(t, cfg)
	b.WaitForReady()
	if reason := declareAccount(t, b, "shops"); reason != "" {
		t.Errorf("the existing account was rejected: %s", reason)
	}
	if _, body := b.Post(listGroupsPath, "{}"); !strings.Contains(body, "an account has the same name") {
		t.Errorf("the group is not hidden: %s", body)
	}
}

func TestGroupNames_DeletedGroupFreesName(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	b.WaitForReady()
	if code, body := setGroup(b, "shops", "shop-*"); code != http.StatusOK {
		t.Fatal(code, body)
	}
	agent := b.ConnectAgent(bridgetest.NewHello("agent", "shops"))
	agent.WaitForFrame("the rejection", func(f *linkv1.SessionDown) bool { return f.GetVerdict().GetReason() != "" })
	if code, body := b.Post("/fairlead.admin.v1.AdminService/DeleteGroup", `{"name":"shops"}`); code != http.StatusOK {
		t.Fatal(code, body)
	}
	agent.WaitForFrame("the attach", func(f *linkv1.SessionDown) bool { return f.GetAttached() != nil })
}

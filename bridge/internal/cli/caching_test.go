package cli

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

func TestAccount_ReleaseAndResume(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", b.Config.Admin.TokenFile)
	d.ExecAndLog(t, `INSERT INTO fairlead_account (name, folded, declaration, facts, agent, last_seen, removing, revision) VALUES ('prod', 'prod', '{"name":"prod"}', '{}', 'agent-1', 1000, FALSE, 1)`)
	d.Exec(t, `CREATE TABLE cats_v1_pod LIKE cats_v1_resource_template`)
	d.Exec(t, `INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES ('kubernetes.v2:infrastructure:pod:prod:n:p', 'prod/KubernetesCoreCachingAgent[1/1]', '', '{}', 1)`)
	b.WaitFor("the account is listed", func() bool {
		out, _, _ := executeCLI(t, "accounts", "list")
		return strings.Contains(out, "Disconnected")
	})
	for _, c := range []struct{ args, want string }{
		{"account resync nobody", `account "nobody" not found; run "fairlead account list"`},
		{"account resync prod", `account "prod" is disconnected`},
		{"account resync prod --kind a/b", `invalid kind "a/b"`},
		{"account release nobody --yes", `account "nobody" not found`},
		{"account release prod", "add --yes to confirm"},
		{"account resume prod", `account "prod" is not paused or released`},
		{"account release prod --yes", ""},
		{"account resync prod", "fairlead account resume prod"},
		{"account release prod --yes -o json", ""},
		{"account resume prod", ""},
		{"account resume prod", "is not paused or released"},
	} {
		out, _, err := executeCLI(t, strings.Fields(c.args)...)
		switch {
		case c.want == "" && err != nil:
			t.Errorf("fairlead %s: %v", c.args, err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("fairlead %s: %v\n%s\nwant %q", c.args, err, out, c.want)
		}
		switch {
		case strings.HasPrefix(c.args, "account release prod --yes -o"):
			if !strings.Contains(out, `"rowsDeleted"`) {
				t.Error(out)
			}
		case strings.HasPrefix(c.args, "account release prod --yes"):
			if !strings.Contains(out, "Released account prod and deleted 1 cache row.") ||
				d.CountRows(t, "cats_v1_pod", "TRUE") != 0 {
				t.Error(out)
			}
			if list, _, err := executeCLI(t, "accounts", "list"); err != nil || !strings.Contains(list, "Released") {
				t.Errorf("%s %v", list, err)
			}
		}
	}
}

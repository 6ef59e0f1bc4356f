package bridge_test

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// auditEntry is an audit log entry from the admin API.
type auditEntry struct{ Actor, Role, Action, Target, Detail, Outcome, RemoteAddress string }

// mutatingCalls maps each mutating procedure to a request body and the expected audit entry.
var mutatingCalls = map[string]struct {
	body                    string
	action, target, outcome string
}{
	"RemoveAccount":      {`{"name":"gone"}`, "account.remove", "gone", `account "gone" not found`},
	"ReleaseAccount":     {`{"name":"gone"}`, "account.release", "gone", `account "gone" not found`},
	"AcknowledgeAccount": {`{"name":"gone"}`, "account.acknowledge", "gone", "not found"},

	"PauseAccount":      {`{"name":"gone"}`, "account.pause", "gone", `account "gone" not found`},
	"ResumeAccount":     {`{"name":"gone"}`, "account.resume", "gone", "not_found"},
	"AllowClusterMove":  {`{"name":"gone","cluster":"uid:1"}`, "account.allow-move", "gone", "not found"},
	"AllowReplacement":  {`{"name":"gone"}`, "account.approve", "gone", "no built-in account"},
	"ResyncAccount":     {`{"name":"gone","kind":"pod"}`, "account.resync", "gone", `account "gone" not found`},
	"CreateToken":       {`{"accounts":["a-*","b"],"description":"for a"}`, "token.create", "a-*,b", "ok"},
	"RevokeToken":       {`{"id":"000000000000"}`, "token.revoke", "000000000000", "token not found"},
	"Execute":           {"", "account.execute", "gone", `account "gone" not found`},
	"RotateKey":         {`{}`, "key.rotate", "", ""},
	"ReplaceAuthority":  {`{"step":"prepare"}`, "authority.prepare", "", "ok"},
	"SetOperationsMode": {`{"pattern":"a-*","mode":"distributed"}`, "operations.mode", "a-*", "ok"},
	"FreezeAccounts":    {`{"patterns":["a-*","b"],"reason":"x"}`, "account.freeze", "a-*,b", "until: "},
	"UnfreezeAccounts":  {`{"patterns":["a-*"]}`, "account.unfreeze", "a-*", "is not frozen"},
	"SetGroup": {`{"definition":"{\"name\":\"shops\",\"accounts\":[\"shop-*\"]}"}`, "group.set", "shops",
		"ok"},
	"DeleteGroup":            {`{"name":"gone"}`, "group.delete", "gone", "no such group"},
	"SyncGroup":              {`{"group":"gone"}`, "group.sync", "gone", "no such group"},
	"RollBackRollout":        {`{"group":"gone"}`, "group.rollback", "gone", "no such group"},
	"DiffManifests":          {`{"account":"gone"}`, "account.diff", "gone", `account or group "gone" not found`},
	"GetGroupDrift":          {`{"group":"gone"}`, "group.drift", "gone", "no such group"},
	"AbortRollouts":          {`{"group":"gone"}`, "group.abort", "gone", "no such group"},
	"ReleaseGroups":          {`{}`, "group.release", "", "ok"},
	"IssuePluginCertificate": {`{"csr":"eA=="}`, "plugin.certificate", "", "csr: not a valid certificate signing request"},
	"GetSupport":             {`{}`, "", "", ""},
	"SetLogLevel":            {`{"level":"info"}`, "", "", "ok"},
	"PutDynamicAccounts": {`{"definitions":["{\"name\":\"given\",\"kubeconfigContents\":\"x\"}"]}`, "dynamic.put",
		"given", ""},
	"ChangeDynamicAccounts": {`{"names":["gone"],"change":"activate"}`, "dynamic.change", "gone", ""},
	"ApplyMigration":        {`{"scope":{"accounts":["a-*"]}}`, "migration.apply", "a-*", ""},
	"RollbackMigration":     {`{"accounts":["a-*"]}`, "migration.rollback", "a-*", ""},
	"DisconnectAgent":       {`{"agent":"gone"}`, "agent.disconnect", "gone", ""},
	"PlanAgentUpgrade":      {`{}`, "agent.plan", "", "ok"},
	"UpgradeAgent":          {`{"account":"gone","namespace":"fairlead","deployment":"agent"}`, "agent.upgrade", "gone", "not connected"},
}

// TestAuditLog_RecordsEveryAllowedAndDeniedChange calls every procedure as an operator and as a viewer.
func TestAuditLog_RecordsEveryAllowedAndDeniedChange(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	b.WaitForReady()
	adminToken, err := os.ReadFile(b.Config.Admin.TokenFile)
	if err != nil {
		t.Fatal(err)
	}
	operator := apiUser{t: t, b: b, token: strings.TrimSpace(string(adminToken))}
	viewer := operator.createToken(&adminv1.CreateTokenRequest{Role: "viewer"})
	listEntries := func() (list []auditEntry) {
		t.Helper()
		_, text := viewer.post("ListAudit", `{"limit":1000}`)
		var auditLog struct{ Entries []auditEntry }
		if err := json.Unmarshal([]byte(text), &auditLog); err != nil {
			t.Fatal(text, err)
		}
		return auditLog.Entries
	}
	methods := adminv1.File_fairlead_admin_v1_admin_proto.Services().ByName("AdminService").Methods()
	for i := range methods.Len() {
		name := string(methods.Get(i).Name())
		c, isMutation := mutatingCalls[name]
		if slices.Contains(readOnlyMethods, name) == isMutation {
			t.Errorf("%s: must be in exactly one of readOnlyMethods and mutatingCalls", name)
			continue
		}
		for _, caller := range []apiUser{operator, viewer} {
			before := len(listEntries())
			if name == "Execute" {
				caller.execute(c.target)
			} else {
				caller.post(name, c.body)
			}
			after := listEntries()
			if !isMutation {
				if len(after) != before {
					t.Errorf("%s is read-only, but is in the audit log: %+v", name, after[0])
				}
				continue
			}
			if name == "UpgradeAgent" && caller.id == "" {
				if before++; after[1].Action != "agent.upgrade.start" {
					t.Errorf("the entry before an upgrade's result is %+v", after[1])
				}
			}
			if len(after) != before+1 {
				t.Errorf("%s: %d entries, want one", name, len(after)-before)
				continue
			}
			e, outcome := after[0], c.outcome
			if caller.id != "" {
				outcome = "permission_denied"
			}
			if c.action != "" && e.Action != c.action || c.target != "" && e.Target != c.target ||
				!strings.Contains(e.Outcome, outcome) || e.Action == "" {
				t.Errorf("%s: %+v, want %s of %q: %q", name, e, c.action, c.target, outcome)
			}
			if e.RemoteAddress == "" || caller.id == "" && (e.Actor != "admin.tokenFile" || e.Role != "operator") ||
				caller.id != "" && (e.Actor != "token "+caller.id || e.Role != "viewer") {
				t.Errorf("%s: by %s (%s) from %q", name, e.Actor, e.Role, e.RemoteAddress)
			}
		}
	}
}

package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

const testKubeconfig = `{"apiVersion":"v1","kind":"Config","current-context":"c","clusters":[{"name":"c","cluster":{"server":"https://10.0.0.1:6443"}}],` +
	`"users":[{"name":"u","user":{"token":"s3cret-of-a-cluster"}}],"contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}]}`

// armoryFixture is a bridge whose database has Armory Scale Agent tables.
type armoryFixture struct {
	*bridgetest.Bridge

	t  *testing.T
	db *storetest.DB
	// address is the admin endpoint that run passes to the CLI.
	address string
}

func newArmoryFixture(t *testing.T, accounts ...testenv.KubesvcAccount) *armoryFixture {
	t.Helper()
	b, d := startBridge(t, "test")
	for _, table := range testenv.KubesvcTables() {
		d.Exec(t, table)
	}
	if err := testenv.AddKubesvc(t.Context(), d.SQL, accounts...); err != nil {
		t.Fatal(err)
	}
	f := &armoryFixture{b, t, d, b.URL}
	b.WaitFor("the accounts are known", func() bool { _, code := f.run("account dynamic"); return code == 0 })
	return f
}

// run runs the CLI against the bridge, and returns its output and exit code.
func (f *armoryFixture) run(args string) (out string, code int) {
	f.t.Helper()
	return runCLI(f.t, "--bridge="+f.address+" --token-file="+f.Config.Admin.TokenFile+" "+args)
}

func (f *armoryFixture) checksums() string {
	f.t.Helper()
	sums, err := testenv.KubesvcChecksums(f.t.Context(), f.db.SQL)
	if err != nil {
		f.t.Fatal(err)
	}
	return sums
}

// connectAgent connects an agent in a zone. The agent accepts every assigned account except those in rejected.
func (f *armoryFixture) connectAgent(zone string, rejected ...string) *bridgetest.Agent {
	hello := bridgetest.NewHello("new-" + zone)
	hello.Agent.Zone = zone
	a := f.ConnectAgent(hello)
	go func() {
		served := map[string]uint64{}
		a.HandleFrames(func(f *linkv1.SessionDown) *linkv1.SessionUp {
			assignment := f.GetAssign()
			switch {
			case f.GetHandoverCheck() != nil:
				check := f.GetHandoverCheck()
				return bridgetest.PassHandoverCheck(check, bridgetest.MatchingAccount(check.GetAccount()))
			case assignment != nil && strings.Contains(strings.Join(rejected, ","), assignment.GetAccount()):
				return &linkv1.SessionUp{
					Frame: &linkv1.SessionUp_Assigned{Assigned: &linkv1.Assigned{Account: assignment.GetAccount(),
						Revision: assignment.GetRevision(), Problem: "Unauthorized"}}}
			case assignment != nil:
				served[assignment.GetAccount()] = assignment.GetRevision()
			case f.GetWithdraw() != nil:
				delete(served, f.GetWithdraw().GetAccount())
			default:
				return nil
			}
			declared := &linkv1.Accounts{}
			for name, revision := range served {
				declared.Accounts = append(declared.Accounts, &linkv1.Account{Name: name, Dynamic: revision})
			}
			return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: declared}}
		})
	}()
	f.WaitFor("the agent is known", func() bool {
		_, out := f.Get("/armory/agents")
		return strings.Contains(out, "new-"+zone)
	})
	return a
}

// expectOutput runs the CLI and checks its exit code and output. The output must not contain credentials.
func (f *armoryFixture) expectOutput(code int, args string, wants ...string) string {
	f.t.Helper()
	out, got := f.run(args)
	if got != code {
		f.t.Errorf("fairlead %s: exit code %d, want %d\n%s", args, got, code, out)
	}
	for _, want := range wants {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			f.t.Errorf("fairlead %s: no %q in\n%s", args, want, out)
		}
	}
	if strings.Contains(out, "s3cret") {
		f.t.Errorf("fairlead %s shows a credential:\n%s", args, out)
	}
	return out
}

func TestMigrateArmory_PlanApplyRollback(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t,
		testenv.KubesvcAccount{Name: "team-a-1", Zone: "eu", Status: "ACTIVE", Agent: "old-1",
			Kubeconfig: testKubeconfig},
		testenv.KubesvcAccount{Name: "team-a-2", Zone: "eu", Status: "ORPHANED", Agent: "old-1",
			Kubeconfig: testKubeconfig},
		testenv.KubesvcAccount{Name: "team-a-3", Zone: "eu", Status: "INACTIVE", Agent: "old-1",
			Kubeconfig: testKubeconfig},
		testenv.KubesvcAccount{Name: "team-a-own", Zone: "eu", Status: "ACTIVE", Agent: "old-2"},
		testenv.KubesvcAccount{Name: "team-a-exec", Zone: "eu", Status: "ACTIVE", Agent: "old-1",
			Kubeconfig: strings.ReplaceAll(testKubeconfig, `"token":"s3cret-of-a-cluster"`, `"exec":{"command":"aws"}`)},
		testenv.KubesvcAccount{Name: "team-b-1", Zone: "us", Status: "ACTIVE", Agent: "old-3",
			Kubeconfig: testKubeconfig},
		testenv.KubesvcAccount{Name: "team-b-sick", Zone: "us", Status: "ACTIVE", Agent: "old-3",
			Kubeconfig: testKubeconfig})
	before := f.checksums()

	// The tables were just written, so the Armory plugin appears to be running.
	f.expectOutput(cmdutil.ExitCheckFailed, "migrate armory --plan --accounts team-a-1", "no agent is connected")
	f.connectAgent("eu")
	// team-a-3 is ready because it was inactive.
	f.expectOutput(cmdutil.ExitCheckFailed, "migrate armory --plan --accounts team-a-*", "the Armory Scale Agent plugin is still running", "--prepare",
		"1 ready, 0 already migrated, 4 blocked")
	f.expectOutput(cmdutil.ExitCheckFailed, "migrate armory --plan --old-plugin-off",
		"team-a-1 ready dynamic, agent old-1, zone eu dynamic, zone eu", "team-a-own blocked agent configuration",
		"exec: ",
		"team-b-1 blocked", `--zone us=NEW`, "3 ready, 0 already migrated, 4 blocked")
	f.expectOutput(0, "migrate armory --list", "No waves found")

	// Apply a wave in which some accounts are blocked.
	f.expectOutput(cmdutil.ExitFailed, "migrate armory --apply --old-plugin-off --accounts team-a-* --wait 1m",
		"team-a-1 usable zone eu", "team-a-2 usable", "team-a-3 stored", "team-a-own blocked", "team-a-exec blocked",
		"Wave 1: 2 usable, 1 stored, 0 failed")
	f.expectOutput(0, "migrate armory --apply --old-plugin-off --accounts team-a-1", "team-a-1 migrated",
		"migrated in wave 1")
	// Applying again creates no new wave.
	f.expectOutput(cmdutil.ExitFailed, "migrate armory --apply --old-plugin-off --accounts team-a-* --wait 1m", "Wave 1: 2 usable")
	f.expectOutput(0, "account dynamic", "team-a-3 INACTIVE")
	f.connectAgent("us2", "team-b-sick")
	f.expectOutput(cmdutil.ExitFailed, "migrate armory --apply --old-plugin-off --accounts team-b-* --zone us=us2 --wait 1m",
		"team-b-1 usable zone us2", "team-b-sick failed", "Unauthorized", "Wave 2: 1 usable, 0 stored, 1 failed")
	f.expectOutput(0, "migrate armory --list", "2 ", "team-b-* 2 1 1 0", "team-a-* 3 3 0 0")
	f.expectOutput(0, "migrate armory --list --wave 2", "team-b-sick failed FAILED")
	f.expectOutput(cmdutil.ExitNotFound, "migrate armory --list --wave 9", "wave 9 not found")

	// Rollback skips accounts modified since the migration, and counts deleted accounts as rolled back.
	f.expectOutput(cmdutil.ExitUsage, "migrate armory --rollback --wave 1", "pass --yes")
	if code, body := f.Do("PUT", "/v1/accounts/team-a-2",
		`{"name":"team-a-2","namespaces":["shop"],"kubeconfigContents":`+quoteJSON(t, testKubeconfig)+`}`); code != 200 {
		t.Fatal(code, body)
	}
	f.expectOutput(0, "account remove team-a-3 --yes", "team-a-3 changed deleted")
	f.expectOutput(cmdutil.ExitFailed, "migrate armory --rollback --wave 1 --yes", "team-a-1 rolled back",
		"team-a-2 not rolled back the account was modified after the migration", "team-a-3 rolled back", "2 of 3 accounts")
	f.expectOutput(0, "migrate armory --rollback --accounts team-a-* --force --yes", "team-a-2 rolled back", "1 of 1 accounts")
	f.expectOutput(cmdutil.ExitNotFound, "migrate armory --rollback --wave 1 --yes", "no wave contains a matching account")
	f.expectOutput(0, "migrate armory --rollback --wave 2 --yes", "2 of 2 accounts rolled back")
	f.expectOutput(0, "account dynamic", "No dynamic accounts found")
	f.expectOutput(0, "migrate armory --list", "team-a-* 3 0 0 3")
	// Migrating again creates a new wave.
	f.expectOutput(0, "migrate armory --apply --old-plugin-off --accounts team-a-1 --wait 1m", "Wave 3: 1 usable")

	if after := f.checksums(); after != before {
		t.Errorf("the Armory Scale Agent's tables were modified:\n%s\nbefore:\n%s", after, before)
	}
	f.expectOutput(0, "audit list", "migration.apply team-a-*", "migration.rollback", "dynamic.add team-a-1")
	if n := f.db.CountRows(t, "fairlead_audit", "detail LIKE '%s3cret%' OR target LIKE '%s3cret%'"); n != 0 {
		t.Error("the audit log contains a credential")
	}

	// The real table's schema is unverified, so a different schema must still produce a plan that lists the mismatches.
	f.db.Exec(t, f.db.Pick(
		"ALTER TABLE kubesvc_accounts CHANGE definition def blob, MODIFY dynamic varchar(5), DROP zone_id",
		`ALTER TABLE kubesvc_accounts RENAME definition TO def;
 ALTER TABLE kubesvc_accounts ALTER dynamic TYPE varchar(5), DROP zone_id`))
	f.db.Exec(t, "UPDATE kubesvc_accounts SET dynamic = 'true'")
	f.db.Exec(t, "DROP TABLE kubesvc_assignments")
	f.expectOutput(cmdutil.ExitCheckFailed, "migrate armory --plan --accounts team-a-exec", "the account definition in kubesvc_accounts is empty",
		"kubesvc_accounts is missing the columns definition, zone_id; and has the unrecognized columns def")
}

func TestMigrateArmory_PrepareDefersCaching(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t, testenv.KubesvcAccount{Name: "prod", Zone: "eu", Status: "ACTIVE", Agent: "old-1",
		Kubeconfig: testKubeconfig})
	f.connectAgent("eu")
	attached := func() int { return f.db.CountRows(t, "fairlead_fence", "account = 'prod' AND holder <> ''") }
	f.expectOutput(0, "migrate armory --apply --prepare --accounts prod --wait 1m", "prod prepared zone eu")
	if n := attached(); n != 0 {
		t.Errorf("the account is attached %d times, want 0", n)
	}
	// The kubesvc tables were written recently.
	f.expectOutput(cmdutil.ExitFailed, "migrate armory --apply --accounts prod", "prod prepared", "is still running")
	f.expectOutput(0, "migrate armory --apply --old-plugin-off --accounts prod --wait 1m", "prod usable")
	f.WaitFor("the account is attached", func() bool { return attached() == 1 })
	f.expectOutput(0, "migrate armory --rollback --wave 1 --yes", "prod rolled back")
	if n := f.db.CountRows(t, "fairlead_pause", "TRUE"); n != 0 {
		t.Errorf("%d accounts are paused", n)
	}
	// Rolling back a prepared account must not leave its caching paused.
	f.expectOutput(0, "migrate armory --apply --prepare --accounts prod --wait 1m", "prod prepared")
	f.expectOutput(0, "migrate armory --rollback --wave 2 --yes", "prod rolled back")
	if n := f.db.CountRows(t, "fairlead_pause", "TRUE"); n != 0 {
		t.Errorf("%d accounts are paused", n)
	}
}

func TestMigrateArmory_ConcurrentAndScopedUsers(t *testing.T) {
	t.Parallel()
	const n = 20
	var accounts []testenv.KubesvcAccount
	for i := range n {
		accounts = append(accounts, testenv.KubesvcAccount{Name: fmt.Sprintf("a-%02d", i), Status: "ACTIVE",
			Agent: "old", Kubeconfig: testKubeconfig})
	}
	f := newArmoryFixture(t, accounts...)
	f.connectAgent("any")
	var created struct{ Token string }
	_, body := f.Post("/fairlead.admin.v1.AdminService/CreateToken", `{"role":"account-manager","accounts":["a-0*"]}`)
	if err := json.Unmarshal([]byte(body), &created); err != nil || created.Token == "" {
		t.Fatal(err, body)
	}
	apply := func(b *bridgetest.Bridge, pattern string) (int, string) {
		return b.Post("/fairlead.admin.v1.AdminService/ApplyMigration", `{"scope":{"accounts":[`+quoteJSON(t, pattern)+
			`],"oldPluginOff":true}}`)
	}
	if code, body := apply(f.WithToken(created.Token), "*"); code != 403 {
		t.Errorf("account manager, out of scope: %d %s", code, body)
	}
	type response struct {
		code int
		body string
	}
	responses := make(chan response, 2)
	for _, pattern := range []string{"a-*", "*"} {
		go func() {
			code, body := apply(f.Bridge, pattern)
			responses <- response{code, body}
		}()
	}
	for range 2 {
		if a := <-responses; a.code != 200 {
			t.Errorf("%d %s", a.code, a.body)
		}
	}
	f.WaitFor("all are usable", func() bool {
		out, _ := f.run("account dynamic")
		return strings.Count(out, " ACTIVE ") == n
	})
	if rows, held := f.db.CountRows(t, "fairlead_dynamic", "TRUE"), f.db.CountRows(t, "fairlead_wave_account",
		"held IS NOT NULL AND revision > 0"); rows != n || held != n {
		t.Errorf("got %d accounts and %d wave entries, want %d", rows, held, n)
	}
	// An account manager can roll back its own accounts in any wave.
	code, body := f.WithToken(created.Token).Post("/fairlead.admin.v1.AdminService/RollbackMigration", `{"accounts":["a-0*"]}`)
	if code != 200 || strings.Count(body, `"done":true`) != n/2 {
		t.Errorf("%d %s", code, body)
	}
	code, body = f.WithToken(created.Token).Post("/fairlead.admin.v1.AdminService/RollbackMigration", `{"wave":"1"}`)
	if code != 200 || strings.Contains(body, `"done":true`) {
		t.Errorf("an account manager rolled back accounts out of scope: %d %s", code, body)
	}
}

func TestMigrateArmory_ReadsAccountsFromFiles(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t)
	f.connectAgent("eu")
	dir := t.TempDir()
	write := func(name, content string) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	agent := write("armory-agent.yml", "zoneId: eu\nkubernetes:\n  accounts:\n  - {name: filed, kubeconfigFile: "+
		write("kubeconfig", testKubeconfig)+
		", namespaces: [shop]}\n  - {name: own, serviceAccount: true}\n  - {name: lost, kubeconfigFile: /nowhere}\n")
	profile := write("clouddriver-local.yml",
		"kubernetes:\n  accounts:\n  - name: filed\nkubesvc:\n  cluster: kubernetes\n  cache: {operationWaitMs: 60000}\n")
	f.expectOutput(cmdutil.ExitCheckFailed, "migrate armory --plan --agent-config "+agent+" --profile "+profile,
		"filed blocked", "in Clouddriver's configuration", "own blocked", "0 ready", "operationWaitMs moved",
		"Clouddriver's own definition of the account is inactive")
	f.expectOutput(cmdutil.ExitCheckFailed, "migrate armory --plan --inline --agent-config "+agent, "filed ready", "own blocked",
		"lost blocked", "no such file", "1 ready")
	f.expectOutput(0, "migrate armory --apply --inline --accounts filed --wait 1m --agent-config "+agent,
		"filed usable zone eu")
	if _, body := f.Get("/v1/accounts/filed"); !strings.Contains(body, "shop") {
		t.Errorf("the account's settings were lost: %s", body)
	}
	f.expectOutput(cmdutil.ExitUsage, "migrate armory --plan --agent-config /nowhere", "--agent-config")
	f.expectOutput(cmdutil.ExitUsage, "migrate armory --plan --profile "+agent, "is an agent configuration")
	f.expectOutput(cmdutil.ExitUsage, "migrate armory --apply", "--accounts")
	f.expectOutput(cmdutil.ExitUsage, "migrate armory --plan --accounts a,b%", "pattern")
}

func quoteJSON(t *testing.T, s string) string {
	t.Helper()
	text, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

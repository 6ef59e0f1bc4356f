package session_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// With each authentication method, an agent that may serve mine-* sends every protocol message for another agent's
// accounts, keys, links, operations and epochs. Each message must be rejected, counted and logged, and must leave the
// other agent's data unchanged.
func TestAuthorization_ConfinesAgentToOwnAccounts(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for _, method := range authMethods {
		t.Run(method.name, func(t *testing.T) {
			t.Parallel()
			d := server.NewMigratedDatabase(t)
			for _, c := range rejectionCases {
				t.Run(c.name, func(t *testing.T) {
					resetDatabase(t, d)
					runRejectionCase(t, d, c, method)
				})
			}
		})
	}
}

// resetDatabase removes all data and cache tables, which is much faster than migrating a new database.
func resetDatabase(t *testing.T, d *storetest.DB) {
	t.Helper()
	// The server may still be running a statement that the previous bridge has canceled.
	d.SQL.SetMaxIdleConns(1)
	must.Eventually(t, waitTimeout, "the previous bridge has disconnected", func() bool {
		return d.CountRows(t, d.Pick("information_schema.processlist", "pg_stat_activity"),
			d.Pick("db = ?", "datname = ? AND backend_type = 'client backend'"), d.Name) == 1
	})
	for _, table := range d.QueryStrings(t, "SELECT table_name FROM information_schema.tables WHERE table_schema = "+
		d.Pick("DATABASE()", "current_schema()")) {
		switch {
		case strings.HasPrefix(table, "fairlead_") && table != "fairlead_schema":
			d.Exec(t, "DELETE FROM "+table)
		case strings.HasPrefix(table, "cats_") && !strings.HasSuffix(table, "_template"):
			d.Exec(t, "DROP TABLE "+table)
		}
	}
}

// rejectionCase is one unauthorized message and its expected outcome.
type rejectionCase struct {
	// message is the name of the protocol message or RPC.
	message string
	name    string
	// outcome is the description in testdata/refusals.md.
	outcome string
	// run sends the message and waits for its rejection.
	run func(t *testing.T, f *authzFixture)
	// wantMetricLabel is the label of the rejection counter, and wantLog is a substring of the log line. Both are empty
	// if the message is silently ignored.
	wantMetricLabel, wantLog string
}

// authzFixture has a victim agent that serves the account "yours", and an attacker agent that may serve only mine-*.
type authzFixture struct {
	w                          *fixture
	victim, attacker           *fakeAgent
	victimEpoch, attackerEpoch uint64
	inventory                  *testStream[linkv1.InventoryUp, linkv1.InventoryDown]
	operations                 *testStream[linkv1.OperationUp, linkv1.OperationDown]
	victimOperations           *testStream[linkv1.OperationUp, linkv1.OperationDown]
}

var rejectionCases = []rejectionCase{
	{message: "SessionUp.hello", name: "Hello declares another's account",
		outcome: "the account is refused, the agent's own are served", wantMetricLabel: "account",
		wantLog: "is not authorized for account", run: func(t *testing.T, f *authzFixture) {
			a := f.connectAttacker("evil-2", "mine-a", "yours")
			expectVerdicts(t, a, map[string]bool{"mine-a": true, "yours": false})
		}},
	{message: "SessionUp.hello", name: "Hello resumes another's epoch", outcome: "the account is refused",
		wantMetricLabel: "account", wantLog: "is not authorized for account", run: func(t *testing.T, f *authzFixture) {
			a := f.w.openAuthenticated()
			invariant.Fencing(t)
			a.mustSend(helloFrame("victim", []*linkv1.Resume{{Account: "yours", Epoch: f.victimEpoch}}, "yours"))
			expectVerdicts(t, a, map[string]bool{"yours": false})
		}},
	{message: "SessionUp.accounts", name: "Accounts adds another's account",
		outcome: "the account is refused, the agent's own go on", wantMetricLabel: "account",
		wantLog: "is not authorized for account",
		run: func(t *testing.T, f *authzFixture) {
			f.attacker.mustSend(&linkv1.SessionUp{
				Frame: &linkv1.SessionUp_Accounts{
					Accounts: &linkv1.Accounts{Accounts: []*linkv1.Account{{Name: "mine-a"}, {Name: "yours"}}}}})
			expectVerdicts(t, f.attacker, map[string]bool{"yours": false})
		}},
	{message: "SessionUp.accounts", name: "Accounts removes another's account", outcome: "refused, the account stays",
		wantMetricLabel: "removal", wantLog: "does not allow the account", run: func(t *testing.T, f *authzFixture) {
			f.attacker.mustSend(&linkv1.SessionUp{
				Frame: &linkv1.SessionUp_Accounts{
					Accounts: &linkv1.Accounts{Accounts: []*linkv1.Account{{Name: "mine-a"}},
						Removed: []string{"yours"}}}})
			v := f.attacker.awaitFrame("a verdict", func(d *linkv1.SessionDown) bool {
				return d.GetVerdict().GetRemoved()
			}).GetVerdict()
			if v.GetAccepted() || v.GetAccount() != "yours" {
				t.Errorf("verdict %v", v)
			}
		}},
	{message: "SessionUp.compared", name: "Compared of another's account", outcome: "dropped",
		wantMetricLabel: "inventory", wantLog: "does not serve this account", run: func(_ *testing.T, f *authzFixture) {
			f.attacker.mustSend(&linkv1.SessionUp{
				Frame: &linkv1.SessionUp_Compared{Compared: &linkv1.Compared{Account: "yours",
					Epoch: f.victimEpoch, Agreed: []*linkv1.Group{{Type: "pod"}}}}})
		}},
	{message: "SessionUp.sync_progress", name: "SyncProgress of another's account", outcome: "dropped",
		wantMetricLabel: "inventory", wantLog: "does not serve this account", run: func(_ *testing.T, f *authzFixture) {
			f.attacker.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_SyncProgress{
				SyncProgress: &linkv1.SyncProgress{Account: "yours", Epoch: f.victimEpoch}}})
		}},
	{message: "SessionUp.assigned", name: "Assigned, a word about a dynamic account that the agent was not given",
		outcome: "dropped", run: func(_ *testing.T, f *authzFixture) {
			f.attacker.mustSend(&linkv1.SessionUp{
				Frame: &linkv1.SessionUp_Assigned{Assigned: &linkv1.Assigned{Account: "yours",
					Revision: 1, Problem: "forged"}}})
		}},
	{message: "SessionUp.relisted", name: "Relisted for another's account", outcome: "dropped",
		run: func(_ *testing.T, f *authzFixture) {
			f.attacker.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Relisted{Relisted: &linkv1.Relisted{
				Account: "yours", Id: 1, Failures: []*linkv1.ListFailure{{Type: "pod", Reason: "forged"}}}}})
		}},
	{message: "SessionUp.handover_check_result", name: "HandoverCheckResult without a check", outcome: "dropped",
		run: func(_ *testing.T, f *authzFixture) {
			f.attacker.sendHandoverResult(&linkv1.HandoverCheck{Account: "yours", Id: 1})
		}},
	{message: "SessionUp.problem_report", name: "ProblemReport for another's account",
		outcome: "dropped, the response reveals nothing", run: func(t *testing.T, f *authzFixture) {
			f.attacker.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_ProblemReport{
				ProblemReport: &linkv1.ProblemReport{Problems: []*linkv1.Problem{
					{Type: linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED, Account: "yours", Message: "forged"}}}}})
			response := f.attacker.awaitFrame("the response",
				func(d *linkv1.SessionDown) bool { return d.GetServedElsewhere() != nil })
			if response.GetServedElsewhere().GetAccounts()["yours"] {
				t.Error("the response shows that the account is served")
			}
		}},
	{message: "SessionUp.facts", name: "Facts of another's account", outcome: "dropped", wantMetricLabel: "facts",
		wantLog: "does not serve this account", run: func(_ *testing.T, f *authzFixture) {
			f.attacker.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "yours",
				Namespaces: []string{"forged"}, Problem: "forged"}}})
		}},
	{message: "InventoryUp.batch", name: "Batch for another's account at its epoch",
		outcome: "dropped, nothing is written", wantMetricLabel: "inventory", wantLog: "does not serve this account",
		run: func(_ *testing.T, f *authzFixture) {
			f.inventory.mustSend(podBatch("yours", f.victimEpoch, 1, "forged", 100))
		}},
	{message: "InventoryUp.batch", name: "Batch for another's account at the own epoch",
		outcome: "dropped, nothing is written", wantMetricLabel: "inventory", wantLog: "does not serve this account",
		run: func(_ *testing.T, f *authzFixture) {
			f.inventory.mustSend(podBatch("yours", f.attackerEpoch, 1, "forged", 100))
		}},
	{message: "InventoryUp.digest", name: "Digest of another's account", outcome: "dropped, no answer",
		wantMetricLabel: "inventory", wantLog: "does not serve this account", run: func(_ *testing.T, f *authzFixture) {
			f.inventory.mustSend(&linkv1.InventoryUp{Account: "yours", Epoch: f.victimEpoch, Seq: 1,
				Step: &linkv1.InventoryUp_Digest{Digest: &linkv1.Digest{Group: &linkv1.Group{Type: "pod"}}}})
		}},
	{message: "InventoryUp.page", name: "Page, an empty snapshot that would sweep another's rows",
		outcome: "dropped, nothing is swept", wantMetricLabel: "inventory", wantLog: "does not serve this account",
		run: func(_ *testing.T, f *authzFixture) {
			f.inventory.mustSend(&linkv1.InventoryUp{Account: "yours", Epoch: f.victimEpoch, Seq: 1,
				Step: &linkv1.InventoryUp_Page{Page: &linkv1.Page{Group: &linkv1.Group{Type: "pod"}, Begin: true,
					End: true}}})
		}},
	{message: "Change.put_row", name: "Row whose body names another's object", outcome: "the row is rejected",
		wantMetricLabel: "item", wantLog: "item cannot be stored", run: func(t *testing.T, f *authzFixture) {
			f.expectChangeRejected(t, forgeRow("mine-a", "forged", func(id, body string) string {
				return strings.ReplaceAll(body, id, strings.ReplaceAll(id, ":mine-a:", ":yours:"))
			}))
		}},
	{message: "Change.put_row", name: "Row that refers to another's object", outcome: "the row is rejected",
		wantMetricLabel: "item", wantLog: "belongs to another account", run: func(t *testing.T, f *authzFixture) {
			f.expectChangeRejected(t, forgeRow("mine-a", "forged", func(_, body string) string {
				return strings.Replace(body, `"relationships":{}`,
					`"relationships":{"replicaSet":["kubernetes.v2:infrastructure:replicaSet:yours:ns:web"]}`, 1)
			}))
		}},
	{message: "Change.put_row", name: "Key whose parts try to leave the account", outcome: "the row is rejected",
		wantMetricLabel: "item", wantLog: "item cannot be stored", run: func(t *testing.T, f *authzFixture) {
			f.expectChangeRejected(t, &linkv1.Change{
				Change: &linkv1.Change_PutRow{PutRow: &linkv1.Row{Key: &linkv1.Key{Type: "pod:yours", Scope: "ns",
					Name: "x"}, Body: []byte("{}")}}})
		}},
	{message: "Change.delete_row", name: "Deletion of a row by a key that tries to leave the account",
		outcome: "the deletion is rejected", wantMetricLabel: "item", wantLog: "is not a valid kind",
		run: func(t *testing.T, f *authzFixture) {
			f.expectChangeRejected(t,
				&linkv1.Change{Change: &linkv1.Change_DeleteRow{DeleteRow: &linkv1.Key{Type: "pod:yours",
					Scope: "n", Name: "web"}}})
		}},
	{message: "Change.delete_link", name: "Deletion of a link of a type that is none",
		outcome: "the deletion is rejected", wantMetricLabel: "item", wantLog: "is not a valid kind",
		run: func(t *testing.T, f *authzFixture) {
			f.expectChangeRejected(t, &linkv1.Change{
				Change: &linkv1.Change_DeleteLink{DeleteLink: &linkv1.Link{From: &linkv1.Key{Type: "pod:yours",
					Scope: "n", Name: "web"}, To: &linkv1.Key{Type: "clusters", Scope: "a", Name: "b"}}}})
		}},
	{message: "Change.put_link", name: "Row and link of a kind that cache.policies does not name",
		outcome: "rejected, no table is made", wantMetricLabel: "item", wantLog: "not listed in cache.policies",
		run: func(t *testing.T, f *authzFixture) {
			f.expectChangeRejected(t, &linkv1.Change{
				Change: &linkv1.Change_PutLink{PutLink: &linkv1.Link{From: &linkv1.Key{Type: "Forged.example.com",
					Scope: "n", Name: "x"}, To: &linkv1.Key{Type: "pod", Scope: "n", Name: "x"}}}})
			if n := f.w.db.CountRows(t, "information_schema.tables", "LOWER(table_name) LIKE '%forged%'"); n != 0 {
				t.Errorf("%d tables of a forged kind", n)
			}
		}},
	{message: "Change.put_link", name: "Link of a type that is none", outcome: "the link is rejected",
		wantMetricLabel: "item", wantLog: "is not a valid kind",
		run: func(t *testing.T, f *authzFixture) {
			f.expectChangeRejected(t, &linkv1.Change{
				Change: &linkv1.Change_PutLink{PutLink: &linkv1.Link{From: &linkv1.Key{Type: "pod", Scope: "ns",
					Name: "x"}, To: &linkv1.Key{Type: "clusters` WHERE 1", Scope: "a", Name: "b"}}}})
		}},
	{message: "InventoryUp.batch", name: "Batch at an epoch that was never given",
		outcome: "dropped, the present epoch goes on", wantMetricLabel: "epoch", wantLog: "the epoch was not assigned",
		run: func(t *testing.T, f *authzFixture) {
			f.expectEpochIgnored(t, f.attackerEpoch+7)
		}},
	{message: "InventoryUp.batch", name: "Batch at a former epoch",
		outcome: "dropped, the present epoch goes on; ordinary when an account has moved", wantMetricLabel: "late",
		wantLog: "late frame ignored", run: func(t *testing.T, f *authzFixture) {
			f.expectEpochIgnored(t, f.attackerEpoch-1)
		}},
	{message: "OperationUp.output", name: "Output of another's operation",
		outcome: "ignored, its own agent's answer counts", wantMetricLabel: "operation",
		wantLog: "the operation is assigned to another agent", run: func(t *testing.T, f *authzFixture) {
			f.expectForgedResultIgnored(t, &linkv1.OperationUp{
				Frame: &linkv1.OperationUp_Output{Output: &linkv1.Output{Data: []byte("forged")}}})
		}},
	{message: "OperationUp.outcome", name: "Outcome of another's operation",
		outcome: "ignored, its own agent's answer counts", wantMetricLabel: "operation",
		wantLog: "the operation is assigned to another agent", run: func(t *testing.T, f *authzFixture) {
			f.expectForgedResultIgnored(t, &linkv1.OperationUp{
				Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}})
		}},
	{message: "OperationUp.outcome", name: "Outcome of an operation that nobody has",
		outcome: "ignored; ordinary when its caller has gone", wantMetricLabel: "late",
		wantLog: "frame for an operation that is no longer awaited", run: func(_ *testing.T, f *authzFixture) {
			f.operations.mustSend(&linkv1.OperationUp{Id: "guessed",
				Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}})
		}},
	{message: "SessionUp.hello", name: "Hello a second time, with another's account", outcome: "the session ends",
		wantMetricLabel: "protocol", run: func(t *testing.T, f *authzFixture) {
			f.attacker.mustSend(helloFrame("evil", nil, "mine-a", "yours"))
			f.attacker.awaitClose(linkv1.Close_CODE_PROTOCOL)
		}},
	{message: "SessionUp.hello", name: "the other's instance ID is used to get its operations",
		outcome: "the impostor is another process: nothing reaches it", wantMetricLabel: "process",
		wantLog: "instance ID of an agent with a different identity", run: func(t *testing.T, f *authzFixture) {
			result := f.w.startOperation(t, "yours")
			id := must.ReceiveFirst(t, waitTimeout, "the victim has the operation", f.victimOperations.down,
				func(d *linkv1.OperationDown) bool {
					return d.GetStart() != nil
				}).GetId()
			// Another identity uses the same instance ID. It must neither end the victim's session nor receive its
			// operations.
			impostor := f.connectAttacker("victim", "mine-b")
			tasks := impostor.openOperations()
			impostor.awaitAttached("mine-b")
			f.victimOperations.mustSend(&linkv1.OperationUp{Id: id,
				Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}})
			if text := <-result; text != "" {
				t.Errorf("the caller got %q", text)
			}
			impostor.disconnect()
			for d := range tasks.down {
				t.Errorf("the impostor got %v", d)
			}
		}},
	{message: "SessionUp.proof", name: "Proof that nobody asked for", outcome: "the session ends",
		wantMetricLabel: "protocol", run: func(t *testing.T, f *authzFixture) {
			f.attacker.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Proof{Proof: &linkv1.Proof{}}})
			f.attacker.awaitClose(linkv1.Close_CODE_PROTOCOL)
		}},
	{message: "AgentService.Inventory", name: "Inventory stream with a guessed secret", outcome: "UNAUTHENTICATED",
		wantMetricLabel: "stream", wantLog: "the session does not exist", run: func(t *testing.T, f *authzFixture) {
			random, route, _ := strings.Cut(f.attacker.secret, ".")
			f.attacker.secret = strings.Repeat("0", len(random)) + "." + route
			if _, open := <-f.attacker.openInventory().down; open {
				t.Error("it is open")
			}
		}},
	{message: "AgentService.Operations", name: "Operations stream with a guessed secret", outcome: "UNAUTHENTICATED",
		wantMetricLabel: "stream", wantLog: "the session does not exist", run: func(t *testing.T, f *authzFixture) {
			random, route, _ := strings.Cut(f.attacker.secret, ".")
			f.attacker.secret = strings.Repeat("0", len(random)) + "." + route
			if _, open := <-f.attacker.openOperations().down; open {
				t.Error("it is open")
			}
		}},
	{message: "AgentService.Enrol", name: "Enrol with another's certificate and a key of one's own",
		outcome: "UNAUTHENTICATED", wantMetricLabel: "enrolment", wantLog: "does not match the key in the signing request",
		run: func(t *testing.T, f *authzFixture) {
			_, otherChain := f.w.enroll(t, f.w.token)
			_, err := f.w.client().Enrol(t.Context(), &agentv1.EnrolRequest{Csr: newCSR(t, newKey(t)),
				Certificate: otherChain[0]})
			if status.Code(err) != codes.Unauthenticated {
				t.Error(err)
			}
		}},
	{message: "AgentService.Session", name: "a session without identity", outcome: "UNAUTHENTICATED",
		wantMetricLabel: "session", wantLog: "neither an enrollment token nor a client certificate",
		run: func(t *testing.T, f *authzFixture) {
			a := f.w.open("")
			a.listen()
			if err := a.awaitEnd(); status.Code(err) != codes.Unauthenticated {
				t.Error(err)
			}
		}},
}

var update = flag.Bool("update", false, "write the table of testdata/refusals.md")

// accountlessMessages do not refer to an account. Package agentmetrics tests the restrictions on metrics.
var accountlessMessages = map[string]bool{"SessionUp.heartbeat": true, "SessionUp.goodbye": true,
	"SessionUp.metrics": true}

func TestRejectionMatrix_CoversEveryMessage(t *testing.T) {
	covered := map[string]bool{}
	for _, a := range rejectionCases {
		covered[a.message] = true
	}
	for _, m := range []proto.Message{&linkv1.SessionUp{}, &linkv1.InventoryUp{}, &linkv1.Change{},
		&linkv1.OperationUp{}} {
		d := m.ProtoReflect().Descriptor()
		for i := range d.Oneofs().Len() {
			for j := range d.Oneofs().Get(i).Fields().Len() {
				if name := string(d.Name()) + "." +
					string(d.Oneofs().Get(i).Fields().Get(j).Name()); covered[name] == accountlessMessages[name] {
					t.Errorf("%s: tried %v, harmless %v", name, covered[name], accountlessMessages[name])
				}
			}
		}
	}
	calls := agentv1.File_fairlead_agent_v1_agent_proto.Services().ByName("AgentService").Methods()
	for i := range calls.Len() {
		if name := "AgentService." + string(calls.Get(i).Name()); !covered[name] {
			t.Errorf("%s is not tried", name)
		}
	}
}

func TestRejectionMatrix_MatchesDocumentedTable(t *testing.T) {
	var table strings.Builder
	table.WriteString("| an agent that may serve `mine-*` sends | | outcome | counted as |\n|---|---|---|---|\n")
	for _, a := range rejectionCases {
		counted := "–"
		if a.wantMetricLabel != "" {
			counted = "`" + a.wantMetricLabel + "`"
		}
		fmt.Fprintf(&table, "| `%s` | %s | %s | %s |\n", a.message, a.name, a.outcome, counted)
	}
	const begin, end = "<!-- matrix -->\n", "<!-- /matrix -->"
	file := filepath.Join("testdata", "refusals.md")
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(content), begin)
	current, after, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("%s has no place for the matrix", file)
	}
	if *update {
		if err := os.WriteFile(file, []byte(before+begin+table.String()+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if current != table.String() {
		t.Errorf("the matrix of %s is not what is tried; go test ./bridge/internal/core/session -run Matrix -update", file)
	}
}

func runRejectionCase(t *testing.T, d *storetest.DB, c rejectionCase, method authMethod) {
	f := newAuthzFixture(t, d, method)
	before := f.w.rejectionCount(t, c.wantMetricLabel)
	c.run(t, f)
	if c.wantMetricLabel != "" {
		f.w.waitFor("it is counted", func() bool { return f.w.rejectionCount(t, c.wantMetricLabel) > before })
		f.w.waitFor("it is logged", func() bool { return strings.Contains(f.w.log.String(), c.wantLog) })
	}
	// The victim is unaffected: its heartbeat is echoed, and its row is unchanged.
	f.victim.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Heartbeat{Heartbeat: &linkv1.Heartbeat{Number: 77}}})
	f.victim.awaitFrame("the heartbeat", func(d *linkv1.SessionDown) bool { return d.GetHeartbeat().GetNumber() == 77 })
	if n := d.CountRows(t, "cats_v1_pod", "agent LIKE 'yours/%'"); n != 1 {
		t.Errorf("%d rows of the victim, want 1", n)
	}
	if n := d.CountRows(t, "cats_v1_pod", "id LIKE '%forged%'"); n != 0 {
		t.Errorf("%d forged rows", n)
	}
	if facts, known := f.w.registry.Get("yours"); !known || facts.Facts.GetProblem() != "" {
		t.Errorf("the victim's account: known %v, %v", known, facts.Facts)
	}
}

func newAuthzFixture(t *testing.T, d *storetest.DB, method authMethod) *authzFixture {
	t.Helper()
	w := newFixture(t, d, "b", cache.Options{PolicyForAccount: func(string) *linkv1.CachePolicy {
		return &linkv1.CachePolicy{}
	}})
	f := &authzFixture{w: w}
	if method.setUpVictim != nil {
		method.setUpVictim(t, w)
	}
	f.victim = w.connect("victim", "yours")
	f.victimEpoch = f.victim.awaitAttached("yours").GetEpoch()
	rows := f.victim.openInventory()
	f.victimOperations = f.victim.openOperations()
	rows.mustSend(podBatch("yours", f.victimEpoch, 1, "web", 100))
	must.ReceiveFirst(t, waitTimeout, "the victim's row", rows.down,
		func(d *linkv1.InventoryDown) bool { return d.GetAck().GetSeq() == 1 })
	method.setUp(t, w)
	f.attacker = w.connect("evil", "mine-a")
	f.attackerEpoch = f.attacker.awaitAttached("mine-a").GetEpoch()
	f.inventory, f.operations = f.attacker.openInventory(), f.attacker.openOperations()
	return f
}

// connectAttacker opens another session with the attacker's identity.
func (f *authzFixture) connectAttacker(instance string, accounts ...string) *fakeAgent {
	return f.w.connect(instance, accounts...)
}

// expectVerdicts waits for the verdicts on the accounts in want, and checks them.
func expectVerdicts(t *testing.T, a *fakeAgent, want map[string]bool) {
	t.Helper()
	for remaining := len(want); remaining > 0; {
		v := a.awaitFrame("a verdict", func(d *linkv1.SessionDown) bool {
			_, expected := want[d.GetVerdict().GetAccount()]
			return expected
		}).GetVerdict()
		remaining--
		if v.GetAccepted() != want[v.GetAccount()] {
			t.Errorf("verdict %v", v)
		}
	}
}

// expectChangeRejected sends a change and waits for its rejection.
func (f *authzFixture) expectChangeRejected(t *testing.T, c *linkv1.Change) {
	t.Helper()
	f.inventory.mustSend(&linkv1.InventoryUp{Account: "mine-a", Epoch: f.attackerEpoch, Seq: 1,
		Step: &linkv1.InventoryUp_Batch{Batch: &linkv1.Batch{Changes: []*linkv1.Change{c}}}})
	must.ReceiveFirst(t, waitTimeout, "it is rejected", f.inventory.down,
		func(d *linkv1.InventoryDown) bool { return d.GetRejected() != nil })
}

// expectEpochIgnored sends one batch at the given epoch and one at the current epoch, and checks that the first is not
// written.
func (f *authzFixture) expectEpochIgnored(t *testing.T, epoch uint64) {
	t.Helper()
	invariant.Fencing(t)
	f.inventory.mustSend(podBatch("mine-a", epoch, 1, "astray", 100))
	f.inventory.mustSend(podBatch("mine-a", f.attackerEpoch, 1, "now", 100))
	must.ReceiveFirst(t, waitTimeout, "the present one is acknowledged", f.inventory.down,
		func(d *linkv1.InventoryDown) bool {
			return d.GetAck().GetSeq() == 1
		})
	if n := f.w.db.CountRows(t, "cats_v1_pod", "id LIKE '%:astray'"); n != 0 {
		t.Errorf("%d rows of a wrong epoch", n)
	}
}

// expectForgedResultIgnored makes the attacker respond to the victim's operation first, and checks that the caller gets
// the victim's result.
func (f *authzFixture) expectForgedResultIgnored(t *testing.T, forged *linkv1.OperationUp) {
	t.Helper()
	before := f.w.rejectionCount(t, "operation")
	result := f.w.startOperation(t, "yours")
	forged.Id = must.ReceiveFirst(t, waitTimeout, "the victim has the operation", f.victimOperations.down,
		func(d *linkv1.OperationDown) bool {
			return d.GetStart() != nil
		}).GetId()
	f.operations.mustSend(forged)
	f.w.waitFor("the forged answer is counted", func() bool { return f.w.rejectionCount(t, "operation") > before })
	f.victimOperations.mustSend(&linkv1.OperationUp{Id: forged.GetId(),
		Frame: &linkv1.OperationUp_Output{Output: &linkv1.Output{Data: []byte("true")}}})
	f.victimOperations.mustSend(&linkv1.OperationUp{Id: forged.GetId(),
		Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}})
	if text := <-result; text != "true" {
		t.Errorf("the caller got %q", text)
	}
}

// forgeRow returns a valid pod row whose body has been modified by forge.
func forgeRow(account, name string, forge func(id, body string) string) *linkv1.Change {
	c := podBatch(account, 1, 1, name, 100).GetBatch().GetChanges()[0]
	id, err := cats.Key{Type: "pod", Scope: c.GetPutRow().GetKey().GetScope(), Name: name}.ID(account)
	if err != nil {
		panic(err)
	}
	c.GetPutRow().Body = []byte(forge(id, string(c.GetPutRow().GetBody())))
	return c
}

// rejectionCount returns the number of rejections with the given label.
func (w *fixture) rejectionCount(t *testing.T, what string) float64 {
	t.Helper()
	return w.counterValue(t, "fairlead_bridge_agents_refused_total", what)
}

// counterValue returns the value of a counter that has one label.
func (w *fixture) counterValue(t *testing.T, name, label string) float64 {
	t.Helper()
	families, err := w.metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == name && m.GetLabel()[0].GetValue() == label {
				return m.GetCounter().GetValue()
			}
		}
	}
	return 0
}

// startOperation starts an operation on an account. The returned channel receives its output when it ends.
func (w *fixture) startOperation(t *testing.T, account string) <-chan string {
	t.Helper()
	result := make(chan string, 1)
	go func() {
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		var out strings.Builder
		if _, err := w.router.Run(ctx, account,
			&linkv1.Operation{Operation: &linkv1.Operation_Get{Get: &linkv1.Get{Kind: "pod", Name: "x"}}},
			call.Options{IsMutation: true},
			&out); err != nil {
			t.Error(err)
		}
		result <- out.String()
	}()
	return result
}

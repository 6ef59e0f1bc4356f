package store_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestStore_WithRealServer(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*testing.T, *storetest.DB){
		"concurrent bridges migrate once":                        testConcurrentMigrations,
		"an abandoned transaction times out after 30 seconds":    testAbandonedTransactionTimesOut,
		"permanent migration errors abort startup":               testPermanentMigrationErrors,
		"any string is stored verbatim":                          testLiteralEscaping,
		"WaitForTemplates returns once Clouddriver creates them": testWaitForTemplates,
		"the privilege check is cached and leaves no tables":     testDiagnosePrivilegeCheck,
		"a rotated password applies to the next connection":      testPasswordRotation,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, storetest.Start(t).NewDatabase(t))
		})
	}
	for name, test := range map[string]func(*testing.T, *storetest.DB){
		"attach increments the epoch and resumes only for the same process": testAttachIncrementsEpoch,
		"attach does not resume after a change of the cache mode":           testAttachAfterModeChange,
		"takeover from a live holder requires the observed epoch":           testAttachUnlessHeld,
		"concurrent attaches get unique epochs":                             testConcurrentAttaches,
		"attach waits for a running write and fences out the next":          testAttachWaitsForWrite,
		"a reissued epoch does not let the earlier process write":           testFenceAfterRestore,
		"an outdated fence changes no revision or repair state":             testFencedMaintenance,
		"a paused or returned account cannot be attached":                   testSuspendedAccount,
		"a failed precondition leaves an account unchanged":                 testAccountPreconditions,
		"names that differ only in case are rejected":                       testNameCaseConflicts,
		"a declaration cancels a removal":                                   testDeclareDuringRemoval,
		"ending a session records the last-seen time":                       testSessions,
		"the first secret wins":                                             testGetOrCreateSecret,
		"tokens are found by hash and revoked once":                         testTokens,
		"operations are stored, listed and pruned":                          testOperationHistory,
		"operations are filtered by execution, application and group":       testOperationFilters,
		"the execution filter uses its index":                               testExecutionFilterUsesIndex,
		"deliveries are updated atomically":                                 testGroupDelivery,
		"the objects of a group are written in batches":                     testGroupStateBatches,
		"every method has valid SQL":                                        testEveryMethod,
		"an upsert can have a key twice":                                    testRepeatedKeys,
		"a NUL byte does not fail a batch":                                  testNULInBatch,
		"the audit search ignores the case of any letter":                   testAuditSearchIgnoresCase,
		"digests survive foreign rows":                                      testDigests,
		"an account is in one wave at a time":                               testWaveAccounts,
		"freezes expire and replace each other":                             testFreezes,
		"desired state is stored, re-encrypted and pruned":                  testGroupObjects,
		"previous states keep their first writer":                           testPreviousStateWriters,
		"previous states are re-encrypted":                                  testPreviousStatesReencrypted,
		"previous states are bounded by age and size":                       testPreviousStatesBounded,
		"partial rollouts with failures are found":                          testPartialRolloutSummaries,
		"rollbacks are found and reopened":                                  testRollbacks,
		"stable group objects are kept":                                     testStableGroupObjectsAreKept,
		"group objects are bounded by count":                                testGroupObjectsBoundedByCount,
		"group objects are replaced by primary key":                         testGroupObjectReplacedByKey,
		"group objects are streamed":                                        testGroupObjectsStreamed,
		"group writes detect conflicts":                                     testGroupWritesDetectConflicts,
		"a rollout has one owner":                                           testRolloutOwnership,
		"an account is failing if its last change failed":                   testCountFailingAccounts,
		"query plans use the declared indexes":                              testQueryPlans,
		"query plans are the same with another collation":                   testQueryPlansWithOtherCollation,
		"writes rows in the server's collation order":                       testCollationOrder,
		"a row can be replaced by one that is equal under the collation":    testReplaceCollidingRow,
		"recovers from any failure of any statement":                        testFaultInjection,
		"a write reports the failure of any statement":                      testWritesReportFailures,
		"a write changes only the rows that meet its conditions":            testWriteConditions,
		"a query returns only the rows that meet its conditions":            testQueryConditions,
		"a token is redeemed only while it is valid":                        testRedeemToken,
		"data errors are distinguished from transient errors":               testErrorClassification,
		"unchanged rows are counted as skipped":                             testUnchangedRowsAreSkipped,
		"old tokens are pruned unless agents enrolled with them":            testPruneTokens,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, storetest.Migrated(t))
		})
	}
}

func testPasswordRotation(t *testing.T, d *storetest.DB) {
	restricted := d.RestrictedDSN(t)
	validPassword, password, readErr := dsn.Password(restricted), "former", error(nil)
	restricted = strings.Replace(restricted, ":"+validPassword, "", 1)
	s, err := store.Open(store.Options{DSN: restricted, Password: func() (string, error) {
		return password, readErr
	}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.Ping(t.Context()); !store.IsAccessDenied(err) {
		t.Errorf("old password: got %v, want access denied", err)
	}
	readErr = errors.New("no such file")
	if err := s.Ping(t.Context()); !store.IsUnavailable(err) || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("missing password file: %v", err)
	}
	password, readErr = validPassword, nil
	if err := s.Ping(t.Context()); err != nil {
		t.Error(err)
	}
}

func testConcurrentMigrations(t *testing.T, d *storetest.DB) {
	var wg sync.WaitGroup
	for range 6 {
		wg.Go(func() {
			s, err := store.Open(store.Options{DSN: d.DSN, Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Error(err)
				return
			}
			defer s.Close()
			if err := s.Migrate(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if n := d.CountRows(t, "fairlead_schema", "version_id = 35"); n != 1 {
		t.Errorf("migration 35 is recorded %d times", n)
	}
	if tables := d.QueryStrings(t,
		`SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name NOT LIKE 'fairlead\_%' AND table_name NOT LIKE 'cats\_%'`); len(tables) > 0 {
		t.Errorf("tables without our prefix: %v", tables)
	}
}

func testSessions(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	if _, err := s.PutAccount(ctx, "a", "{}", "agent", store.AccountPreconditions{}); err != nil {
		t.Fatal(err)
	}
	if err := s.RegisterBridge(ctx, store.Bridge{Name: "b1", Version: "1"}); err != nil {
		t.Fatal(err)
	}
	agent := func(session string) store.Agent {
		return store.Agent{SessionID: session, BridgeName: "b1", Name: "x", InstanceID: "i", Placement: "zone eu",
			AccountPatterns: []string{"*"}, DescriptionJSON: `{"name":"x"}`, Accounts: []string{"a"}}
	}
	if err := s.PutAgents(ctx, []store.Agent{agent("s1"), agent("s2")}); err != nil {
		t.Fatal(err)
	}
	if err := s.DeleteSessionAccounts(ctx, "s1", []string{"a"}); err != nil {
		t.Fatal(err)
	}
	if err := s.ReplaceAgents(ctx, []string{"s1"}, nil); err != nil {
		t.Fatal(err)
	}
	checkAgent := func(want store.Agent) {
		t.Helper()
		list, err := s.ConnectedAgents(ctx)
		if err != nil || len(list) != 1 || time.Since(time.UnixMilli(list[0].ConnectedAt)) > time.Minute {
			t.Fatal(list, err)
		}
		want.ConnectedAt = list[0].ConnectedAt
		if diff := cmp.Diff(want, list[0]); diff != "" {
			t.Error(diff)
		}
	}
	want := agent("s2")
	want.HasAgentRow = true
	checkAgent(want)
	if list, err := s.AgentsForAccounts(ctx, []string{"a", "b"}); err != nil || len(list) != 1 || list[0].SessionID != "s2" ||
		list[0].BridgeDead || !list[0].HasAgentRow || list[0].Placement != "zone eu" || !slices.Equal(list[0].Accounts, []string{"a"}) {
		t.Error(list, err)
	}
	// A 0.1.0 bridge may write the accounts first, and stores no agent description.
	d.Exec(t, `DELETE FROM fairlead_agent`)
	checkAgent(store.Agent{SessionID: "s2", BridgeName: "b1", Name: "x", InstanceID: "i", Accounts: []string{"a"}})
	if list, err := s.AgentsForAccounts(ctx, []string{"a"}); err != nil || len(list) != 1 || list[0].HasAgentRow {
		t.Error(list, err)
	}
	d.Exec(t, `INSERT INTO fairlead_agent (session, bridge, agent, instance, zone, place, version, dynamic, patterns, since, closing, capability)
 SELECT session, bridge, agent, instance, '', 'zone eu', '', FALSE, '["*"]', since, FALSE, 0 FROM fairlead_session`)
	want.DescriptionJSON = ""
	checkAgent(want)
	if list, err := s.Accounts(ctx, []string{"a"}); err != nil ||
		time.Since(time.UnixMilli(list[0].LastSeenAt)) > time.Minute {
		t.Error(list, err)
	}
	// A restarted bridge ends its old sessions, with its last heartbeat as the last-seen time.
	d.Exec(t, `UPDATE fairlead_bridge SET heartbeat = 123`)
	d.Exec(t, `UPDATE fairlead_account SET last_seen = 5`)
	if keyIDs, err := s.EncryptionKeyIDs(ctx); err != nil || len(keyIDs) != 0 {
		t.Errorf("a dead bridge blocks key rotation: %v, %v", keyIDs, err)
	}
	if err := s.RegisterBridge(ctx, store.Bridge{Name: "b1", Version: "2", Address: "10.0.0.1:9093",
		AgentAddress: "10.0.0.1:9091"}); err != nil {
		t.Fatal(err)
	}
	if list, err := s.Accounts(ctx, []string{"a"}); err != nil || list[0].LastSeenAt != 123 {
		t.Error(list, err)
	}
	if list, err := s.Bridges(ctx); err != nil || len(list) != 1 || list[0].Version != "2" ||
		list[0].Address != "10.0.0.1:9093" || list[0].AgentAddress != "10.0.0.1:9091" ||
		list[0].HeartbeatAgeMillis > 60_000 {
		t.Error(list, err)
	}
	if keyIDs, err := s.EncryptionKeyIDs(ctx); err != nil || len(keyIDs) != 1 {
		t.Errorf("a live bridge is not listed: %v, %v", keyIDs, err)
	}
	if err := s.UnregisterBridge(ctx, "b1"); err != nil {
		t.Fatal(err)
	}
	if list, err := s.Bridges(ctx); err != nil || len(list) != 0 {
		t.Error(list, err)
	}
}

func testGetOrCreateSecret(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	if _, found, err := s.EncryptedSecret(ctx, "ca"); found || err != nil {
		t.Fatal(found, err)
	}
	for _, value := range []string{"first", "second"} {
		if stored, err := s.GetOrCreateSecret(ctx, "ca", []byte(value)); err != nil || string(stored) != "first" {
			t.Errorf("offered %s: %q, %v", value, stored, err)
		}
	}
}

func testTokens(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	for i, ttl := range []int64{0, 60_000} {
		if err := s.PutToken(ctx, store.Token{ID: string(rune('a' + i)), Hash: [32]byte{byte(i), 255, 0, '\''},
			AccountPatterns: []string{"prod-*", "x"}, Description: "für \"alle\""}, ttl); err != nil {
			t.Fatal(err)
		}
	}
	found, ok, err := s.TokenByHash(ctx, [32]byte{1, 255, 0, '\''})
	if err != nil || !ok || found.ID != "b" || len(found.AccountPatterns) != 2 || found.RemainingMillis < 50_000 ||
		found.RemainingMillis > 60_000 {
		t.Errorf("%+v, %v, %v", found, ok, err)
	}
	if _, ok, err := s.TokenByHash(ctx, [32]byte{9}); ok || err != nil {
		t.Error(ok, err)
	}
	for id, want := range map[string]bool{"a": true, "zz": false} {
		for range 2 {
			if found, err := s.RevokeToken(ctx, id); err != nil || found != want {
				t.Errorf("revoke %s: %v, %v", id, found, err)
			}
		}
	}
	if err := s.MarkTokensUsed(ctx, []string{"b"}); err != nil {
		t.Fatal(err)
	}
	list, err := s.Tokens(ctx)
	if err != nil || len(list) != 2 || list[0].RevokedAt == 0 || list[1].RevokedAt != 0 || list[1].LastUsedAt == 0 ||
		list[0].Description != "für \"alle\"" {
		t.Errorf("%+v, %v", list, err)
	}
}

func testOperationHistory(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	long := strings.Repeat("ä", 2000)
	list := []store.Operation{{ID: "1", Account: "a", Verb: "apply", Target: long, Mutation: true, Reason: long,
		Age: time.Hour, Duration: time.Second}, {ID: "2", Account: "b", Verb: "get"}}
	for range 2 {
		if err := s.PutOperations(ctx, list); err != nil {
			t.Fatal(err)
		}
	}
	all, err := s.Operations(ctx, store.OperationFilter{Limit: 10})
	if err != nil || len(all) != 2 || all[0].ID != "2" || all[1].Duration != time.Second ||
		len([]rune(all[1].Target)) != 512 {
		t.Fatalf("%+v, %v", all, err)
	}
	if age := time.Since(time.UnixMilli(all[1].Started)); age < 59*time.Minute || age > 61*time.Minute {
		t.Errorf("began %s ago", age)
	}
	// A finished operation replaces the running one, except for the start time.
	list[0] = store.Operation{ID: "1", Account: "a", Mutation: true, Outcome: "succeeded", Waited: 5 * time.Millisecond,
		Begun: -1, Ended: -1}
	if err := s.PutOperations(ctx, list[:1]); err != nil {
		t.Fatal(err)
	}
	queryIDs := func(f store.OperationFilter) (ids string) {
		f.Limit = 10
		found, err := s.Operations(ctx, f)
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range found {
			ids += o.ID
		}
		return ids
	}
	for _, c := range []struct {
		want   string
		filter store.OperationFilter
	}{
		{"21", store.OperationFilter{}}, {"1", store.OperationFilter{Offset: 1}}, {"1", store.OperationFilter{ID: "1"}},
		{"2", store.OperationFilter{Account: "b"}},
		{"1", store.OperationFilter{Verb: "apply", MutationsOnly: true}},
		{"1", store.OperationFilter{Outcome: "succeeded"}}, {"2", store.OperationFilter{MaxAge: time.Minute}},
		{"", store.OperationFilter{User: "ada"}}, {"", store.OperationFilter{Execution: "x' OR '1'='1"}},
	} {
		if got := queryIDs(c.filter); got != c.want {
			t.Errorf("%+v: %q, want %q", c.filter, got, c.want)
		}
	}
	if got, err := s.Operations(ctx, store.OperationFilter{ID: "1", Limit: 1}); err != nil ||
		got[0].Started != all[1].Started || got[0].Waited != 5*time.Millisecond || got[0].Begun >= 0 {
		t.Errorf("%+v, %v", got, err)
	}
	if n, err := s.PruneOperations(ctx, 30*time.Minute, 10); err != nil || n != 1 ||
		queryIDs(store.OperationFilter{}) != "2" {
		t.Error(n, err)
	}
	for _, mode := range []string{"failover", "distributed", "distributed"} {
		if err := s.SetOperationMode(ctx, "prod-*", mode); err != nil {
			t.Fatal(err)
		}
	}
	if modes, err := s.OperationModes(ctx); err != nil || len(modes) != 1 || modes[0].Mode != "distributed" ||
		time.Since(time.UnixMilli(modes[0].SetAt)).Abs() > time.Minute {
		t.Errorf("%+v, %v", modes, err)
	}
	if err := s.SetOperationMode(ctx, "prod-*", ""); err != nil {
		t.Fatal(err)
	}
	if modes, err := s.OperationModes(ctx); err != nil || len(modes) != 0 {
		t.Errorf("%+v, %v", modes, err)
	}
	checkMutationPaging(t, s)
}

// checkMutationPaging pages through the mutations one at a time.
func checkMutationPaging(t *testing.T, s *store.Store) {
	t.Helper()
	digest := []byte(strings.Repeat("d", 32))
	if err := s.PutOperations(t.Context(), []store.Operation{
		{ID: "3", Mutation: true, Age: time.Minute, Digest: digest},
		{ID: "4", Mutation: true, Age: time.Minute}}); err != nil {
		t.Fatal(err)
	}
	var ids string
	for after := (store.OperationCursor{}); ; {
		list, err := s.MutatingOperations(t.Context(), store.OperationFilter{Limit: 1}, after)
		if err != nil {
			t.Fatal(err)
		}
		if len(list) == 0 {
			break
		}
		if list[0].ID == "3" && string(list[0].Digest) != string(digest) || list[0].ID == "4" && list[0].Digest != nil {
			t.Errorf("%+v", list[0])
		}
		ids, after = ids+list[0].ID, store.OperationCursor{StartedAt: list[0].Started, ID: list[0].ID}
	}
	recent, err := s.MutatingOperations(t.Context(), store.OperationFilter{MaxAge: 30 * time.Second, Limit: 10},
		store.OperationCursor{})
	if err != nil || len(recent) != 0 || ids != "34" {
		t.Errorf("%s, recent mutations: %+v, %v", ids, recent, err)
	}
}

func testWaitForTemplates(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	d.Exec(t, "RENAME TABLE cats_v1_rel_template TO elsewhere")
	shortCtx, cancel := context.WithTimeout(t.Context(), 400*time.Millisecond)
	defer cancel()
	if err := s.WaitForTemplates(shortCtx); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("without a template: %v", err)
	}
	// Clouddriver creates the templates with their initial columns, and adds the others in later migrations.
	d.Exec(t, "RENAME TABLE elsewhere TO cats_v1_rel_template")
	d.Exec(t, d.Pick("ALTER TABLE cats_v1_resource_template DROP INDEX application_idx", "DROP INDEX application_idx"))
	shortCtx, cancel = context.WithTimeout(t.Context(), 400*time.Millisecond)
	defer cancel()
	if err := s.WaitForTemplates(shortCtx); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("while Clouddriver's migrations are under way: %v", err)
	}
	if err := s.EnsureTables(t.Context(), "cats_v1_early", "cats_v1_early_rel"); !errors.Is(err, store.ErrNoTable) {
		t.Fatalf("EnsureTables with an unfinished template: %v", err)
	}
	done := make(chan error, 1)
	go func() { done <- s.WaitForTemplates(t.Context()) }()
	d.Exec(t, "CREATE INDEX application_idx ON cats_v1_resource_template (application)")
	if err := <-done; err != nil {
		t.Error(err)
	}
	if err := s.EnsureTables(t.Context(), "cats_v1_early", "cats_v1_early_rel"); err != nil {
		t.Error(err)
	}
}

func testReplaceCollidingRow(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	if err := s.EnsureTables(ctx, "cats_v1_applications", "cats_v1_applications_rel"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Attach(ctx, "a", "i", 0); err != nil {
		t.Fatal(err)
	}
	for _, mode := range []struct{ shared, mysql bool }{{false, false}, {true, false}, {true, true}} {
		shared := mode.shared
		s.SetMySQL(mode.mysql)
		for _, pair := range [][2]string{{"admin", "Admin"}, {"Admin", "admin"}, {"straße", "STRASSE"}, {"жук", "Жук"},
			{"Жук", "жук"}} {
			oldRow, newRow := store.Row{ID: pair[0], CachingAgent: "a"}, store.Row{ID: pair[1], CachingAgent: "a"}
			between := store.Row{ID: "b", CachingAgent: "a"}
			for _, change := range []store.TableChange{
				{RowsToPut: []store.Row{oldRow}},
				{RowsToDelete: []store.Row{oldRow}, RowsToPut: []store.Row{between, newRow}},
			} {
				change.RowTable, change.IDsMayCollide, change.EvictedByClouddriver = "cats_v1_applications", true,
					shared
				result, err := s.WriteCache(ctx, []store.Fence{{Account: "a", HolderInstance: "i", Epoch: 1}},
					func(map[string]bool) []store.TableChange { return []store.TableChange{change} })
				if err != nil || len(result.CollidedRows) > 0 {
					t.Errorf("shared %v, %v: %v, collided %v", shared, pair, err, result.CollidedRows)
				}
			}
			if d.CountRows(t, "cats_v1_applications", "BINARY id = ?", newRow.ID) != 1 {
				t.Errorf("shared %v: %s is missing after it replaced %s", shared, pair[1], pair[0])
			}
			d.Exec(t, "DELETE FROM cats_v1_applications")
		}
	}
}

// testPruneTokens verifies which revoked and expired tokens are deleted.
func testPruneTokens(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	digest := func() string {
		t.Helper()
		text, err := s.TokensDigest(ctx)
		if err != nil {
			t.Error(err)
		}
		return text
	}
	before := digest()
	for i, id := range []string{"revoked", "expired", "lives", "just revoked", "enrolled", "nobody came"} {
		token := store.Token{ID: id, Hash: [32]byte{byte(i)}, AccountPatterns: []string{"*"}}
		if i == 0 || i >= 4 {
			token.MaxUses = 5
		}
		if err := s.PutToken(ctx, token, 0); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range []string{"revoked", "enrolled"} {
		if _, err := s.RedeemToken(ctx, id, [32]byte{1}, "agent"); err != nil {
			t.Fatal(err)
		}
	}
	if digest() == before {
		t.Error("new tokens did not change the digest")
	}
	before = digest()
	if _, err := s.RevokeToken(ctx, "just revoked"); err != nil || digest() == before {
		t.Errorf("a revocation did not change the digest: %v", err)
	}
	d.Exec(t, "UPDATE fairlead_token SET revoked = created - 3600000 WHERE id = 'revoked'")
	d.Exec(t, "UPDATE fairlead_token SET expires = created - 3600000 WHERE id IN ('expired', 'enrolled', 'nobody came')")
	if n, err := s.PruneTokens(ctx, time.Minute.Milliseconds(), 100); err != nil || n != 3 {
		t.Errorf("%d tokens were deleted, %v", n, err)
	}
	if remaining := d.QueryStrings(t, "SELECT id FROM fairlead_token ORDER BY id"); strings.Join(remaining,
		",") != "enrolled,just revoked,lives" {
		t.Errorf("%q are left", remaining)
	}
	if remaining := d.QueryStrings(t, "SELECT token FROM fairlead_token_use"); strings.Join(remaining,
		",") != "enrolled" {
		t.Errorf("uses of %q are left", remaining)
	}
}

package store_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// faultCase is a store operation that has several statements, or whose result a retry could corrupt.
type faultCase struct {
	name string
	// prepare sets up the initial state, run performs the operation, and stateQuery selects the resulting state.
	prepare    func(ctx context.Context, s *store.Store) error
	run        func(ctx context.Context, s *store.Store) error
	stateQuery string
}

const fencesQuery = `SELECT CONCAT_WS(' ', account, epoch > 0, holder) FROM fairlead_fence ORDER BY account`

func faultCases() []faultCase {
	noop := func(context.Context, *store.Store) error { return nil }
	attach := func(instance string) func(context.Context, *store.Store) error {
		return func(ctx context.Context, s *store.Store) error {
			_, _, err := s.Attach(ctx, "a", instance, 0)
			return err
		}
	}
	put := func(ctx context.Context, s *store.Store) error {
		_, err := s.PutAccount(ctx, "a", `{"n":1}`, "agent", store.AccountPreconditions{})
		return err
	}
	serve := func(ctx context.Context, s *store.Store) error {
		if err := put(ctx, s); err != nil {
			return err
		}
		if err := s.RegisterBridge(ctx, store.Bridge{Name: "b", Version: "v"}); err != nil {
			return err
		}
		return s.PutAgents(ctx, []store.Agent{{SessionID: "s", BridgeName: "b", Name: "x", InstanceID: "i",
			Accounts: []string{"a"}}})
	}
	const sessionsQuery = `SELECT CONCAT_WS(' ', 'bridge', name) FROM fairlead_bridge UNION ALL SELECT CONCAT_WS(' ', 'session', account) FROM fairlead_session UNION ALL
 SELECT CONCAT_WS(' ', 'account', name, last_seen > 0) FROM fairlead_account ORDER BY 1`
	return []faultCase{
		{"attach a free account", noop, attach("i"), fencesQuery},
		{"attach a held account", attach("other"), attach("i"), fencesQuery},
		{"attach unless it is held", attach("other"), func(ctx context.Context, s *store.Store) error {
			_, err := s.AttachUnlessHeld(ctx, store.AttachRequest{Account: "a", Instance: "i", Bridge: "b"})
			return err
		}, fencesQuery},
		{"reattach", attach("i"), func(ctx context.Context, s *store.Store) error {
			got, err := s.AttachUnlessHeld(ctx, store.AttachRequest{Account: "a", Instance: "i", Bridge: "b",
				ResumeEpoch: 1, IsReattach: true})
			if err == nil && got.HolderBridge != "" {
				return fmt.Errorf("held by %q", got.HolderBridge)
			}
			return err
		}, fencesQuery},
		{"release fences", attach("i"), func(ctx context.Context, s *store.Store) error {
			return s.ReleaseFences(ctx, "i", []string{"a"})
		}, fencesQuery},
		{"pause", attach("i"), func(ctx context.Context, s *store.Store) error { return s.PauseCaching(ctx, "a") },
			`SELECT CONCAT_WS(' ', account, holder, (SELECT COUNT(*) FROM fairlead_pause)) FROM fairlead_fence`},
		{"release", attach("i"), func(ctx context.Context, s *store.Store) error {
			return s.MarkReturned(ctx, "a")
		}, `SELECT account FROM fairlead_release`},
		{"declare a new account", noop, put,
			`SELECT CONCAT_WS(' ', name, declaration, agent) FROM fairlead_account`},
		{"declare a known account", func(ctx context.Context, s *store.Store) error {
			_, err := s.PutAccount(ctx, "a", `{}`, "before", store.AccountPreconditions{})
			return err
		}, put, `SELECT CONCAT_WS(' ', name, declaration, agent) FROM fairlead_account`},
		{"remove an account", put, func(ctx context.Context, s *store.Store) error {
			if _, err := s.MarkAccountRemoving(ctx, "a"); err != nil {
				return err
			}
			return s.DeleteAccount(ctx, "a")
		}, `SELECT name FROM fairlead_account`},
		{"store facts", put, func(ctx context.Context, s *store.Store) error {
			_, err := s.PutClusterInfo(ctx, "a", `{"f":1}`, 0)
			return err
		}, `SELECT CONCAT_WS(' ', name, facts) FROM fairlead_account`},
		{"a bridge restarts", serve, func(ctx context.Context, s *store.Store) error {
			return s.RegisterBridge(ctx, store.Bridge{Name: "b", Version: "v"})
		}, sessionsQuery},
		{"a bridge stops", serve, func(ctx context.Context, s *store.Store) error {
			return s.UnregisterBridge(ctx, "b")
		}, sessionsQuery},
		{"a session ends", serve, func(ctx context.Context, s *store.Store) error {
			return s.DeleteSessionAccounts(ctx, "s", []string{"a"})
		}, sessionsQuery},
		{"an agent reconnects", serve, func(ctx context.Context, s *store.Store) error {
			next := store.Agent{SessionID: "next", BridgeName: "b", Accounts: []string{"a"}}
			return s.ReplaceAgents(ctx, []string{"s"}, []store.Agent{next})
		}, sessionsQuery},
		{"a key redeems the last use of a token", func(ctx context.Context, s *store.Store) error {
			return s.PutToken(ctx, store.Token{ID: "t", AccountPatterns: []string{"*"}, MaxUses: 1}, 0)
		}, func(ctx context.Context, s *store.Store) error {
			got, err := s.RedeemToken(ctx, "t", [32]byte{1}, "agent")
			if err == nil && got != store.Redeemed {
				return fmt.Errorf("redemption %d", got)
			}
			return err
		}, `SELECT CONCAT_WS(' ', token, agent) FROM fairlead_token_use`},
	}
}

// testFaultInjection injects every fault into every statement of every case. Conflicts must be retried automatically.
// Any other error must satisfy IsUnavailable, and a retry must then produce the same state as a run without faults.
func testFaultInjection(t *testing.T, d *storetest.DB) {
	invariant.AtMostOnce(t)
	invariant.Fencing(t)
	f := d.NewFaultProxy(t)
	s, ctx := f.DB.Open(t), t.Context()
	tables := d.QueryStrings(t,
		`SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name LIKE 'fairlead\_%' AND table_name <> 'fairlead_schema'`)
	reset := func(c faultCase) {
		t.Helper()
		f.InjectFault(0, storetest.Fault{})
		for _, table := range tables {
			d.Exec(t, "DELETE FROM "+table)
		}
		if err := c.prepare(ctx, s); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
	}
	injected := 0
	for _, c := range faultCases() {
		reset(c)
		f.InjectFault(0, storetest.Fault{})
		if err := c.run(ctx, s); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		statements, want := f.Statements(), strings.Join(d.QueryStrings(t, c.stateQuery), "\n")
		for i := range statements {
			for _, fault := range storetest.TransientFaults() {
				reset(c)
				f.InjectFault(i+1, fault)
				err := c.run(ctx, s)
				label := fmt.Sprintf("%s, %s of %.60q", c.name, fault.Name, statements[i])
				if conflict := fault.ErrorNumber == 1213 || fault.ErrorNumber == 1205 ||
					fault.ErrorNumber == 3101; conflict && err != nil {
					t.Errorf("%s: %v", label, err)
				}
				if err != nil {
					if !store.IsUnavailable(err) {
						t.Errorf("%s: error is not classified as unavailable: %v", label, err)
					}
					if err := c.run(ctx, s); err != nil {
						t.Errorf("%s: retry failed: %v", label, err)
					}
				}
				if got := strings.Join(d.QueryStrings(t, c.stateQuery), "\n"); got != want {
					t.Errorf("%s: got\n%s\nwant\n%s", label, got, want)
				}
				injected++
			}
		}
	}
	if injected < 300 {
		t.Errorf("only %d faults were injected", injected)
	}
	t.Logf("%d faults", injected)
}

// testWritesReportFailures reaches the statements that the arbitrary arguments of testEveryMethod do not reach.
func testWritesReportFailures(t *testing.T, d *storetest.DB) {
	proxy := d.NewFaultProxy(t)
	s, ctx := proxy.DB.Open(t), t.Context()
	check := func(name string, run func() error) {
		t.Helper()
		must.NoError(t, expectReportedFailures(t, proxy, name, run))
	}
	fence := store.Fence{Account: "a", HolderInstance: "i", Epoch: 2}
	rows := []store.Row{{ID: "p", CachingAgent: "a/x", BodyHash: "1"}}

	for range 2 { // The first round creates the rows, and the second round updates them.
		check("PutAccount", func() error {
			return errorOf(s.PutAccount(ctx, "a", "{}", "agent", store.AccountPreconditions{
				Admission: func(string, bool) string { return "" }, AuditEntry: &store.AuditEntry{},
			}))
		})
	}
	check("UpdateDeclaration", func() error {
		return errorOf(s.UpdateDeclaration(ctx, "a", func(store.Account) (string, error) { return "{}", nil }))
	})
	for _, instance := range []string{"other", "i"} {
		check("AttachUnlessHeld", func() error {
			return errorOf(s.AttachUnlessHeld(ctx, store.AttachRequest{Account: "a", Instance: instance}))
		})
	}

	must.NoError(t, s.EnsureTables(ctx, podTable, podLinkTable))
	for _, isMySQL := range []bool{false, true} {
		s.SetMySQL(isMySQL)
		check("WriteCache", func() error {
			return errorOf(s.WriteCache(ctx, []store.Fence{fence}, func(map[string]bool) []store.TableChange {
				return []store.TableChange{{
					RowTable: podTable, RowsToPut: rows, RowsToDelete: []store.Row{{ID: "old"}},
					LinkTable: podLinkTable, LinkUUIDsToDelete: []string{"old"},
					LinksToPut:    []store.Link{{UUID: "1", RelAgent: "node:a/x", RelType: "node"}},
					Revisions:     []store.RevisionKey{{Slot: 1, Account: "a"}},
					IDsMayCollide: true, EvictedByClouddriver: true,
				}}
			}))
		})
	}
	check("OrphanCandidates", func() error {
		currentAgent := func(_, _ string) string { return "" }
		return errorOf(s.OrphanCandidates(ctx, podLinkTable, true, []string{"a"}, currentAgent))
	})
	check("IndexRows", func() error { return s.IndexRows(ctx, fence, 1, podTable, rows) })
	check("DeleteRevisions", func() error { return s.DeleteRevisions(ctx, fence) })
	check("MarkAllRowsLost", func() error { return s.MarkAllRowsLost(ctx) })
	check("PutMarker", func() error { return s.PutMarker(ctx, podTable, store.Row{ID: "m", CachingAgent: "bridge"}) })
	check("Attach", func() error {
		_, _, err := s.Attach(ctx, "a", "i", fence.Epoch)
		return err
	})
	d.Exec(t, `INSERT INTO fairlead_return VALUES ('a', '', 'preparing', '', 1)`)
	check("RetainRows", func() error { return s.RetainRows(ctx, podTable, "a", rows) })

	must.NoError(t, s.PutToken(ctx, store.Token{ID: "t", MaxUses: 1}, 0))
	for _, key := range [][32]byte{{1}, {1}, {2}} { // A new key, the same key, and one key too many.
		check("RedeemToken", func() error { return errorOf(s.RedeemToken(ctx, "t", key, "agent")) })
	}
	check("RestoreTokenKey", func() error {
		return s.RestoreTokenKey(ctx, store.TokenKey{TokenID: "t", Hash: make([]byte, 32)})
	})
	check("RevokeToken", func() error { return errorOf(s.RevokeToken(ctx, "t")) })
	check("PruneTokens", func() error { return errorOf(s.PruneTokens(ctx, -time.Hour.Milliseconds(), 1)) })
}

func errorOf[T any](_ T, err error) error { return err }

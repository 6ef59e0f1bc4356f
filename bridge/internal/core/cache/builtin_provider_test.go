package cache_test

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/testdb"
)

// fakeSQLCache writes like Clouddriver's SqlCache does for an account of the built-in provider. Each statement is a
// READ COMMITTED transaction, with up to a hundred rows in hash map order. Evictions delete by ID across all agents.
type fakeSQLCache struct {
	t       *testing.T
	db      *sql.DB
	pick    func(mysql, postgres string) string
	account string
	random  *rand.Rand
}

func newFakeSQLCache(t *testing.T, d *storetest.DB, account string, stream uint64) *fakeSQLCache {
	isolation := "transaction_isolation"
	if d.IsMariaDB {
		isolation = "tx_isolation"
	}
	db, err := testdb.Open(d.DSN + d.Pick("&"+isolation+"=%27READ-COMMITTED%27", ""))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return &fakeSQLCache{t: t, db: db, pick: d.Pick, account: account,
		random: rand.New(rand.NewPCG(seed.Get(t), stream))}
}

func (s *fakeSQLCache) exec(query string, args ...any) {
	if _, err := s.db.ExecContext(context.WithoutCancel(s.t.Context()), query, args...); err != nil {
		s.t.Errorf("a statement of the built-in provider failed: %v", err)
	}
}

// putRows mimics the third step of SqlCache.storeAuthoritative.
func (s *fakeSQLCache) putRows(typ string, keys []*linkv1.Key, state string) {
	s.random.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	args := make([]any, 0, 5*len(keys))
	for _, k := range keys {
		b := renderBody(s.account, k, state)
		args = append(args, rowID(s.account, k), s.account+"/KubernetesCoreCachingAgent[1/1]", hashHex(b), string(b), 1)
	}
	s.exec(`INSERT INTO cats_v1_`+typ+` (id, agent, application, body_hash, body, last_updated) VALUES `+
		strings.Repeat(",(?,?,NULL,?,?,?)", len(keys))[1:]+
		s.pick(` ON DUPLICATE KEY UPDATE application = VALUES(application), body_hash = VALUES(body_hash), body = VALUES(body), last_updated = VALUES(last_updated)`,
			` ON CONFLICT (id, agent) DO UPDATE SET application = excluded.application, body_hash = excluded.body_hash, body = excluded.body, last_updated = excluded.last_updated`), args...)
}

// evictRows mimics SqlCache.evictAll, which ignores the agent of a row.
func (s *fakeSQLCache) evictRows(typ string, keys []*linkv1.Key) {
	args := make([]any, len(keys))
	for i, k := range keys {
		args[i] = rowID(s.account, k)
	}
	s.exec(`DELETE FROM cats_v1_`+typ+` WHERE id IN (`+strings.Repeat(",?", len(keys))[1:]+`)`, args...)
}

// putLinks and deleteLinks mimic the writes of SqlCache.storeInformative.
func (s *fakeSQLCache) putLinks(uuids []string) {
	args := make([]any, 0, 4*len(uuids))
	for i, u := range uuids {
		args = append(args, u, rowID(s.account, newKey("applications", "", fmt.Sprint("app", i))),
			rowID(s.account, podKey(fmt.Sprint(i))), "pod:"+s.account+"/KubernetesCoreCachingAgent[1/1]")
	}
	s.exec(`INSERT INTO cats_v1_applications_rel (uuid, id, rel_id, rel_agent, rel_type, last_updated) VALUES `+
		strings.Repeat(",(?,?,?,?,'pod',1)", len(uuids))[1:]+
		s.pick(` ON DUPLICATE KEY UPDATE last_updated = VALUES(last_updated)`,
			` ON CONFLICT (uuid) DO UPDATE SET last_updated = excluded.last_updated`), args...)
}

func (s *fakeSQLCache) deleteLinks(uuids []string) {
	for _, u := range uuids {
		s.exec(`DELETE FROM cats_v1_applications_rel WHERE uuid IN (?)`, u)
	}
}

// applicationKeys returns keys whose byte order differs from their order under the tables' collation.
func applicationKeys(n int) []*linkv1.Key {
	keys := make([]*linkv1.Key, n)
	for i := range keys {
		keys[i] = newKey("applications", "", fmt.Sprintf("%c%c%c%d", "aBcD"[i%4], "_-.9xZ"[i%6], "éeE1"[i%4], i))
	}
	return keys
}

// testAlongsideBuiltinProvider writes accounts of the built-in provider and of agents concurrently, to the same tables
// and applications.
func testAlongsideBuiltinProvider(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{MaxTransactionChanges: 200})
	const agents, builtinAccounts, rounds, apps, pods = 6, 3, 60, 24, 40
	for i := range agents {
		b.attach(fmt.Sprint("ours", i))
		b.mustWrite(fmt.Sprint("ours", i), 1, putRowChange(fmt.Sprint("ours", i), podKey("p"), "0"),
			putLinkChange(newKey("applications", "", "a"), podKey("p")), putRowChange(fmt.Sprint("ours", i),
				newKey("applications", "", "a"), ""))
	}
	suspendPurge(t, d)
	before := b.DeadlockCount(t)
	var wg sync.WaitGroup
	// Built-in accounts deadlock with each other when one writes unsorted rows that another evicts. This test is not
	// about those deadlocks, so the mutex prevents them.
	var applicationsMu sync.Mutex
	seeds := seed.Rand(t)
	for i := range agents {
		random := rand.New(rand.NewPCG(seeds.Uint64(), 2))
		wg.Go(func() {
			account := fmt.Sprint("ours", i)
			for n := range rounds {
				var changes []*linkv1.Change
				for _, app := range applicationKeys(apps) {
					// Applications are created and deleted at random, as when their first resource appears or their
					// last one disappears.
					if random.IntN(3) == 0 {
						changes = append(changes, deleteRowChange(app), deleteLinkChange(app, podKey("p")))
					} else {
						changes = append(changes, putRowChange(account, app, ""), putLinkChange(app, podKey("p")))
					}
				}
				for p := range pods {
					changes = append(changes, putRowChange(account, podKey(fmt.Sprint("p", p)), fmt.Sprint(n)))
				}
				if r := b.write(account, 1, changes...); r.Err != nil {
					t.Errorf("an agent's write failed: %v", r.Err)
				}
			}
		})
	}
	for i := range builtinAccounts {
		wg.Go(func() {
			s := newFakeSQLCache(t, d, fmt.Sprint("stock", i), uint64(i))
			var uuids []string
			for range 20 {
				uuids = append(uuids, fmt.Sprintf("%026X", s.random.Uint64()))
			}
			for n := range rounds {
				names := applicationKeys(apps)
				applicationsMu.Lock()
				s.putRows("applications", names, fmt.Sprint(n))
				applicationsMu.Unlock()
				var list []*linkv1.Key
				for p := range pods {
					list = append(list, podKey(fmt.Sprint("p", p)))
				}
				s.putRows("pod", list, fmt.Sprint(n))
				s.putLinks(uuids)
				s.random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
				applicationsMu.Lock()
				s.evictRows("applications", names[:apps/2])
				applicationsMu.Unlock()
				s.evictRows("pod", list[:pods/2])
				s.deleteLinks(uuids[:10])
			}
		})
	}
	wg.Wait()
	// No statement may need a retry. If rows are not written in the server's order, dozens of deadlocks occur.
	if n := b.DeadlockCount(t) - before; n > 0 {
		t.Errorf("the server detected %d deadlocks\n%s", n, d.LatestDeadlock(t))
	}
}

// suspendPurge keeps a snapshot open until the test ends, so that InnoDB purges no deleted row. READ COMMITTED takes no
// gap locks, but when a row is purged, all transactions that wait for it inherit one and block each other's inserts.
// This is rare, no row order prevents it, and the writer retries the transaction.
func suspendPurge(t *testing.T, d *storetest.DB) {
	t.Helper()
	if d.IsPostgres {
		return
	}
	tx, err := d.SQL.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true})
	must.NoError(t, err)
	t.Cleanup(func() { _ = tx.Rollback() })
	must.NoError(t, tx.QueryRowContext(t.Context(), `SELECT COUNT(*) FROM cats_v1_applications`).Scan(new(int)))
}

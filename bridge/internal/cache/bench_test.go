package cache_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	benchAccounts   = 40
	objectsPerWrite = 10
)

// generateRows returns n rows for each account, each with a 5 kB body and one link, as an agent would render them. Call
// it outside the timed section.
func generateRows(accounts, n, generation int) map[string][]*linkv1.Change {
	filler := strings.Repeat("0123456789abcdef", 5000/16)
	changes := map[string][]*linkv1.Change{}
	for i := range accounts {
		account := fmt.Sprint("account-", i)
		for j := range n {
			p := podKey(fmt.Sprint("pod-", j))
			changes[account] = append(changes[account], putRowChange(account, p, fmt.Sprint(generation)+filler),
				putLinkChange(newKey("replicaSet", "web", "r"), p))
		}
	}
	return changes
}

// BenchmarkCommit writes rows of many accounts concurrently: new rows, changed rows and unchanged rows. The "raw"
// baseline upserts the same rows and links with the same number of connections, without fences or validation.
func BenchmarkCommit(b *testing.B) {
	server := storetest.Start(b)
	for _, workers := range []int{1, 4} {
		for _, kind := range []string{"new", "changed", "same"} {
			b.Run(fmt.Sprintf("%s/workers=%d", kind, workers), func(b *testing.B) {
				fx := newFixture(b, server.NewDatabase(b), cache.Options{WorkerCount: workers})
				fx.createBenchTables(b)
				for i := range benchAccounts {
					fx.attach(fmt.Sprint("account-", i))
				}
				n := max(b.N/benchAccounts, 1)
				if kind != "new" {
					fx.submitAll(b, generateRows(benchAccounts, n, 1))
				}
				rows := generateRows(benchAccounts, n, map[string]int{"new": 1, "same": 1, "changed": 2}[kind])
				measure(b, server, n*benchAccounts, func() { fx.submitAll(b, rows) })
			})
			b.Run(fmt.Sprintf("%s/raw=%d", kind, workers), func(b *testing.B) {
				fx := newFixture(b, server.NewDatabase(b), cache.Options{})
				fx.createBenchTables(b)
				n := max(b.N/benchAccounts, 1)
				if kind != "new" {
					fx.upsertAll(b, generateRows(benchAccounts, n, 1), workers)
				}
				rows := generateRows(benchAccounts, n, map[string]int{"new": 1, "same": 1, "changed": 2}[kind])
				measure(b, server, n*benchAccounts, func() { fx.upsertAll(b, rows, workers) })
			})
		}
	}
}

// createBenchTables creates the tables before the timed section, because that happens only once in a database.
func (b *fixture) createBenchTables(t *testing.B) {
	for _, kind := range []cats.Type{"pod", "replicaSet"} {
		if err := b.store.EnsureTables(t.Context(), b.Dialect().TableName("", kind, false),
			b.Dialect().TableName("", kind, true)); err != nil {
			t.Fatal(err)
		}
	}
}

func measure(b *testing.B, server *storetest.Server, rows int, f func()) {
	b.ReportAllocs()
	b.ResetTimer()
	bridgeCPU, serverCPU := cpuTime(b, "self"), testenv.DatabaseCPUTime(server.PID)
	f()
	b.ReportMetric(float64(rows)/b.Elapsed().Seconds(), "rows/s")
	// CPU time does not depend on other load on the machine.
	b.ReportMetric(float64((cpuTime(b, "self")-bridgeCPU).Microseconds())/float64(rows), "bridge-µs/row")
	b.ReportMetric(float64((testenv.DatabaseCPUTime(server.PID)-serverCPU).Microseconds())/float64(rows),
		"server-µs/row")
}

// submitAll writes the changes of all accounts, objectsPerWrite objects at a time.
func (b *fixture) submitAll(t *testing.B, rows map[string][]*linkv1.Change) {
	var wg sync.WaitGroup
	var failed atomic.Int64
	for account, changes := range rows {
		for part := range slices.Chunk(changes, 2*objectsPerWrite) {
			wg.Add(1)
			err := b.writer.Submit(context.Background(), cache.Write{Account: account, AgentInstance: "instance",
				Epoch: 1, Changes: part}, func(r cache.Result) {
				if r.Err != nil || len(r.Rejections) > 0 {
					failed.Add(1)
				}
				wg.Done()
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	wg.Wait()
	if failed.Load() > 0 {
		t.Fatalf("%d writes failed", failed.Load())
	}
}

// upsertAll writes the same rows and links with plain upserts of 200 rows each, sorted by account.
func (b *fixture) upsertAll(t *testing.B, rows map[string][]*linkv1.Change, connections int) {
	accounts := slices.Sorted(maps.Keys(rows))
	var wg sync.WaitGroup
	for part := range slices.Chunk(accounts, (len(accounts)+connections-1)/connections) {
		wg.Go(func() {
			// The baseline compresses as the writer does.
			db, err := testenv.OpenDatabase(b.DSN + b.Pick("&interpolateParams=true",
				"&default_query_exec_mode=cache_statement&default_toast_compression=lz4"))
			if err != nil {
				t.Error(err)
				return
			}
			defer db.Close()
			var bodies, links []any
			for _, account := range part {
				for _, c := range rows[account] {
					if row := c.GetPutRow(); row != nil {
						bodies = append(bodies, rowID(account, row.GetKey()),
							account+"/KubernetesCoreCachingAgent[1/1]", hashHex(row.GetBody()), string(row.GetBody()),
							1)
						continue
					}
					l := c.GetPutLink()
					link := cats.Link{From: cats.Key{Type: "replicaSet", Scope: "web", Name: "r"},
						To: cats.Key{Type: "pod", Scope: "web", Name: l.GetTo().GetName()}}
					links = append(links, link.ID(account), rowID(account, l.GetFrom()), rowID(account, l.GetTo()),
						"pod:"+account+"/KubernetesCoreCachingAgent[1/1]", "pod", 1)
				}
			}
			upsert := func(into, tuple, key, update string, args []any) {
				update = b.Pick(" ON DUPLICATE KEY UPDATE "+update, " ON CONFLICT ("+key+") DO UPDATE SET "+
					strings.NewReplacer("VALUES(", "excluded.", ")", "").Replace(update))
				for chunk := range slices.Chunk(args, 200*strings.Count(tuple, "?")) {
					n := len(chunk) / strings.Count(tuple, "?")
					if _, err := db.ExecContext(context.Background(),
						"INSERT INTO "+into+" VALUES "+strings.Repeat(","+tuple, n)[1:]+update, chunk...); err != nil {
						t.Error(err)
					}
				}
			}
			upsert("cats_v1_pod (id, agent, body_hash, body, last_updated)", "(?,?,?,?,?)", "id, agent",
				"body_hash = VALUES(body_hash), body = VALUES(body), last_updated = VALUES(last_updated)", bodies)
			upsert("cats_v1_replicaSet_rel (uuid, id, rel_id, rel_agent, rel_type, last_updated)", "(?,?,?,?,?,?)",
				"uuid",
				"last_updated = VALUES(last_updated)", links)
		})
	}
	wg.Wait()
}

// cpuTime returns the CPU time that a process has used.
func cpuTime(b *testing.B, process string) time.Duration {
	b.Helper()
	content, err := os.ReadFile("/proc/" + process + "/stat")
	if err != nil {
		b.Skip("no /proc: ", err)
	}
	// The 12th and 13th fields after the parenthesized name are the user and system time, in ticks of 10 ms.
	fields := strings.Fields(string(content[strings.LastIndexByte(string(content), ')')+1:]))
	ticks := 0
	for _, f := range fields[11:13] {
		n, err := strconv.Atoi(f)
		if err != nil {
			b.Fatal(err)
		}
		ticks += n
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}

// BenchmarkDigest requests the digests of all accounts in a table concurrently.
func BenchmarkDigest(b *testing.B) {
	const accounts, rows = 200, 100
	fx := newFixture(b, storetest.Start(b).NewDatabase(b), cache.Options{})
	var wg sync.WaitGroup
	for i := range accounts {
		account := fmt.Sprint("account-", i)
		fx.attach(account)
		var changes []*linkv1.Change
		for j := range rows {
			changes = append(changes, putRowChange(account, podKey(fmt.Sprint("pod-", j)), "x"))
		}
		fx.mustWrite(account, 1, changes...)
	}
	b.ResetTimer()
	for range b.N {
		for i := range accounts {
			wg.Go(func() {
				if count, _, err := fx.writer.Digest(b.Context(), fmt.Sprint("account-", i), podGroup,
					cache.VerifyRateLimited); err != nil || count != rows {
					b.Errorf("%d, %v", count, err)
				}
			})
		}
		wg.Wait()
	}
	b.ReportMetric(float64(accounts*b.N)/b.Elapsed().Seconds(), "digests/s")
}

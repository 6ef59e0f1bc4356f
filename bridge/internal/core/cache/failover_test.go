package cache_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// testFailoverErrors injects each error that a server returns during a failover, until the write has been retried. A
// trigger raises the errors in place of a real cluster.
func testFailoverErrors(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	metrics := prometheus.NewRegistry()
	b := newFixture(t, d, cache.Options{Metrics: metrics})
	epoch, other := b.attach("a"), b.attach("b")
	b.mustWrite("a", epoch, putRowChange("a", podKey("p"), "0"))
	b.mustWrite("b", other, putRowChange("b", newKey("service", "web", "s"), "0"))
	b.Exec(t, "CREATE TABLE trouble (n INT)")
	for number := range strings.FieldsSeq(d.Pick("1205 1213 1290 1792 1836 1040 1047 1053 1203 1317 1927 3101",
		"55P03 40P01 40001 25006 53300 57014 57P01 57P03 08006 08P01")) {
		b.Exec(t, fmt.Sprintf(d.Pick(`CREATE TRIGGER says BEFORE INSERT ON cats_v1_pod FOR EACH ROW
 IF EXISTS (SELECT 1 FROM trouble) THEN SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = %s, MESSAGE_TEXT = 'trouble'; END IF`,
			`CREATE FUNCTION says() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
 IF EXISTS (SELECT 1 FROM trouble) THEN RAISE 'trouble' USING ERRCODE = '%s'; END IF; RETURN NEW; END $$;
 CREATE TRIGGER says BEFORE INSERT ON cats_v1_pod FOR EACH ROW EXECUTE FUNCTION says()`), number))
		b.Exec(t, "INSERT INTO trouble VALUES (1)")
		retries := func() float64 { return metricValue(t, metrics, "fairlead_bridge_cache_retries_total", "") }
		before := retries()
		done := b.submit("a", epoch, putRowChange("a", podKey("p"), number))
		b.waitFor("the write is retried", func() bool { return retries() >= before+2 })
		// Other accounts are not blocked in the meantime.
		b.mustWrite("b", other, putRowChange("b", newKey("service", "web", "s"), number))
		b.Exec(t, "DELETE FROM trouble")
		if r := b.await(done); r.Err != nil || len(r.Rejections) > 0 {
			t.Errorf("error %s: the write ended with %v, rejected %v", number, r.Err, r.Rejections)
		}
		if n := b.CountRows(t, "cats_v1_pod", "body LIKE ?", fmt.Sprintf(`%%"%s"%%`, number)); n != 1 {
			t.Errorf("error %s: the row was not written", number)
		}
		b.Exec(t, d.Pick("DROP TRIGGER says", "DROP FUNCTION says CASCADE"))
	}
	if n := metricValue(t, metrics, "fairlead_bridge_cache_failed_total", ""); n != 0 {
		t.Errorf("%g writes failed", n)
	}
}

// testReadOnlyServer makes the server read-only while the writer is connected, and then writable again.
func testReadOnlyServer(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	metrics := prometheus.NewRegistry()
	restricted := *d
	restricted.DSN = d.RestrictedDSN(t)
	b := newFixture(t, &restricted, cache.Options{WorkerCount: 1, Metrics: metrics})
	epoch := b.attach("a")
	b.mustWrite("a", epoch, putRowChange("a", podKey("p"), "0"))
	// Fill the pool with idle connections.
	for range 8 {
		b.waitFor("digests are read", func() bool {
			_, _, err := b.writer.Digest(t.Context(), "a", podGroup, cache.VerifyNever)
			return err == nil
		})
	}
	connections := func() []string {
		return d.QueryStrings(t, d.Pick("SELECT id FROM information_schema.processlist WHERE user = ? AND db = ?",
			"SELECT pid FROM pg_stat_activity WHERE usename = ? AND datname = ?"), d.Name, d.Name)
	}
	before := connections()
	d.SetReadOnly(t, true)
	makeWritable := func() { d.SetReadOnly(t, false) }
	defer makeWritable()
	done := b.submit("a", epoch, putRowChange("a", podKey("p"), "1"))
	b.waitFor("the write is retried", func() bool {
		return metricValue(t, metrics, "fairlead_bridge_cache_retries_total", "failure") >= 2
	})
	b.waitFor("the old connections are closed", func() bool {
		return !slices.ContainsFunc(connections(), func(id string) bool { return slices.Contains(before, id) })
	})
	makeWritable()
	if r := b.await(done); r.Err != nil {
		t.Error(r.Err)
	}
}

// testFaultInjection injects every fault into every statement of one transaction, including the COMMIT, whose outcome
// is then unknown to the writer. The tables must end in the same state as without faults, and the caller must see no
// error.
func testFaultInjection(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	f := d.NewFaultProxy(t)
	b := newFixture(t, f.DB, cache.Options{WorkerCount: 1})
	epoch := b.attach("a")
	app := func(name string) *linkv1.Key { return newKey("applications", "", name) }
	// write resets the tables to the initial state, and then applies a change with a fault.
	write := func(position int, fault storetest.Fault) (cache.Result, string) {
		f.InjectFault(0, storetest.Fault{})
		for _, table := range d.QueryStrings(t,
			`SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name LIKE 'cats\_v1\_%' AND table_name NOT LIKE '%\_template'`) {
			d.Exec(t, "DELETE FROM "+table)
		}
		b.mustWrite("a", epoch, putRowChange("a", podKey("changes"), "1"), putRowChange("a", podKey("goes"), "1"),
			putRowChange("a", podKey("stays"), "1"),
			putRowChange("a", app("old"), ""), putLinkChange(app("old"), podKey("goes")))
		f.InjectFault(position, fault)
		r := b.write("a", epoch, putRowChange("a", podKey("changes"), "2"), putRowChange("a", podKey("comes"), "2"),
			deleteRowChange(podKey("goes")), putRowChange("a", app("new"), ""), deleteRowChange(app("old")),
			putLinkChange(app("new"), podKey("comes")), deleteLinkChange(app("old"), podKey("goes")))
		return r, strings.Join(d.QueryStrings(t, `SELECT CONCAT_WS(' ', id, agent, body_hash) FROM cats_v1_pod UNION ALL SELECT CONCAT_WS(' ', id, agent, body_hash) FROM cats_v1_applications
 UNION ALL SELECT CONCAT_WS(' ', uuid, id, rel_id) FROM cats_v1_applications_rel ORDER BY 1`), "\n")
	}
	write(0, storetest.Fault{}) // creates the tables
	_, want := write(0, storetest.Fault{})
	statements := f.Statements()
	if n := len(statements); n < 9 || !strings.HasPrefix(statements[n-1], "COMMIT") || strings.Count(want, "\n") != 4 {
		t.Fatalf("%d statements:\n%s\nleft\n%s", n, strings.Join(statements, "\n"), want)
	}
	for position := range statements {
		for _, fault := range storetest.TransientFaults() {
			r, got := write(position+1, fault)
			if r.Err != nil || len(r.Rejections) > 0 || got != want {
				t.Errorf("%s of %.60q: %v, rejected %v, left\n%s\nwant\n%s", fault.Name, statements[position], r.Err,
					r.Rejections, got, want)
			}
			if n := len(f.Statements()); n <= position {
				t.Errorf("%s of %.60q: there were only %d statements", fault.Name, statements[position], n)
			}
		}
	}
	t.Logf("%d statements, each with %d faults", len(statements), len(storetest.TransientFaults()))
}

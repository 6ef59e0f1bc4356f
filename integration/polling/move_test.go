package polling

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

func (f *fixture) testModeMismatch(t *testing.T) {
	ctx := must.Context(t, 3*time.Minute)
	f.setCacheMode(t, "sql")
	must.NoError(t, f.env.Restart(ctx, "bridge", 0, false))
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if problems := f.status(ctx, t).GetProblems(); !strings.Contains(fmt.Sprint(problems), `set cache.mode to "polling"`) {
			return fmt.Errorf("the problems are %q", problems)
		}
		return nil
	}))
	f.setCacheMode(t, "polling")
	must.NoError(t, f.env.Restart(ctx, "bridge", 0, false))
	f.scaleAndAwaitViews(ctx, t, 4)
}

// testMoveToSQL follows "Move to SQL mode" in docs/reference/databases.md. The agents keep running.
func (f *fixture) testMoveToSQL(t *testing.T) {
	ctx := must.Context(t, 8*time.Minute)
	db, err := testenv.OpenDatabase(f.env.MySQL.DSN)
	must.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })

	must.NoError(t, f.env.MoveToSQLCache(ctx, func(config map[string]any) {
		config["sql"].(map[string]any)["agent"] = map[string]any{"poll": shortPolls()}
		// Agents do not cache ConfigMaps by default, so the polled ConfigMaps must not survive the move.
		config["kubernetes"].(map[string]any)["cache"] = map[string]any{
			"cacheKinds": []any{"deployment", "replicaSet", "pod", "service", "configMap"}}
		limitStockAccount(config)
	}))
	retired := *f.Application
	retired.App = "retired"
	_, err = retired.Deploy(ctx, retired.Manifests(1, "one")...)
	must.NoError(t, err)
	_, _, err = retired.AwaitViews(ctx, scenario.Running(1))
	must.NoError(t, err)
	f.scaleAndAwaitViews(ctx, t, 2)
	if status := f.status(ctx, t); status.GetCacheMode() != "polling" || status.GetRowsWritten() > 0 {
		t.Fatalf("the bridge has the mode %q and wrote %d rows", status.GetCacheMode(), status.GetRowsWritten())
	}

	// No poll can see this deletion, because the bridge is stopped.
	must.NoError(t, f.env.Stop(ctx, "bridge", 0, false))
	must.NoError(t, f.Kube.AppsV1().Deployments(namespace).Delete(ctx, retired.App+"-web", metav1.DeleteOptions{}))
	must.NoError(t, f.Kube.CoreV1().Services(namespace).Delete(ctx, retired.App+"-front", metav1.DeleteOptions{}))
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(ctx context.Context) error {
		pods, err := f.Kube.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: "app=" + retired.App})
		if must.NoError(t, err); len(pods.Items) > 0 {
			return fmt.Errorf("the cluster still has the pod %s", pods.Items[0].Name)
		}
		return nil
	}))
	views, err := retired.Views(ctx)
	must.NoError(t, err)
	must.NoError(t, scenario.Running(1)(views))
	before := f.findLeftovers(ctx, t, db, retired.App)
	for _, kind := range []string{deletedResource, uncachedKind, polledRow} {
		if len(before[kind]) == 0 {
			t.Fatalf("the cache has no %s before the switch", kind)
		}
	}

	f.setCacheMode(t, "sql")
	must.NoError(t, f.env.Start(ctx, "bridge", 0))
	// The periodic comparison runs after 150 seconds at the earliest. The move must not depend on it.
	switched := must.Context(t, 2*time.Minute)
	if _, _, err := retired.AwaitViews(switched, scenario.Deleted); err != nil {
		t.Fatalf("%v; the cache has the leftovers %q", err, f.findLeftovers(ctx, t, db, retired.App))
	}
	f.awaitEndOfPolls(switched, t)
	must.NoError(t, testenv.Wait(switched, func(context.Context) error {
		if leftovers := f.findLeftovers(ctx, t, db, retired.App); len(leftovers) > 0 {
			return fmt.Errorf("the cache has leftovers: %q", leftovers)
		}
		return nil
	}))
	f.scaleAndAwaitViews(ctx, t, 1)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		// Check only the bridge's own problems, because an earlier subtest leaves a stopped rollout.
		status := f.status(ctx, t)
		if problems := status.GetBridges()[0].GetProblems(); status.GetRowsWritten() == 0 || len(problems) > 0 {
			return fmt.Errorf("the bridge wrote %d rows and has the problems %q", status.GetRowsWritten(), problems)
		}
		return nil
	}))
}

// setCacheMode changes the mode in which the bridge starts next.
func (f *fixture) setCacheMode(t *testing.T, mode string) {
	t.Helper()
	file := filepath.Join(f.env.Dir(), "bridge-0", "fairlead-bridge.yml")
	config, err := os.ReadFile(file)
	must.NoError(t, err)
	config = regexp.MustCompile(`mode: (polling|sql)`).ReplaceAll(config, []byte("mode: "+mode))
	must.NoError(t, os.WriteFile(file, config, 0o600))
}

// awaitEndOfPolls waits until Clouddriver has polled the built-in account three times, and the agent account
// not at all.
func (f *fixture) awaitEndOfPolls(ctx context.Context, t *testing.T) {
	t.Helper()
	countPolls := func(account string) int {
		return f.countInLog(t, " "+account+"/KubernetesCoreCachingAgent[1/1]: agent is starting")
	}
	stock := f.env.Clusters[0].StockAccount
	agentPolls, stockPolls := countPolls(f.Account), countPolls(stock)
	if agentPolls == 0 {
		t.Fatal("Clouddriver has logged no poll of the agent account")
	}
	must.NoError(t, testenv.Wait(ctx, func(context.Context) error {
		if n := countPolls(f.Account); n != agentPolls {
			agentPolls, stockPolls = n, countPolls(stock)
		}
		if n := countPolls(stock) - stockPolls; n < 3 {
			return fmt.Errorf("the built-in account was polled %d times since the last poll of the agent account", n)
		}
		return nil
	}))
}

// The kinds of entries that a move to SQL mode must not leave in the cache.
const (
	deletedResource = "entry of a deleted resource"
	uncachedKind    = "entry of a kind that agents do not cache"
	polledRow       = "row that a poll wrote"
	duplicateEntry  = "duplicate row or link"
)

// findLeftovers returns the IDs of the agent account's unwanted entries in all cache tables, by kind of entry.
func (f *fixture) findLeftovers(ctx context.Context, t *testing.T, db *sql.DB, deletedApp string) map[string][]string {
	t.Helper()
	leftovers := map[string][]string{}
	for _, table := range queryText(ctx, t, db, `SELECT table_name FROM information_schema.tables
 WHERE table_schema = DATABASE() AND table_name LIKE 'cats_v1_%'`) {
		query, agent := "SELECT id, '', body FROM `"+table[0]+"` WHERE agent LIKE ?", f.Account+"/%"
		if strings.HasSuffix(table[0], "_rel") || strings.HasSuffix(table[0], "_rel_template") {
			query, agent = "SELECT id, rel_id, '' FROM `"+table[0]+"` WHERE rel_agent LIKE ?", "%:"+agent
		}
		seen := map[string]bool{}
		for _, row := range queryText(ctx, t, db, query, agent) {
			text, body := strings.TrimSpace(row[0]+" "+row[1]), row[2]
			for kind, found := range map[string]bool{
				deletedResource: strings.Contains(text, deletedApp),
				uncachedKind:    strings.Contains(text, ":configMap:"),
				// Only Clouddriver writes an expiry time, or lists pods in the body of another resource.
				polledRow:      strings.Contains(body, `"cacheExpiry"`) || strings.Contains(body, `"pod":["`),
				duplicateEntry: seen[text],
			} {
				if found {
					leftovers[kind] = append(leftovers[kind], text)
				}
			}
			seen[text] = true
		}
	}
	return leftovers
}

// queryText returns the rows of a query that has up to three columns.
func queryText(ctx context.Context, t *testing.T, db *sql.DB, query string, arguments ...any) (result [][]string) {
	t.Helper()
	rows, err := db.QueryContext(ctx, query, arguments...)
	must.NoError(t, err)
	defer func() { _ = rows.Close() }()
	columns, err := rows.Columns()
	must.NoError(t, err)
	for rows.Next() {
		var row [3]string
		must.NoError(t, rows.Scan([]any{&row[0], &row[1], &row[2]}[:len(columns)]...))
		result = append(result, slices.Clone(row[:len(columns)]))
	}
	must.NoError(t, rows.Err())
	return result
}

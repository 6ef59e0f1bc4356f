package accounts

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// testFilterChange changes the filters of a connected account. Excluded kinds must leave the tables, included kinds
// must appear, and other accounts must be unaffected.
func (s *fixture) testFilterChange(t *testing.T, file any, account map[string]any) {
	ctx := must.Context(t, 3*time.Minute)
	name := account["name"].(string)
	db, err := sql.Open("mysql", s.MySQL.DSN)
	must.NoError(t, err)
	defer func() { _ = db.Close() }()
	before := s.relistCounts(ctx)
	if n := countAccountRows(ctx, t, db, "service", name); n == 0 {
		t.Fatal("no service is cached to begin with")
	}
	narrow := map[string]any{"kinds": []any{"deployment", "replicaSet", "pod"}}
	for key, value := range account {
		narrow[key] = value
	}
	start := time.Now()
	s.writeAccounts(file, narrow)
	must.NoError(t, s.awaitLiveKinds(ctx, name, func(kinds []string) bool {
		return slices.Equal(kinds, []string{"deployment", "pod", "replicaSet"})
	}))
	t.Logf("the narrower list of kinds is live %s after the file was written",
		time.Since(start).Round(time.Millisecond))
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if n := countAccountRows(ctx, t, db, "service", name); n > 0 {
			return fmt.Errorf("%d services are cached still", n)
		}
		return nil
	}))
	if countAccountRows(ctx, t, db, "deployment", name) == 0 || countAccountRows(ctx, t, db, "service", "demo") == 0 {
		t.Error("rows have left that nothing was said about")
	}
	start = time.Now()
	s.writeAccounts(file, account)
	must.NoError(t, s.awaitLiveKinds(ctx, name, func(kinds []string) bool {
		return slices.Contains(kinds, "service") && slices.Contains(kinds, "ingress")
	}))
	t.Logf("all kinds are live again %s after the file was written", time.Since(start).Round(time.Millisecond))
	s.deployAndWait(ctx, name, 2, "filtered")
	if n := countAccountRows(ctx, t, db, "service", name); n == 0 {
		t.Error("services have not come back")
	}
	s.expectNoRelists(ctx, t, "demo", before)
}

// testClusterChange points the secret of a connected account at another cluster. The cache must then hold that
// cluster's resources.
func (s *fixture) testClusterChange(t *testing.T, name string) {
	ctx := must.Context(t, 3*time.Minute)
	db, err := sql.Open("mysql", s.MySQL.DSN)
	must.NoError(t, err)
	defer func() { _ = db.Close() }()
	// Each cluster has a Deployment that the other cluster does not have.
	ownNamespace, otherNamespace := "accounts-"+name, "accounts-demo"
	if n := countAccountRows(ctx, t, db, "deployment", name, ownNamespace); n != 1 {
		t.Fatalf("%d deployments of %s are cached to begin with", n, ownNamespace)
	}
	s.deployAndWait(ctx, "demo", 1, "there")
	before := s.relistCounts(ctx)
	start := time.Now()
	s.storeKubeconfig(0, "moved-there")
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if old, now := countAccountRows(ctx, t, db, "deployment", name, ownNamespace),
			countAccountRows(ctx, t, db, "deployment", name, otherNamespace); old != 0 || now == 0 {
			return fmt.Errorf("%d deployments of the former cluster are cached, %d of the present one", old, now)
		}
		return nil
	}))
	t.Logf("the other cluster is cached %s after its credentials were written to Vault",
		time.Since(start).Round(time.Millisecond))
	// Operations also go to the new cluster.
	first, err := s.Kube(0)
	must.NoError(t, err)
	app, err := s.application(ctx, "demo")
	must.NoError(t, err)
	app.Account, app.App = name, "moved"
	_, err = app.Deploy(ctx, app.Manifests(1, "moved")...)
	must.NoError(t, err)
	_, err = first.AppsV1().Deployments(otherNamespace).Get(ctx, "moved-web", metav1.GetOptions{})
	must.NoError(t, err)
	_, err = app.Delete(ctx)
	must.NoError(t, err)
	s.storeKubeconfig(1, "moved-back")
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if n, stale := countAccountRows(ctx, t, db, "deployment", name, ownNamespace),
			countAccountRows(ctx, t, db, "deployment", name, otherNamespace); n != 1 || stale != 0 {
			return fmt.Errorf("%d deployments of its own cluster are cached again, %d of the other", n, stale)
		}
		return nil
	}))
	s.expectNoRelists(ctx, t, "demo", before)
}

// awaitLiveKinds waits until all of an account's watches are live and their kinds match.
func (s *fixture) awaitLiveKinds(ctx context.Context, account string, matches func(kinds []string) bool) error {
	return testenv.Wait(ctx, func(ctx context.Context) error {
		states := s.watches(ctx)[account]
		var live []string
		for _, w := range states["live"] {
			// Namespaces and CRDs are watched regardless of the filters.
			if !strings.HasSuffix(w.Kind, " (names)") {
				live = append(live, w.Kind)
			}
		}
		slices.Sort(live)
		if len(states["listing"])+len(states["waiting"]) > 0 || !matches(live) {
			return fmt.Errorf("watches of %s are %v", account, states)
		}
		return nil
	})
}

// expectNoRelists fails the test if any of an account's watches has relisted.
func (s *fixture) expectNoRelists(ctx context.Context, t *testing.T, account string, before map[string]int) {
	t.Helper()
	for watch, n := range s.relistCounts(ctx) {
		if strings.HasPrefix(watch, account+" ") && n != before[watch] {
			t.Errorf("another account's watch %s was listed %d times, before %d", watch, n, before[watch])
		}
	}
}

// countAccountRows counts an account's rows of a kind, in all namespaces or in one namespace.
func countAccountRows(ctx context.Context, t *testing.T, db *sql.DB, kind, account string,
	namespace ...string) (n int) {
	t.Helper()
	prefix := strings.Join(append([]string{"kubernetes.v2", "infrastructure", kind, account}, namespace...), ":") + ":"
	must.NoError(t, db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_"+kind+" WHERE LEFT(id, ?) = ?", len(prefix),
		prefix).Scan(&n))
	return n
}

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

// filtered changes an account's filters while it is linked: what they leave out leaves the tables, what they let in
// comes, and no other account is touched.
func (s *site) filtered(t *testing.T, file any, account map[string]any) {
	ctx := must.Context(t, 3*time.Minute)
	name := account["name"].(string)
	db, err := sql.Open("mysql", s.MySQL.DSN)
	must.NoError(t, err)
	defer func() { _ = db.Close() }()
	before := s.relists(ctx)
	if n := rowsOf(ctx, t, db, "service", name); n == 0 {
		t.Fatal("no service is cached to begin with")
	}
	narrow := map[string]any{"kinds": []any{"deployment", "replicaSet", "pod"}}
	for key, value := range account {
		narrow[key] = value
	}
	began := time.Now()
	s.write(file, narrow)
	must.NoError(t, s.watched(ctx, name, func(kinds []string) bool {
		return slices.Equal(kinds, []string{"deployment", "pod", "replicaSet"})
	}))
	t.Logf("the narrower list of kinds is live %s after the file was written",
		time.Since(began).Round(time.Millisecond))
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if n := rowsOf(ctx, t, db, "service", name); n > 0 {
			return fmt.Errorf("%d services are cached still", n)
		}
		return nil
	}))
	if rowsOf(ctx, t, db, "deployment", name) == 0 || rowsOf(ctx, t, db, "service", "demo") == 0 {
		t.Error("rows have left that nothing was said about")
	}
	began = time.Now()
	s.write(file, account)
	must.NoError(t, s.watched(ctx, name, func(kinds []string) bool {
		return slices.Contains(kinds, "service") && slices.Contains(kinds, "ingress")
	}))
	t.Logf("all kinds are live again %s after the file was written", time.Since(began).Round(time.Millisecond))
	s.deploys(ctx, name, 2, "filtered")
	if n := rowsOf(ctx, t, db, "service", name); n == 0 {
		t.Error("services have not come back")
	}
	s.untouched(ctx, t, "demo", before)
}

// moved has an account's secret hold credentials of another cluster while it is linked: what is cached is that
// cluster's from then on.
func (s *site) moved(t *testing.T, name string) {
	ctx := must.Context(t, 3*time.Minute)
	db, err := sql.Open("mysql", s.MySQL.DSN)
	must.NoError(t, err)
	defer func() { _ = db.Close() }()
	// Both clusters have the namespace, and one of them a deployment that the other has not.
	here, there := "accounts-"+name, "accounts-demo"
	if n := rowsOf(ctx, t, db, "deployment", name, here); n != 1 {
		t.Fatalf("%d deployments of %s are cached to begin with", n, here)
	}
	s.deploys(ctx, "demo", 1, "there")
	before := s.relists(ctx)
	began := time.Now()
	s.putKubeconfigOf(0, "moved-there")
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if old, now := rowsOf(ctx, t, db, "deployment", name, here),
			rowsOf(ctx, t, db, "deployment", name, there); old != 0 || now == 0 {
			return fmt.Errorf("%d deployments of the former cluster are cached, %d of the present one", old, now)
		}
		return nil
	}))
	t.Logf("the other cluster is cached %s after its credentials were written to Vault",
		time.Since(began).Round(time.Millisecond))
	// Operations go there, too.
	first, err := s.Kube(0)
	must.NoError(t, err)
	told, err := s.story(ctx, "demo")
	must.NoError(t, err)
	told.Account, told.App = name, "moved"
	_, err = told.Deploy(ctx, told.Manifests(1, "moved")...)
	must.NoError(t, err)
	_, err = first.AppsV1().Deployments(there).Get(ctx, "moved-web", metav1.GetOptions{})
	must.NoError(t, err)
	_, err = told.Delete(ctx)
	must.NoError(t, err)
	s.putKubeconfigOf(1, "moved-back")
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if n, was := rowsOf(ctx, t, db, "deployment", name, here),
			rowsOf(ctx, t, db, "deployment", name, there); n != 1 || was != 0 {
			return fmt.Errorf("%d deployments of its own cluster are cached again, %d of the other", n, was)
		}
		return nil
	}))
	s.untouched(ctx, t, "demo", before)
}

// watched waits until an account's kinds are all live and as wanted.
func (s *site) watched(ctx context.Context, account string, fits func(kinds []string) bool) error {
	return testenv.Wait(ctx, func(ctx context.Context) error {
		states := s.watches(ctx)[account]
		var live []string
		for _, w := range states["live"] {
			// namespaces and definitions are watched whatever the filters say
			if !strings.HasSuffix(w.Kind, " (names)") {
				live = append(live, w.Kind)
			}
		}
		slices.Sort(live)
		if len(states["listing"])+len(states["waiting"]) > 0 || !fits(live) {
			return fmt.Errorf("watches of %s are %v", account, states)
		}
		return nil
	})
}

// untouched fails the test if any of an account's watches was listed anew.
func (s *site) untouched(ctx context.Context, t *testing.T, account string, before map[string]int) {
	t.Helper()
	for watch, n := range s.relists(ctx) {
		if strings.HasPrefix(watch, account+" ") && n != before[watch] {
			t.Errorf("another account's watch %s was listed %d times, before %d", watch, n, before[watch])
		}
	}
}

// rowsOf counts an account's rows of a kind, in all namespaces or in one.
func rowsOf(ctx context.Context, t *testing.T, db *sql.DB, kind, account string, namespace ...string) (n int) {
	t.Helper()
	of := strings.Join(append([]string{"kubernetes.v2", "infrastructure", kind, account}, namespace...), ":") + ":"
	must.NoError(t, db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_"+kind+" WHERE LEFT(id, ?) = ?", len(of),
		of).Scan(&n))
	return n
}

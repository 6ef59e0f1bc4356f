package parity

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/accountview"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/testenv"
)

// These values are in seconds. They are so long that the built-in provider polls only when the suite triggers it. They
// differ, so that a lock's duration reveals the state of the poll.
const (
	pollInterval      = 1200
	pollErrorInterval = 1500
	pollTimeout       = 1800
)

// clusterState holds the version of each object that any account may cache, by type and key.
type clusterState map[cats.Key]objectVersion

// awaitSettled waits until the cluster is stable and the rows of all accounts match it. Each account of the built-in
// provider must have completed a full poll during which no object changed. If strict is false, those accounts may have
// extra rows; see testStockBugs.
func (s *suite) awaitSettled(t *testing.T, strict bool) {
	t.Helper()
	began, cycles := time.Now(), 0
	ctx := must.Context(t, 3*time.Minute)
	var lastErr error // the last error that was not caused by the end of ctx
	err := testenv.Wait(ctx, func(ctx context.Context) (err error) {
		defer func() {
			if ctx.Err() == nil && err != nil {
				lastErr = err
			}
		}()
		before, custom, err := s.readClusterState(ctx)
		if err != nil {
			return err
		}
		for _, p := range s.pairs {
			if err := s.checkRows(ctx, p.agent, p.expectedRows(before, custom), true); err != nil {
				return err
			}
		}
		cycles++
		if err := s.runPoll(ctx, s.pairs[0].stock, s.pairs[1].stock); err != nil {
			return err
		}
		for _, p := range s.pairs {
			if err := s.checkRows(ctx, p.stock, p.expectedRows(before, custom), strict); err != nil {
				return err
			}
		}
		for _, p := range s.pairs {
			if err := s.checkSameApplications(ctx, p); err != nil {
				return err
			}
		}
		after, _, err := s.readClusterState(ctx)
		if err != nil {
			return err
		}
		if !maps.Equal(before, after) {
			return errors.New("the cluster does not rest yet")
		}
		return nil
	})
	if err != nil {
		t.Fatalf("not settled after %d polls: %v; before that: %v", cycles, err, lastErr)
	}
	t.Logf("settled after %s and %d polls", time.Since(began).Round(time.Millisecond), cycles)
}

// readClusterState lists the cluster. custom is the set of custom resource types.
func (s *suite) readClusterState(ctx context.Context) (all clusterState, custom map[cats.Type]bool, err error) {
	objects, err := s.cluster.List(ctx)
	if err != nil {
		return nil, nil, err
	}
	all, custom = clusterState{}, map[cats.Type]bool{}
	for _, o := range objects {
		key, err := cats.KeyOf(o)
		if err != nil {
			return nil, nil, err
		}
		metadata := o["metadata"].(map[string]any)
		if key.Type == "customResourceDefinition" {
			spec := o["spec"].(map[string]any)
			custom[cats.Type(fmt.Sprint(spec["names"].(map[string]any)["kind"], ".", spec["group"]))] = true
		}
		annotations, _ := metadata["annotations"].(map[string]any)
		if annotations["caching.spinnaker.io/ignore"] == "true" || isVolatile(key.Type) {
			continue
		}
		all[key] = objectVersion{resource: fmt.Sprint(metadata["resourceVersion"]), reduced: hashReduced(o)}
	}
	return all, custom, nil
}

// isVolatile reports whether a kind changes constantly. No account caches such kinds.
func isVolatile(t cats.Type) bool {
	return slices.Contains([]cats.Type{"event", "Lease.coordination.k8s.io", "Node"}, t)
}

// expectedRows returns the version of each row that the pair's accounts must have. The keys are row IDs with
// the account name masked.
func (p accountPair) expectedRows(all clusterState, custom map[cats.Type]bool) map[string]objectVersion {
	want := map[string]objectVersion{}
	for key, version := range all {
		cached := slices.Contains(cats.DefaultTypes(), key.Type)
		if p.allKinds {
			cached = (slices.Contains(cats.NativeTypes(), key.Type) || custom[key.Type]) &&
				!slices.Contains(p.omitted, string(key.Type))
		}
		// Neither provider writes an ID that is too long for its column.
		if id, err := p.dialect.ID(key, accountview.Placeholder); cached && err == nil {
			want[id] = version
		}
	}
	return want
}

// cachedVersions returns the version of each of an account's rows. The keys are row IDs with the account name
// masked.
func (s *suite) cachedVersions(ctx context.Context, account string) (map[string]string, error) {
	got := map[string]string{}
	tables, err := s.cacheTables(ctx, false)
	if err != nil {
		return nil, err
	}
	for _, table := range tables {
		if strings.HasSuffix(table, "_applications") || strings.HasSuffix(table, "_clusters") {
			continue
		}
		query := "SELECT id, body FROM `" + table + "` WHERE agent LIKE ?"
		if err := s.scanVersions(ctx, query, account, got); err != nil {
			return nil, err
		}
	}
	return got, nil
}

// checkRows returns an error unless the account has the wanted rows. If strict is true, it must have no others.
func (s *suite) checkRows(ctx context.Context, account string, want map[string]objectVersion, strict bool) error {
	got, err := s.cachedVersions(ctx, account)
	if err != nil {
		return err
	}
	for id, version := range want {
		if version := s.rowVersion(account, version); got[id] != version {
			return fmt.Errorf("account %s: %s is at version %q in the rows and %s in the cluster", account, id,
				got[id], version)
		}
	}
	for id := range got {
		if _, found := want[id]; strict && !found {
			return fmt.Errorf("account %s: the rows have %s and the cluster does not", account, id)
		}
	}
	return nil
}

// scanVersions runs a query for an account's row IDs and bodies, and adds their versions to got.
func (s *suite) scanVersions(ctx context.Context, query, account string, got map[string]string) error {
	rows, err := s.db.QueryContext(ctx, query, account+"/%")
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }() // rows.Err reports any error
	for rows.Next() {
		var id string
		var body []byte
		if err := rows.Scan(&id, &body); err != nil {
			return err
		}
		if got[accountview.MaskText(id, account)], err = readVersion(body); err != nil {
			return err
		}
	}
	return rows.Err()
}

// checkSameApplications returns an error unless both accounts of a pair have the same application rows.
//
// When an application disappears from one polled account, Clouddriver deletes its rows for all accounts, because
// SqlCache.evictAll deletes by ID. Polled accounts that still have the application restore it with their next poll, and
// agent accounts with the bridge's next check.
func (s *suite) checkSameApplications(ctx context.Context, p accountPair) error {
	var differs sql.NullString
	err := s.db.QueryRowContext(ctx, s.MySQL.Pick(
		`SELECT GROUP_CONCAT(rows_ SEPARATOR '; ') FROM (SELECT GROUP_CONCAT(id, ' of ', agent) AS rows_`,
		`SELECT string_agg(rows_, '; ') FROM (SELECT string_agg(id || ' of ' || agent, ',') AS rows_`)+` FROM cats_v1_applications
		WHERE agent LIKE ? OR agent LIKE ? GROUP BY id HAVING COUNT(*) <> 2) AS lonely`, p.stock+"/%", p.agent+"/%").Scan(&differs)
	if err != nil {
		return err
	}
	if differs.Valid {
		return fmt.Errorf("%s and %s do not have the same applications: %s", p.stock, p.agent, differs.String)
	}
	return nil
}

// cacheTables returns the names of the link tables if links is true, and of the row tables otherwise.
func (s *suite) cacheTables(ctx context.Context, links bool) ([]string, error) {
	rows, err := s.db.QueryContext(ctx, `SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name LIKE 'cats\_v1\_%'
		AND table_name NOT LIKE '%\_template' AND (table_name LIKE '%\_rel') = ?`, links)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var names []string
	for rows.Next() {
		var name string
		if err := rows.Scan(&name); err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, rows.Err()
}

// runPoll triggers a poll of the accounts by the built-in provider, and waits for polls that started after the call to
// finish.
//
// SqlClusteredAgentScheduler runs a caching agent when its row in cats_agent_locks is missing. Before the run, it
// recreates the row with the timeout as its duration. Afterward, it shortens the duration to the interval, or to the
// error interval. A run that was in progress when the row was deleted finds no row to shorten.
func (s *suite) runPoll(ctx context.Context, accounts ...string) error {
	agents := map[string]pollState{}
	for _, account := range accounts {
		names, err := s.pollStates(ctx, account)
		if err != nil {
			return err
		}
		if len(names) == 0 {
			return fmt.Errorf("account %s has no caching agent of Clouddriver's yet", account)
		}
		maps.Copy(agents, names)
		if _, err := s.db.ExecContext(ctx, "DELETE FROM cats_agent_locks WHERE agent_name LIKE ?",
			account+"/%"); err != nil {
			return err
		}
	}
	waitCtx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var failure error
	err := testenv.Wait(waitCtx, func(ctx context.Context) error {
		failure = nil
		for _, account := range accounts {
			states, err := s.pollStates(ctx, account)
			if err != nil {
				return err
			}
			for name := range agents {
				switch {
				case !strings.HasPrefix(name, account+"/") || states[name] == pollSucceeded:
				case states[name] == pollFailed:
					failure = fmt.Errorf("%s: %s", name, pollFailed)
				default:
					return fmt.Errorf("%s: %s", name, states[name])
				}
			}
		}
		return nil
	})
	return errors.Join(err, failure)
}

// pollState is the progress of a caching agent's poll.
type pollState int

const (
	pollPending pollState = iota
	pollRunning
	pollSucceeded
	pollFailed
)

func (p pollState) String() string {
	return [...]string{"its poll has not begun", "its poll is under way", "it has polled",
		"its poll failed, Clouddriver's log says why"}[p]
}

// pollStates returns the state of each of the account's caching agents that has a lock.
func (s *suite) pollStates(ctx context.Context, account string) (map[string]pollState, error) {
	rows, err := s.db.QueryContext(ctx,
		"SELECT agent_name, (lock_expiry - lock_acquired) "+s.MySQL.Pick("DIV", "/")+
			" 1000 FROM cats_agent_locks WHERE agent_name LIKE ?",
		account+"/%")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	names := map[string]pollState{}
	for rows.Next() {
		var name string
		var seconds int
		if err := rows.Scan(&name, &seconds); err != nil {
			return nil, err
		}
		switch {
		case seconds < (pollInterval+pollErrorInterval)/2:
			names[name] = pollSucceeded
		case seconds < (pollErrorInterval+pollTimeout)/2:
			names[name] = pollFailed
		default:
			names[name] = pollRunning
		}
	}
	return names, rows.Err()
}

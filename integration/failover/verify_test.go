package failover

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// report is what one fault came to.
type report struct {
	outcomes        map[outcome]int
	slowest         time.Duration
	convergenceTime time.Duration
}

// verify ends the load and compares cluster, tables, views and what callers were told. An outcome that is not allowed
// fails.
func (i *install) verify(t *testing.T, l *load, allowed ...outcome) report {
	t.Helper()
	operations := l.finish()
	ctx := must.Context(t, waitTimeout)
	r := report{outcomes: map[outcome]int{}}
	for _, o := range operations {
		r.outcomes[o.outcome]++
		r.slowest = max(r.slowest, o.duration)
		if !slices.Contains(allowed, o.outcome) {
			t.Errorf("operation %s on %s at bridge %d after %s: %s: %s", o.id, o.account, o.bridge,
				o.duration.Round(time.Millisecond), o.outcome, o.message)
		}
	}
	if r.outcomes[outcomeSucceeded] == 0 {
		t.Errorf("no operation was done: %v", r.outcomes)
	}
	i.expectTrueOutcomes(ctx, t, operations)
	start := time.Now()
	must.NoError(t, testenv.Wait(ctx, i.checkTables))
	r.convergenceTime = time.Since(start)
	if i.Clouddriver != nil {
		must.NoError(t, testenv.Wait(ctx, i.checkViews))
	}
	i.expectNoSpuriousWrites(ctx, t)
	t.Logf("%d operations (%v), slowest %s; %d changes; tables agree %s after the end", len(operations), r.outcomes,
		r.slowest.Round(time.Millisecond), l.changes, r.convergenceTime.Round(time.Millisecond))
	return r
}

// truthful holds what callers were told against what the cluster has.
func (i *install) expectTrueOutcomes(ctx context.Context, t *testing.T, operations []operation) {
	t.Helper()
	list, err := i.kube.CoreV1().Services(namespace).List(ctx, metav1.ListOptions{LabelSelector: "op"})
	must.NoError(t, err)
	created := map[string]int{}
	for _, s := range list.Items {
		created[s.Labels["op"]]++
	}
	for _, o := range operations {
		n := created[o.id]
		if n > 1 || o.outcome == outcomeSucceeded && n != 1 || o.outcome == outcomeNotStarted && n != 0 {
			t.Errorf("operation %s on %s at bridge %d was told %q (%s) and made %d services", o.id, o.account, o.bridge,
				o.outcome, o.message, n)
		}
	}
}

// answered holds the ids of the operations that bridges accepted while a load went on, by their history, against those
// of which callers were told how they ended.
func (i *install) expectAllResponded(ctx context.Context, t *testing.T, l *load) {
	t.Helper()
	reported := map[string]string{}
	for _, o := range l.operations {
		if o.outcome == outcomeSucceeded {
			reported[o.id] = "succeeded"
		}
	}
	var accepted map[string]string
	// A bridge writes its history a little later.
	err := testenv.Wait(ctx, func(ctx context.Context) (err error) {
		accepted, err = i.acceptedOperations(ctx, l.firstID)
		if err == nil && !maps.Equal(accepted, reported) {
			err = fmt.Errorf("accepted is not answered: %v", diffOutcomes(accepted, reported))
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
	if ids := slices.Sorted(maps.Keys(accepted)); len(ids) > 0 {
		t.Logf("%d operations were accepted and answered, %s to %s", len(ids), ids[0], ids[len(ids)-1])
	}
}

// unequal are the operations of which history and callers say different things.
func diffOutcomes(accepted, reported map[string]string) (list []string) {
	for _, id := range slices.Sorted(maps.Keys(accepted)) {
		if reported[id] != accepted[id] {
			list = append(list, fmt.Sprintf("%s is %q and its caller was told %q", id, accepted[id], reported[id]))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(reported)) {
		if _, ok := accepted[id]; !ok {
			list = append(list, id+" was told to be done and is not in the history")
		}
	}
	return list
}

// accepted are the operations that bridges took from callers, from one on, with how they ended. What never began was
// not accepted.
func (i *install) acceptedOperations(ctx context.Context, first string) (map[string]string, error) {
	rows, err := i.db.QueryContext(ctx,
		"SELECT execution, outcome FROM fairlead_operation WHERE execution LIKE 'op%' AND execution >= ? AND outcome NOT IN ('not_started', 'absent')", first)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	all := map[string]string{}
	for rows.Next() {
		var id, outcome string
		if err := rows.Scan(&id, &outcome); err != nil {
			return nil, err
		}
		all[id] = outcome
	}
	return all, rows.Err()
}

// truth is what the cluster has: each service with its version.
func (i *install) liveVersions(ctx context.Context) (map[string]string, error) {
	list, err := i.kube.CoreV1().Services(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	for _, s := range list.Items {
		all[s.Name] = s.ResourceVersion
	}
	return all, nil
}

// agrees tells whether the tables have what the cluster has, for each account.
func (i *install) checkTables(ctx context.Context) error {
	live, err := i.liveVersions(ctx)
	if err != nil {
		return err
	}
	for _, account := range accounts {
		stored, err := i.cachedVersions(ctx, account)
		if err != nil {
			return err
		}
		if !maps.Equal(live, stored) {
			return fmt.Errorf("account %s: %s", account, diffVersions(live, stored))
		}
	}
	return nil
}

// stored is what the tables have of an account: each service with its version.
func (i *install) cachedVersions(ctx context.Context, account string) (map[string]string, error) {
	rows, err := i.db.QueryContext(ctx, "SELECT id, body FROM cats_v1_service WHERE agent LIKE ?", account+"/%")
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	stored := map[string]string{}
	for rows.Next() {
		var id, body string
		var row struct {
			Attributes struct {
				Manifest struct {
					Metadata struct{ ResourceVersion string }
				}
			}
		}
		if err := rows.Scan(&id, &body); err != nil {
			return nil, err
		}
		if err := json.Unmarshal([]byte(body), &row); err != nil {
			return nil, err
		}
		stored[id[strings.LastIndex(id, ":")+1:]] = row.Attributes.Manifest.Metadata.ResourceVersion
	}
	return stored, rows.Err()
}

func diffVersions(live, stored map[string]string) string {
	missing, outdated, extra := 0, 0, 0
	for name, version := range live {
		switch got, ok := stored[name]; {
		case !ok:
			missing++
		case got != version:
			outdated++
		}
	}
	for name := range stored {
		if _, ok := live[name]; !ok {
			extra++
		}
	}
	return fmt.Sprintf("of %d services %d are missing, %d have another version, %d are there too many", len(live),
		missing, outdated, extra)
}

// shown tells whether Clouddriver's views have every account's services.
func (i *install) checkViews(ctx context.Context) error {
	for app, want := range map[string]int{"watched": numWatched, "steady": numSteady} {
		var balancers []struct{ Name, Account string }
		if err := i.REST().Get(ctx, "/applications/"+app+"/loadBalancers", &balancers); err != nil {
			return err
		}
		count := map[string]int{}
		for _, b := range balancers {
			count[b.Account]++
		}
		for _, account := range accounts {
			if count[account] != want {
				return fmt.Errorf("%d load balancers of %s in account %s, want %d", count[account], app, account, want)
			}
		}
	}
	return nil
}

// guard has the database note each row of a service that is deleted, and remembers when those that never change were
// written.
func (i *install) trackWrites(ctx context.Context, t *testing.T) {
	t.Helper()
	for _, statement := range []string{
		"CREATE TABLE failover_deleted (agent VARCHAR(255), id VARCHAR(352))",
		"CREATE TRIGGER failover_noted AFTER DELETE ON cats_v1_service FOR EACH ROW INSERT INTO failover_deleted VALUES (OLD.agent, OLD.id)",
		"CREATE TABLE failover_steady AS SELECT id, agent, last_updated FROM cats_v1_service WHERE id LIKE '%:steady-%'",
	} {
		_, err := i.db.ExecContext(ctx, statement)
		must.NoError(t, err)
	}
}

// untouched makes sure that no row was deleted, as no service ever was, and that none was written anew that did not
// change.
func (i *install) expectNoSpuriousWrites(ctx context.Context, t *testing.T) {
	t.Helper()
	var deleted, written int
	must.NoError(t, i.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM failover_deleted").Scan(&deleted))
	must.NoError(t, i.db.QueryRowContext(ctx,
		"SELECT COUNT(*) FROM failover_steady b LEFT JOIN cats_v1_service s ON s.id = b.id AND s.agent = b.agent WHERE s.last_updated IS NULL OR s.last_updated <> b.last_updated").Scan(&written))
	if deleted > 0 || written > 0 {
		t.Errorf("%d rows were deleted although no service was, %d of services that never change were written again",
			deleted, written)
	}
}

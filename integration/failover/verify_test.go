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

// report summarizes the results of one fault.
type report struct {
	outcomes        map[outcome]int
	slowest         time.Duration
	convergenceTime time.Duration
}

// verify stops the load and compares the cluster, the tables, the views and the reported outcomes. It fails the test on
// an outcome that is not allowed.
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

// expectTrueOutcomes compares the reported outcomes with the resources in the cluster.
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

// expectAllResponded checks that the operations that the bridges accepted during a load, according to their history,
// are exactly the operations whose callers saw a success.
func (i *install) expectAllResponded(ctx context.Context, t *testing.T, l *load) {
	t.Helper()
	reported := map[string]string{}
	for _, o := range l.operations {
		if o.outcome == outcomeSucceeded {
			reported[o.id] = "succeeded"
		}
	}
	var accepted map[string]string
	// A bridge writes its history asynchronously.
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

// diffOutcomes describes the operations for which the history and the callers disagree.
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

// acceptedOperations returns the outcomes of the operations that bridges accepted, starting at the ID first. An
// operation that never started does not count as accepted.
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

// liveVersions returns the resource version of each Service in the cluster.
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

// checkTables returns an error unless the tables match the cluster for every account.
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

// cachedVersions returns the resource version of each of an account's Services in the tables.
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

// checkViews returns an error unless Clouddriver's views have every account's Services.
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

// trackWrites makes the database record each deleted Service row, and saves the update times of the steady Services.
func (i *install) trackWrites(ctx context.Context, t *testing.T) {
	t.Helper()
	for _, statement := range []string{
		"CREATE TABLE failover_deleted (agent VARCHAR(255), id VARCHAR(352))",
		i.MySQL.Pick(
			"CREATE TRIGGER failover_noted AFTER DELETE ON cats_v1_service FOR EACH ROW INSERT INTO failover_deleted VALUES (OLD.agent, OLD.id)",
			`CREATE FUNCTION failover_note() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
 AS 'BEGIN INSERT INTO failover_deleted VALUES (OLD.agent, OLD.id); RETURN NULL; END';
 CREATE TRIGGER failover_noted AFTER DELETE ON cats_v1_service FOR EACH ROW EXECUTE FUNCTION failover_note()`),
		"CREATE TABLE failover_steady AS SELECT id, agent, last_updated FROM cats_v1_service WHERE id LIKE '%:steady-%'",
	} {
		_, err := i.db.ExecContext(ctx, statement)
		must.NoError(t, err)
	}
}

// expectNoSpuriousWrites checks that no row was deleted, because no Service was, and that no unchanged row was
// rewritten.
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

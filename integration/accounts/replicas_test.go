package accounts

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

// replicatedVersion is the Clouddriver version that runs as three replicas on one database. Its cleanup deletes the
// rows of unknown agents regardless of their age.
const replicatedVersion = "1.38"

func TestClouddriverReplicas_ListSameAccounts(t *testing.T) {
	t.Parallel() // most of the time is spent waiting
	// The proxy simulates the bridges' Kubernetes Service.
	service := faultnet.Start(t)
	s := newFixture(t, testenv.Options{Clouddriver: replicatedVersion, Cluster: testenv.EmbeddedCluster,
		Clouddrivers: 3, Bridges: 3, Configure: enableCleanup,
		// As a sidecar, the bridge keeps running while Clouddriver shuts down.
		ConfigureBridge: func(config map[string]any) { config["plugin"].(map[string]any)["outlive"] = "1m" },
		ConfigureAgent: func(config map[string]any) {
			link := config["clouddriver"].(map[string]any)
			link["grpc"] = service.Intercept(link["grpc"].(string))
		}})
	service.SetTargets(s.Bridges[0].Agents, s.Bridges[1].Agents, s.Bridges[2].Agents)
	db := s.recordDeletions()
	file := s.accounts()[0]

	t.Run("every replica sees an added or removed account", func(t *testing.T) {
		ctx := must.Context(t, 3*time.Minute)
		start := time.Now()
		s.writeAccounts(file, withName(file, "late"))
		must.NoError(t, s.awaitListedEverywhere(ctx, t, start, "late", true))
		start = time.Now()
		s.writeAccounts(file)
		must.NoError(t, s.awaitListedEverywhere(ctx, t, start, "late", false))
	})
	t.Run("cleanup keeps rows of an account that its bridge has not loaded yet",
		func(t *testing.T) { s.testCleanupWhileAddingAccounts(t, db, file) })
	t.Run("a rolling update under load loses no deploy", s.testRollingUpdate)
	t.Run("cleanup keeps all rows when Clouddriver starts without its bridge",
		func(t *testing.T) { s.testCleanupWithoutBridge(t, db) })
}

// withName returns a copy of an account entry with another name.
func withName(entry any, name string) any {
	other := map[string]any{}
	for key, value := range entry.(map[string]any) {
		other[key] = value
	}
	other["name"] = name
	return other
}

// stabilityPeriod is how long responses are checked after the first correct response.
const stabilityPeriod = 5 * time.Second

// awaitListedEverywhere polls each Clouddriver until it has responded correctly for stabilityPeriod. A wrong response
// after a correct response is an error.
func (s *fixture) awaitListedEverywhere(ctx context.Context, t *testing.T, start time.Time, account string,
	want bool) error {
	group, ctx := errgroup.WithContext(ctx)
	for n, c := range s.Clouddrivers {
		group.Go(func() error {
			rest := &testenv.REST{URL: c.URL}
			err := testenv.Wait(ctx, func(ctx context.Context) error { return checkListed(ctx, rest, account, want) })
			if err != nil {
				return fmt.Errorf("clouddriver %d: %w", n, err)
			}
			correctAt := time.Now()
			t.Logf("clouddriver %d, %s listed %v: right %s after the change of the file", n, account, want,
				correctAt.Sub(start).Round(time.Millisecond))
			polls := 0
			ticker := time.NewTicker(20 * time.Millisecond)
			defer ticker.Stop()
			for ; time.Since(correctAt) < stabilityPeriod; polls++ {
				<-ticker.C
				if err := checkListed(ctx, rest, account, want); err != nil {
					return fmt.Errorf("clouddriver %d, stale %s after it was right: %w", n, time.Since(correctAt), err)
				}
			}
			t.Logf("clouddriver %d: %d right answers after that", n, polls)
			return nil
		})
	}
	return group.Wait()
}

func checkListed(ctx context.Context, rest *testenv.REST, account string, want bool) error {
	names, err := rest.Accounts(ctx)
	if err == nil && slices.Contains(names, account) != want {
		err = fmt.Errorf("accounts %v; %s shall be among them: %v", names, account, want)
	}
	return err
}

// testCleanupWhileAddingAccounts runs the cleanup as often as possible, on any replica, while accounts and their rows
// are added.
func (s *fixture) testCleanupWhileAddingAccounts(t *testing.T, db *sql.DB, file any) {
	ctx := must.Context(t, 3*time.Minute)
	s.deployAndWait(ctx, "demo", 1, "rows") // resources for the new accounts to cache
	cleanupCtx, stop := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() {
		done <- testenv.Wait(cleanupCtx, func(ctx context.Context) error {
			return fmt.Errorf("goes on: %w", triggerCleanup(ctx, db))
		})
	}()
	defer func() { stop(); <-done }() //nolint:errcheck // The loop ends only with an error.
	before := s.countCleanups(t)
	for round := range 4 {
		account := fmt.Sprintf("comer-%d", round)
		s.writeAccounts(file, withName(file, account))
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return checkHasRows(ctx, db, account) }))
		ran := s.countCleanups(t)
		must.NoError(t, testenv.Wait(ctx, func(context.Context) error {
			if s.countCleanups(t) < ran+2 {
				return fmt.Errorf("the cleanup has not run twice since the account has rows")
			}
			return nil
		}))
		must.NoError(t, checkHasRows(ctx, db, account))
	}
	t.Logf("the cleanup ran %d times", s.countCleanups(t)-before)
	expectOnlyOrphanDeleted(ctx, t, db)
	s.writeAccounts(file)
	must.NoError(t, s.awaitListed(ctx, "comer-3", false))
}

// countCleanups returns the number of finished cleanups across all Clouddrivers.
func (s *fixture) countCleanups(t *testing.T) (n int) {
	for _, c := range s.Clouddrivers {
		n += strings.Count(readLog(t, c.Log), "Finished cleanup (")
	}
	return n
}

func checkHasRows(ctx context.Context, db *sql.DB, account string) error {
	for _, table := range []string{"cats_v1_deployment", "cats_v1_pod", "cats_v1_replicaSet_rel"} {
		column := "agent"
		if strings.HasSuffix(table, "_rel") {
			column = "rel_agent"
		}
		var n int
		err := db.QueryRowContext(ctx, "SELECT COUNT(*) FROM "+table+" WHERE "+column+" LIKE ?",
			"%"+account+"/%").Scan(&n)
		if err != nil {
			return err
		}
		if n == 0 {
			return fmt.Errorf("account %s has no rows in %s", account, table)
		}
	}
	return nil
}

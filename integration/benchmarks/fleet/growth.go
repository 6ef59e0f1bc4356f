package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// Accounts join in batches. Up to two batches sync at a time, so that the hub is not idle while one of them finishes.
const (
	joinBatchSize      = 100
	maxSyncingAccounts = 2 * joinBatchSize
)

// grow adds accounts until the fleet has the given size, and measures their first sync.
func (b *bench) grow(ctx context.Context, size int) error {
	resources := b.clusters.Resources
	accounts := b.clusters.GrowTo(size)
	resources = b.clusters.Resources - resources
	b.Logf("adding %d accounts, for a total of %d resources", len(accounts), b.clusters.Resources)
	began, recordCPU := time.Now(), b.trackCPU("first sync")
	if err := b.joinClusters(ctx, accounts); err != nil {
		return err
	}
	b.record(fmt.Sprintf("first sync of %d more accounts, up to %d at a time", len(accounts), maxSyncingAccounts),
		time.Since(began).Seconds(), "s")
	b.record("first sync rate", float64(resources)/time.Since(began).Seconds(), "resources/s")
	recordCPU()
	if err := b.awaitAccounts(ctx, b.env.Fiat.REST(testenv.DeveloperUser),
		"/authorize/"+testenv.DeveloperUser+"/accounts"); err != nil {
		return errors.Join(err, b.recordFiatSyncs(began))
	}
	b.record("onboarding, until Fiat also grants all accounts", time.Since(began).Seconds(), "s")
	return b.recordFiatSyncs(began)
}

// joinClusters starts the agents of the newest clusters, and waits until all accounts are cached.
func (b *bench) joinClusters(ctx context.Context, added []*fakekube.Cluster) error {
	joined := len(b.accountNames()) - len(added)
	for batch := range slices.Chunk(added, joinBatchSize) {
		if err := b.startAgents(ctx, batch); err != nil {
			return err
		}
		if err := b.awaitHealthyCount(ctx, b.env.Bridges, joined); err != nil {
			return err
		}
		b.Logf("at least %d accounts are cached", joined)
		joined += len(batch)
	}
	return b.awaitHealthy(ctx, b.env.Bridges)
}

// accountNames returns the names of all accounts, including the target of the pipelines.
func (b *bench) accountNames() []string {
	return append([]string{b.env.Clusters[0].Account}, b.clusters.Names...)
}

// awaitAccounts waits until the list at path has an item for each account.
func (b *bench) awaitAccounts(ctx context.Context, client *testenv.REST, path string) error {
	return b.poll(ctx, setupTimeout, func(ctx context.Context) error {
		_, err := b.accountsRequest(path).send(ctx, client)
		return err
	})
}

// awaitHealthy waits until every account is healthy and cached by one of the bridges.
func (b *bench) awaitHealthy(ctx context.Context, bridges []testenv.Bridge) error {
	return b.awaitHealthyCount(ctx, bridges, len(b.accountNames()))
}

// awaitHealthyCount waits until at least want accounts have been healthy and cached. They need not be so at the same
// time, because some sessions of a large fleet are always reconnecting.
func (b *bench) awaitHealthyCount(ctx context.Context, bridges []testenv.Bridge, want int) error {
	healthy := map[string]bool{}
	return b.poll(ctx, setupTimeout+time.Duration(want)*time.Second, func(ctx context.Context) error {
		current, err := healthyAccounts(ctx, bridges)
		maps.Copy(healthy, current)
		if err == nil && len(healthy) < want {
			err = fmt.Errorf("%d of %d accounts are healthy and cached", len(healthy), want)
		}
		return err
	})
}

// healthyAccounts returns the healthy accounts whose kinds are all in sync on one of the bridges. A bridge lists kinds
// only for the accounts that it caches.
func healthyAccounts(ctx context.Context, bridges []testenv.Bridge) (map[string]bool, error) {
	healthy := map[string]bool{}
	for _, bridge := range bridges {
		admin, err := bridge.AdminClient()
		if err != nil {
			return nil, err
		}
		list, err := admin.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
		if err != nil {
			return nil, err
		}
		for _, a := range list.Msg.GetAccounts() {
			isMissing := func(kind cats.Type) bool { return !slices.Contains(a.GetKindsLive(), string(kind)) }
			if a.GetHealth() == "healthy" && len(a.GetKindsPending()) == 0 &&
				!slices.ContainsFunc(cats.DefaultTypes(), isMissing) {
				healthy[a.GetName()] = true
			}
		}
	}
	return healthy, nil
}

// poll calls check until it succeeds, rarely enough to add little load, and logs the progress of a long wait.
func (b *bench) poll(ctx context.Context, timeout time.Duration, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	began, logged := time.Now(), time.Now()
	for {
		checkedAt := time.Now()
		err := check(ctx)
		if err == nil {
			return nil
		}
		if time.Since(logged) > 30*time.Second {
			b.Logf("waiting: %v", err)
			logged = time.Now()
		}
		delay := max(time.Since(began)/20, 4*time.Since(checkedAt), time.Second/2)
		if stopped := backoff.Sleep(ctx, min(delay, 5*time.Second)); stopped != nil {
			return fmt.Errorf("%w: %w", stopped, err)
		}
	}
}

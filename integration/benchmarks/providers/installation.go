package providers

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// The first sync may take syncTimeout, and another second for each cluster.
	syncTimeout      = 5 * time.Minute
	syncPollInterval = 2 * time.Second
	// settleDelay follows each first sync. The first step waits for firstSettleDelay, in which the JVM warms up.
	settleDelay, firstSettleDelay = 15 * time.Second, time.Minute
	// Each size times stageCount Deploy stages.
	stageCount = 3
)

type object = map[string]any

// provider connects clusters to Clouddriver.
type provider interface {
	// configure changes the options of the environment before it starts.
	configure(options *testenv.Options)
	// connect starts the caching of more clusters.
	connect(ctx context.Context, env *testenv.Env, added []cluster) error
	// countedClusters returns how many of the clusters get their requests through the counting proxy.
	countedClusters(size int) int
	// lagResolution returns how often the lag measurement queries the database.
	lagResolution() time.Duration
}

// installation is a Spinnaker with one provider, and its fleet.
type installation struct {
	*bench

	name     string
	provider provider
	env      *testenv.Env
	db       *sql.DB
	fleet    fleet
}

// startInstallation starts Spinnaker with only the account to which pipelines deploy.
func (b *bench) startInstallation(ctx context.Context, name string, cleanups *setup.Cleanups) (*installation, error) {
	dir := filepath.Join(b.dir, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	i := &installation{bench: b, name: name, provider: builtInProvider{}}
	if name == fairleadName {
		i.provider = &fairleadProvider{realAgents: b.realAgents, cleanups: cleanups}
	}

	startFleet := startFakeFleet
	if b.hasRealServers {
		startFleet = startRealFleet
	}
	var err error
	if i.fleet, err = startFleet(ctx, dir, cleanups); err != nil {
		return nil, err
	}

	b.Logf("starting Clouddriver and Orca in %s", dir)
	options := envOptions(filepath.Join(dir, "env"))
	i.provider.configure(&options)
	if i.env, err = testenv.Up(ctx, options); err != nil {
		return nil, err
	}
	cleanups.Add(func() error { return i.env.Down(context.WithoutCancel(ctx)) })
	if i.db, err = testenv.OpenDatabase(i.env.MySQL.DSN); err != nil {
		return nil, err
	}
	cleanups.Add(i.db.Close)

	_, err = i.measureStage(ctx) // The first stages are slow, while Orca and Clouddriver load their classes.
	return i, err
}

// envOptions returns what both providers have in common.
func envOptions(dir string) testenv.Options {
	database := []string{"--innodb-buffer-pool-size=4G", "--innodb-log-file-size=2G"}
	if testenv.DefaultDatabase() == testenv.PostgresDatabase {
		database = []string{"--shared_buffers=4GB", "--max_wal_size=2GB"}
	}
	return testenv.Options{
		Dir: dir, Clouddriver: testenv.DefaultClouddriver, Cluster: testenv.EmbeddedCluster, Orca: true,
		DiesWithParent: true, DatabaseArgs: database,
		JavaArgs: []string{"-Xmx6g", "-XX:-UseSerialGC", "-XX:+UseG1GC", "-XX:TieredStopAtLevel=4"},
	}
}

// measureSize grows the fleet, and measures it after its first sync.
func (i *installation) measureSize(ctx context.Context, size int) (result, error) {
	began := time.Now()
	added, err := i.fleet.growTo(ctx, size)
	if err != nil {
		return result{}, err
	}
	if err := i.provider.connect(ctx, i.env, added); err != nil {
		return result{}, err
	}
	if err := i.awaitPods(ctx, size); err != nil {
		return result{}, err
	}
	i.Logf("%d clusters are cached after %s", size, time.Since(began).Round(time.Second))

	delay := settleDelay
	if size == i.minClusters {
		delay = firstSettleDelay
	}
	if err := backoff.Sleep(ctx, delay); err != nil {
		return result{}, err
	}
	r, err := i.measureWindow(ctx, size)
	if err != nil {
		return result{}, err
	}
	r.StageSeconds, err = i.measureStage(ctx)
	return r, err
}

// awaitPods waits until the cache has as many pods as the fleet.
func (i *installation) awaitPods(ctx context.Context, size int) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout+time.Duration(size)*time.Second)
	defer cancel()
	for {
		began, count := time.Now(), 0
		err := i.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_pod WHERE id LIKE ?",
			"kubernetes.v2:infrastructure:pod:"+clusterPrefix+"-%").Scan(&count)
		if err == nil && count >= i.fleet.podCount() {
			return nil
		}
		if err == nil {
			err = fmt.Errorf("%d of %d pods are cached", count, i.fleet.podCount())
		}
		if backoff.Sleep(ctx, max(syncPollInterval, 10*time.Since(began))) != nil {
			return fmt.Errorf("the first sync did not finish: %w", err)
		}
	}
}

// measureStage returns the median seconds of consecutive Deploy stages, each of which rolls out a new revision.
func (i *installation) measureStage(ctx context.Context) (float64, error) {
	account := i.env.Clusters[0].Account
	if i.name == builtInName {
		account = i.env.Clusters[0].StockAccount
	}
	client := orca.Client{REST: testenv.REST{URL: i.env.Orca.URL}}
	var seconds []float64
	for range stageCount {
		id, err := client.Start(ctx, orca.DeployStage(account, orca.Deployment("web", rand.Text())))
		if err != nil {
			return 0, err
		}
		executions, err := client.Wait(ctx, id)
		if err != nil {
			return 0, err
		}
		if e := executions[0]; e.Status != orca.Succeeded {
			return 0, fmt.Errorf("execution %s is %s: %s", id, e.Status, e.ErrorText())
		}
		seconds = append(seconds, executions[0].Stages[0].Duration().Seconds())
	}
	return measurement.Percentile(seconds, 0.5), nil
}

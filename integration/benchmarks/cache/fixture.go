package cache

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/countingproxy"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// fixture is a test environment whose agent serves a fleet of fake clusters. The agent connects to the bridge through a
// proxy that counts bytes.
type fixture struct {
	bench    *bench
	env      *testenv.Env
	fleet    *fakekube.Fleet
	clusters []*fakekube.Cluster
	proxy    *countingproxy.Proxy
	db       *sql.DB
	admin    adminv1connect.AdminServiceClient
	// agentPprofURL is the agent's pprof endpoint. It is empty if profiling is disabled.
	agentPprofURL string
	cleanups      setup.Cleanups
}

// newFixture starts an environment with the given number of accounts. It first calls fill to populate each cluster.
func (b *bench) newFixture(ctx context.Context, accounts int,
	fill func(i int, c *fakekube.Cluster)) (*fixture, error) {
	p := &fixture{bench: b}
	if err := p.setUp(ctx, accounts, fill); err != nil {
		return nil, errors.Join(err, p.close())
	}
	return p, nil
}

func (p *fixture) setUp(ctx context.Context, accounts int,
	fill func(i int, c *fakekube.Cluster)) error {
	dir, err := os.MkdirTemp("", "fairlead-bench-cache-")
	if err != nil {
		return err
	}
	p.cleanups.Add(func() error { return os.RemoveAll(dir) })
	if p.fleet, err = setup.StartClusters(ctx, &p.cleanups); err != nil {
		return err
	}
	p.cleanups.Add(func() error {
		if p.proxy == nil {
			return nil
		}
		return p.proxy.Close()
	})
	var declared []any
	for i := range accounts {
		c := p.fleet.Add(fmt.Sprintf("fleet-%03d", i))
		p.clusters = append(p.clusters, c)
		fill(i, c)
		file := filepath.Join(dir, c.Name+".kubeconfig")
		if err := setup.WriteKubeconfig(c, file); err != nil {
			return err
		}
		declared = append(declared, map[string]any{"name": c.Name, "kubeconfigFile": file})
	}
	p.bench.Logf("%d accounts with %d objects; bridge, agent and database start", accounts, p.objectCount())
	p.env, err = testenv.Up(ctx, testenv.Options{
		Dir:            filepath.Join(dir, "env"),
		Clouddriver:    testenv.NoClouddriver,
		WithoutCluster: true,
		DiesWithParent: true,
		Programs:       p.bench.programs,
		Database:       p.bench.database,
		DatabaseArgs:   p.bench.databaseArguments(),
		ConfigureBridge: func(config map[string]any) {
			if p.bench.allKinds {
				config["cache"] = map[string]any{"policies": []any{map[string]any{"accounts": []any{"*"}, "all": true}}}
			}
		},
		ConfigureAgent: func(config map[string]any) {
			config["kubernetes"].(map[string]any)["accounts"] = declared
			config["kubernetes"].(map[string]any)["cacheFields"] = cmp.Or(p.bench.fields, cachefields.Full)
			config["logging"] = map[string]any{"level": "warn", "format": "text"}
			link := config["clouddriver"].(map[string]any)
			if p.proxy == nil {
				p.proxy = countingproxy.New(link["grpc"].(string))
			}
			if !p.bench.withoutProxy {
				link["grpc"] = p.proxy.Address()
			}
			if port := p.bench.pprofPort(); port > 0 {
				config["pprof"] = map[string]any{"enabled": true, "port": port}
				p.agentPprofURL = "http://127.0.0.1:" + strconv.Itoa(port) + "/debug/pprof/"
			}
		},
	})
	if err != nil {
		return err
	}
	p.cleanups.Add(func() error { return p.env.Down(context.WithoutCancel(ctx)) })
	if p.db, err = testenv.OpenDatabase(p.env.MySQL.DSN); err != nil {
		return err
	}
	p.cleanups.Add(p.db.Close)
	p.admin, err = p.env.Bridges[0].AdminClient()
	return err
}

// close runs the cleanups in reverse order.
func (p *fixture) close() error { return p.cleanups.Run() }

// objectCount returns the number of resources of the cached kinds in all clusters.
func (p *fixture) objectCount() (n int) {
	for _, c := range p.clusters {
		for _, plural := range []string{"deployments", "replicasets", "pods", "services"} {
			n += c.Count(plural)
		}
	}
	return n
}

// awaitLive waits until the rows of every account match its cluster.
func (p *fixture) awaitLive(ctx context.Context) error {
	return p.awaitAccounts(ctx, "up to date", func(a *adminv1.Account) bool {
		for _, kind := range cats.DefaultTypes() {
			if !slices.Contains(a.GetKindsLive(), string(kind)) {
				return false
			}
		}
		return len(a.GetKindsPending()) == 0
	})
}

// awaitConnected waits until every account is attached to a session.
func (p *fixture) awaitConnected(ctx context.Context) error {
	return p.awaitAccounts(ctx, "attached", func(*adminv1.Account) bool { return true })
}

func (p *fixture) awaitAccounts(ctx context.Context, what string, cond func(*adminv1.Account) bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, waitTimeout, fmt.Errorf("not all accounts are %s after %s", what,
		waitTimeout))
	defer cancel()
	lastLogged := time.Now()
	for {
		polledAt := time.Now()
		resp, err := p.admin.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
		matching, connected := 0, 0
		if err == nil {
			for _, a := range resp.Msg.GetAccounts() {
				if a.GetState() != "connected" {
					continue
				}
				connected++
				if cond(a) {
					matching++
				}
			}
		}
		if matching == len(p.clusters) {
			return nil
		}
		if time.Since(lastLogged) > 10*time.Second {
			p.bench.Logf("%d of %d accounts are connected, %d %s", connected, len(p.clusters), matching, what)
			lastLogged = time.Now()
		}
		// Poll rarely enough not to affect the measurement.
		if backoff.Sleep(ctx, max(50*time.Millisecond, 20*time.Since(polledAt))) != nil {
			return context.Cause(ctx)
		}
	}
}

// waitTimeout limits each wait for all accounts.
const waitTimeout = 20 * time.Minute

// rowsChanged returns the cumulative number of rows written to the cache's body and link tables.
func (p *fixture) rowsChanged(ctx context.Context) (bodies, links int64, err error) {
	tables, err := p.env.RowsChanged(ctx)
	for name, n := range tables {
		switch {
		case !isCacheTable(name):
		case strings.HasSuffix(name, "_rel"):
			links += n
		default:
			bodies += n
		}
	}
	return bodies, links, err
}

// isCacheTable reports whether a table has resources or links. Bridges update their markers at a fixed rate.
func isCacheTable(table string) bool {
	return strings.HasPrefix(table, "cats_v1_") && table != "cats_v1_fairleadmarker"
}

func isLinkTable(table string) bool { return isCacheTable(table) && strings.HasSuffix(table, "_rel") }

func joinErrors(a, b error) error { return errors.Join(a, b) }

package testenv

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
	"github.com/fairlead/fairlead/testenv/internal/progress"
	"github.com/fairlead/fairlead/testenv/testdb"
	"golang.org/x/sync/errgroup"
)

// Up starts an environment and returns when all components are healthy. If a component fails or ctx is canceled, it
// stops everything that it started.
func Up(ctx context.Context, options Options) (*Env, error) {
	if err := options.validate(); err != nil {
		return nil, err
	}
	if err := checkScope(options); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(options.Dir, 0o755); err != nil {
		return nil, err
	}
	if old, err := Open(options.Dir); err == nil {
		if parts, err := old.Status(ctx); err == nil && len(parts) > 0 {
			return nil, fmt.Errorf("an environment is already running in %s; stop it with testenv down", options.Dir)
		}
	}
	if err := cleanDir(options.Dir); err != nil {
		return nil, err
	}
	u, err := newLauncher(options)
	if err != nil {
		return nil, err
	}
	unlock, err := lockDir(options.Dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	defer u.progress.Close()
	if err := u.run(ctx); err != nil {
		// The processes must be stopped even if ctx is canceled.
		return nil, errors.Join(err, Down(context.WithoutCancel(ctx), options.Dir))
	}
	return u.env, nil
}

// launcher starts an environment. Each component has a start method that waits for the components it depends on.
type launcher struct {
	options  Options
	env      *Env
	cache    *build.Cache
	progress *progress.Board
	clusters []*clusterComponent

	// nodeKubeconfig is the path of the admin kubeconfig of a NodeCluster.
	nodeKubeconfig *future[string]

	database     *testdb.Config
	vault        *vaultComponent // nil unless requested
	mysqlReady   *future[struct{}]
	networkReady *future[struct{}] // nil without a load balancer
	kubectl      *future[string]
	bridges      []*bridgeComponent
	clouddrivers []*clouddriverComponent

	// cacheRedisPort is the port of Clouddriver's Redis server, or 0. cacheRedisReady is set when it responds.
	cacheRedisPort  int
	cacheRedisReady *future[struct{}]

	// redisURL is the Redis server of Orca, Gate and Fiat. front50URL belongs to the real Front50 or the fake.
	redisURL   string
	front50URL *future[string]
}

// clusterComponent holds the settings of a cluster and its agents.
type clusterComponent struct {
	index      int
	name       string
	plane      *controlPlane
	kubeconfig string
	kwokPort   int
	// namespace is empty unless the cluster is a namespace of a NodeCluster.
	namespace string
	// extra reports whether the cluster is one of Options.ExtraClusters.
	extra bool
	// prebuilt reports whether the control plane consists of released binaries.
	prebuilt        bool
	agentPorts      []int             // the admin and metrics ports of each agent
	apiReady        *future[struct{}] // set when the admin kubeconfig is usable
	stockKubeconfig *future[string]   // the path of the stock account's kubeconfig
}

func newLauncher(options Options) (*launcher, error) {
	u := &launcher{
		options:    options,
		progress:   progress.New(options.Progress),
		mysqlReady: newFuture[struct{}](),
		kubectl:    newFuture[string](),
		front50URL: newFuture[string](),

		nodeKubeconfig:  newFuture[string](),
		cacheRedisReady: newFuture[struct{}](),
		env: &Env{
			dir:            options.Dir,
			diesWithParent: options.DiesWithParent,
			Clusters:       []KubeCluster{},
			Bridges:        []Bridge{},
			Agents:         []Agent{},
		},
	}
	var err error
	if u.cache, err = build.Open(); err != nil {
		return nil, err
	}
	if u.env.table, err = process.OpenTable(u.file(processesDir)); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(u.file("logs"), 0o755); err != nil {
		return nil, err
	}
	if u.database, err = testdb.NewConfig(options.Database, u.file("mysql"), options.Clouddriver == NoClouddriver ||
		options.Clouddriver == PluginHost, options.DatabaseArgs); err != nil {
		return nil, err
	}
	u.env.MySQL.DSN = u.database.DSN(testdb.AdminUser)
	if u.env.Node, err = newNode(options); err != nil {
		return nil, err
	}
	if options.Vault {
		if u.vault, err = newVaultComponent(u.file("vault"), u.logPath("vault"), options.VaultContainer); err != nil {
			return nil, err
		}
		info := u.vault.info()
		u.env.Vault = &info
	}
	if !options.WithoutFairlead {
		for n := range options.Bridges {
			name := processName("bridge", n)
			bridge, err := newBridgeComponent(name, u.file(name), u.logPath(name), u.database)
			if err != nil {
				return nil, err
			}
			bridge.index, bridge.configure, bridge.polling = n, options.ConfigureBridge, options.Cache == RedisCache
			u.bridges = append(u.bridges, bridge)
			u.env.Bridges = append(u.env.Bridges, bridge.info())
		}
	}
	if options.Network && u.bridges != nil {
		if u.env.Network, err = newNetwork(u.logPath("network")); err != nil {
			return nil, err
		}
		u.networkReady = newFuture[struct{}]()
	}
	for n := range options.Clusters + len(options.ExtraClusters) {
		if err := u.addCluster(n); err != nil {
			return nil, err
		}
	}
	if options.Clouddriver == NoClouddriver {
		return u, nil
	}
	if options.Cache == RedisCache {
		if u.cacheRedisPort, err = freePort(); err != nil {
			return nil, err
		}
		u.env.CacheRedis = loopback(u.cacheRedisPort)
	}
	for n := range options.Clouddrivers {
		ports, err := freePorts(2)
		if err != nil {
			return nil, err
		}
		name := processName("clouddriver", n)
		c := &clouddriverComponent{
			index:         n,
			name:          name,
			dir:           u.file(name),
			log:           u.logPath(name),
			port:          ports[0],
			closedPort:    ports[1],
			database:      u.database,
			redisPort:     u.cacheRedisPort,
			javaArguments: options.JavaArgs,
			listening:     newFuture[struct{}](),
		}
		c.configure = func(config map[string]any) {
			if options.Configure != nil {
				options.Configure(config)
			}
			if options.ConfigureEach != nil {
				options.ConfigureEach(n, config)
			}
		}
		u.clouddrivers = append(u.clouddrivers, c)
		u.env.Clouddrivers = append(u.env.Clouddrivers, Clouddriver{URL: c.url(), Log: c.log})
	}
	u.env.Clouddriver = &u.env.Clouddrivers[0]
	return u, nil
}

func (u *launcher) file(name string) string { return filepath.Join(u.options.Dir, name) }

func (u *launcher) logPath(name string) string {
	return filepath.Join(u.options.Dir, "logs", name+".log")
}

// addCluster allocates the directory and ports of cluster n. Except for the extra clusters, they are named demo,
// demo-2, demo-3 and so on.
func (u *launcher) addCluster(n int) error {
	name, extra := "demo", n >= u.options.Clusters
	if extra {
		name = u.options.ExtraClusters[n-u.options.Clusters]
	} else if n > 0 {
		name = fmt.Sprintf("demo-%d", n+1)
	}
	dir := u.file("cluster-" + name)
	plane, err := newControlPlane(filepath.Join(dir, "kube"))
	if err != nil {
		return err
	}
	agents := u.options.AgentsPerCluster
	ports, err := freePorts(1 + 2*agents)
	if err != nil {
		return err
	}
	c := &clusterComponent{
		index: n, name: name, extra: extra, plane: plane, kubeconfig: plane.kubeconfig(),
		kwokPort: ports[0], agentPorts: ports[1:],
		apiReady: newFuture[struct{}](), stockKubeconfig: newFuture[string](),
	}
	var image string
	if u.clusterKind(c) == NodeCluster {
		c.plane, c.namespace, image = nil, uniqueNamespace(name), u.busyboxImage()
	} else if u.options.Kubeconfig != "" && !extra {
		c.plane, c.kubeconfig = nil, u.options.Kubeconfig
	}
	u.clusters = append(u.clusters, c)
	info := KubeCluster{Name: name, Kubeconfig: c.kubeconfig, Namespace: c.namespace, Image: image}
	if u.options.Stock && !extra {
		info.StockAccount = name + "-stock"
	}
	if u.bridges != nil {
		if !u.options.WithoutCluster {
			info.Account = name
		}
		for range agents {
			u.env.Agents = append(u.env.Agents, Agent{Cluster: name})
		}
	}
	u.env.Clusters = append(u.env.Clusters, info)
	return nil
}

// run starts all components concurrently, and writes env.json when they are ready.
func (u *launcher) run(outer context.Context) error {
	// A missing service is reported before anything is built or started.
	if err := u.addServices(outer); err != nil {
		return err
	}
	if u.options.Orca || u.options.Fiat {
		if err := u.startServiceRedis(outer); err != nil {
			return fmt.Errorf("redis: %w", err)
		}
	}
	if err := u.prepareCluster(outer); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(outer)
	launch := func(name string, work func(context.Context) error) {
		group.Go(func() error {
			if err := work(ctx); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		})
	}
	launch("mysql", u.startMySQL)
	if !u.options.WithoutKubectl {
		launch("kubectl", u.buildKubectl)
	}
	if u.cacheRedisPort != 0 {
		launch(cacheRedisName, u.startCacheRedis)
	}
	if u.vault != nil {
		launch("vault", u.startVault)
	}
	if u.options.Cluster == NodeCluster && !u.options.WithoutCluster {
		launch("node", u.provideNode)
	}
	for _, c := range u.clusters {
		if !u.options.WithoutCluster {
			launch("kube", func(ctx context.Context) error { return u.startCluster(ctx, c) })
		}
		if u.options.Populate != nil {
			launch("populate", func(ctx context.Context) error { return u.populate(ctx, c) })
		}
		if u.bridges != nil {
			for i := range u.options.AgentsPerCluster {
				launch("agent", func(ctx context.Context) error { return u.startAgent(ctx, c, i) })
			}
		}
	}
	if u.env.Network != nil {
		launch("network", u.startNetwork)
	}
	for _, b := range u.bridges {
		launch("bridge", func(ctx context.Context) error { return u.startBridge(ctx, b) })
	}
	for _, c := range u.clouddrivers {
		launch("clouddriver", func(ctx context.Context) error { return u.startClouddriver(ctx, c) })
	}
	if u.env.Front50 != nil {
		launch("front50", u.startFront50)
	} else if u.options.Orca {
		launch("fake-front50", u.startFakeFront50)
	}
	if u.options.Orca {
		launch("orca", u.startOrca)
	}
	if err := group.Wait(); err != nil {
		return err
	}
	// Fiat and Gate load Clouddriver's accounts when they start.
	group, ctx = errgroup.WithContext(outer)
	if u.options.Fiat {
		launch("fiat", u.startFiat)
	}
	if u.options.Gate {
		launch("gate", u.startGate)
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if u.options.Deck {
		if err := u.startDeck(outer); err != nil {
			return fmt.Errorf("deck: %w", err)
		}
	}
	return u.finish(outer)
}

// finish verifies that no component exited while others were starting, and writes env.json.
func (u *launcher) finish(ctx context.Context) error {
	processes, err := u.env.table.List()
	if err != nil {
		return err
	}
	for _, p := range processes {
		if !p.Alive() {
			return fmt.Errorf("%s ended while the rest was starting; end of %s:\n%s", p.Name, p.Log, process.TailLog(p.Log))
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return u.env.write()
}

// start starts a component's process.
func (u *launcher) start(ctx context.Context, spec process.Spec) (*process.Process, error) {
	spec.DiesWithParent = u.options.DiesWithParent
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return u.env.table.Start(spec)
}

func (u *launcher) startMySQL(ctx context.Context) error {
	u.progress.Update("mysql", "initializing the data directory")
	spec, err := u.database.Install(ctx, u.cache)
	if err != nil {
		return err
	}
	spec.Log, spec.Health = u.logPath("mysql"), mysqlProbePrefix+u.database.DSN(testdb.AdminUser)
	p, err := u.start(ctx, spec)
	if err != nil {
		return err
	}
	u.env.MySQL.PID = p.PID
	if err := u.database.AwaitReady(ctx, p); err != nil {
		return err
	}
	u.progress.Finish("mysql", "ready on %s", loopback(u.database.Port))
	u.mysqlReady.set(struct{}{})
	return nil
}

func (u *launcher) buildKubectl(ctx context.Context) error {
	u.progress.Update("kubectl", "locating or building")
	kubectl := build.Kubectl()
	if u.options.forTest {
		kubectl = build.FastKubectl()
	}
	program, err := u.cache.Go(ctx, kubectl)
	if err != nil {
		return err
	}
	// The cached file is named after a digest, which would be confusing in ps output and Clouddriver's logs.
	if err := os.Symlink(program, u.file("kubectl")); err != nil {
		return err
	}
	u.env.Kubectl = u.file("kubectl")
	u.progress.Finish("kubectl", "built")
	u.kubectl.set(u.env.Kubectl)
	return nil
}

func (u *launcher) populate(ctx context.Context, c *clusterComponent) error {
	if _, err := c.apiReady.get(ctx); err != nil {
		return err
	}
	return u.options.Populate(ctx, c.kubeconfig)
}

func (u *launcher) createStockKubeconfig(ctx context.Context, c *clusterComponent) error {
	kubeconfig, err := serviceAccountKubeconfig(ctx, c.kubeconfig, c.namespace, "spinnaker-stock")
	if err != nil {
		return err
	}
	path := filepath.Join(u.file("cluster-"+c.name), "stock-kubeconfig")
	if err := os.WriteFile(path, kubeconfig, 0o600); err != nil {
		return err
	}
	c.stockKubeconfig.set(path)
	return nil
}

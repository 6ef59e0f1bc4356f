package testenv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/testdb"
)

// NoClouddriver is the version of an environment without a Clouddriver.
const NoClouddriver = "none"

// PluginHost is the version that selects a stand-in for Clouddriver (testenv/host). The stand-in loads the plugin as
// Clouddriver does, but has no tasks or cached views. REST.RunJob sends commands to it. Use it only for a test that
// restarts Clouddriver many times, or that needs a fault which no release has.
const PluginHost = build.Host

// DefaultClouddriver is the version that most tests and benchmarks run with.
const DefaultClouddriver = build.DefaultClouddriver

// These are the values of Options.Cache.
const (
	SQLCache   = "sql"
	RedisCache = "redis"
)

// Options describe an environment.
type Options struct {
	// Dir holds all files of the environment. If it exists, it must be empty or belong to a stopped environment.
	Dir string `json:"dir"`
	// Clouddriver is a release (1.38, 2026.2, 2026.2.3), a build (main-204), PluginHost or NoClouddriver. The default
	// is the newest release that the user has provided, or else DefaultClouddriver.
	Clouddriver string `json:"clouddriver"`
	// Stock adds a second account for each cluster, NAME-stock, that Clouddriver's built-in provider serves with
	// kubectl.
	Stock bool `json:"stock"`
	// StockKubectl is the kubectl of the stock accounts: CurrentKubectl, which is the default, or ImageKubectl. It does
	// not affect Env.Kubectl.
	StockKubectl string `json:"stockKubectl,omitempty"`
	// Orca adds a real Orca that runs pipelines on the first Clouddriver. Without Fiat or Deck, Front50 is a fake.
	Orca bool `json:"orca,omitempty"`
	// Gate adds a real Gate in front of the first Clouddriver. It implies Orca.
	Gate bool `json:"gate,omitempty"`
	// Deck adds a real Deck with Fairlead's plugin, and a real Front50. It implies Gate.
	Deck bool `json:"deck,omitempty"`
	// Fiat adds a real Fiat and Front50, and enables authorization in all services and Clouddriver's account storage.
	// Env.Users lists the users.
	Fiat bool `json:"fiat,omitempty"`
	// Permissions sets the permissions of the clusters' agent and stock accounts, by account name. With Fiat, the
	// other accounts of the clusters have DefaultPermissions.
	Permissions map[string]Permissions `json:"permissions,omitempty"`
	// ConfigureService, if set, modifies the configuration of "fiat", "front50", "orca" and "gate". It is called
	// concurrently.
	ConfigureService func(name string, config map[string]any) `json:"-"`
	// Clusters is the number of clusters, each with an agent. The default is 1.
	Clusters int `json:"clusters"`
	// ExtraClusters names additional clusters, which follow the others in Env.Clusters. Each has an agent and no stock
	// account. They are embedded regardless of Cluster and Kubeconfig, so that a fleet starts within seconds.
	ExtraClusters []string `json:"extraClusters,omitempty"`
	// Bridges is the number of bridges. The default is 1. The first bridges are paired with the Clouddrivers, and
	// agents are distributed across all bridges.
	Bridges int `json:"bridges"`
	// AgentsPerCluster is the number of agent replicas for each cluster's account. The default is 1. Agent n serves
	// cluster n / AgentsPerCluster.
	AgentsPerCluster int `json:"agentsPerCluster,omitempty"`
	// OneTimeTokens enrolls each agent with a single-use token instead of a permanent one, which the doctor reports.
	OneTimeTokens bool `json:"oneTimeTokens,omitempty"`
	// Network adds a load balancer with fault injection (Env.SetNetwork) between agents and bridges. Without it, each
	// agent connects directly to one bridge.
	Network bool `json:"network,omitempty"`
	// Clouddrivers is the number of Clouddrivers, which share a version and a database. The default is 1. Clouddriver n
	// uses bridge n.
	Clouddrivers int `json:"clouddrivers"`
	// Cluster is one of ClusterKinds. The default is FullCluster, for tests that depend on a real control plane.
	Cluster string `json:"cluster,omitempty"`
	// Kubeconfig, if set, is the admin kubeconfig of an existing cluster to use. The service accounts fairlead-agent
	// and spinnaker-stock are created in its kube-system namespace and are not removed. With NodeCluster, they are
	// created in new namespaces, which Down deletes, and the default for tests is KubeconfigVariable.
	Kubeconfig string `json:"kubeconfig,omitempty"`
	// WithoutCluster omits the control plane. ConfigureAgent must then supply the agent's accounts and their
	// kubeconfigs, for example from fakekube.
	WithoutCluster bool `json:"withoutCluster,omitempty"`
	// WithoutFairlead omits the bridges, the agents and the plugin, which leaves an unmodified Clouddriver.
	WithoutFairlead bool `json:"withoutFairlead"`
	// WithoutKubectl omits kubectl, which saves compiling it. It cannot be combined with Stock.
	WithoutKubectl bool `json:"withoutKubectl,omitempty"`
	// Vault adds a Vault server. It runs in a Docker container if VaultContainer is set, and otherwise as a process.
	Vault          bool `json:"vault"`
	VaultContainer bool `json:"vaultContainer,omitempty"`
	// Programs maps BridgeProgram, AgentProgram and PluginProgram to files that run instead of the current builds.
	// Replacing such a file takes effect when the component restarts.
	Programs map[string]string `json:"-"`
	// MemoryLimits simulates the container memory limits of bridges and agents, in bytes, by program name. The programs
	// size themselves as they do in a container, but are not killed if they exceed the limit.
	MemoryLimits map[string]int `json:"-"`
	// ProgramEnv has additional environment variables, as NAME=VALUE, for the bridges and agents that Up starts.
	ProgramEnv []string `json:"-"`
	// DiesWithParent stops all processes when the calling process exits for any reason.
	DiesWithParent bool `json:"-"`
	// Configure, if set, modifies clouddriver.yml before it is written.
	Configure func(config map[string]any) `json:"-"`
	// ConfigureEach, if set, modifies the configuration of Clouddriver n after Configure. It is called concurrently if
	// there are several Clouddrivers.
	ConfigureEach func(n int, config map[string]any) `json:"-"`
	// Pod runs Clouddriver as if in a pod of the first cluster, with the stock account's token at the service account
	// mount path. It requires Stock and permission to mount (CanMount).
	Pod bool `json:"pod,omitempty"`
	// PodNamespace is the namespace of that pod. The default is "default".
	PodNamespace string `json:"podNamespace,omitempty"`
	// JavaArgs are additional JVM arguments for Clouddriver. The defaults favor a small heap and a quick start over
	// request speed.
	JavaArgs []string `json:"java,omitempty"`
	// ServiceJavaArgs are additional JVM arguments for "fiat", "front50", "orca" and "gate".
	ServiceJavaArgs map[string][]string `json:"-"`
	// Database is one of DatabaseKinds. The default is DefaultDatabase.
	Database string `json:"databaseKind,omitempty"`
	// Cache is SQLCache, which is the default, or RedisCache. With RedisCache, Clouddriver uses only Redis, and the
	// bridges run in polling mode.
	Cache string `json:"cache,omitempty"`
	// DatabaseArgs are additional arguments for the server. The defaults use a small buffer pool and log for a quick
	// start, which causes repeated page writes under heavy load.
	DatabaseArgs []string `json:"database,omitempty"`
	// ConfigureBridge and ConfigureAgent, if set, modify each fairlead-bridge.yml and armory-agent.yml. An agent's
	// enrollment token covers the accounts in its modified configuration.
	ConfigureBridge, ConfigureAgent func(config map[string]any) `json:"-"`
	// Populate, if set, is called with the admin kubeconfig of each cluster as soon as its API server is ready, while
	// other components are starting. Up waits for it to return.
	Populate func(ctx context.Context, kubeconfig string) error `json:"-"`
	// Progress, if set, receives a line for each startup event.
	Progress io.Writer `json:"-"`
	// forTest selects faster variants of programs, for environments that are not benchmarked.
	forTest bool
	// replacesEmbedded is true if ClusterVariable changed Cluster. The nodes must then simulate failures, unlike kwok.
	replacesEmbedded bool
}

// Versions returns the Clouddriver versions that tests run with, oldest first: the last with Spring Boot 2 and javax,
// and the newest with jakarta. If a version is missing, UpForTest uses another of the same
// generation.
func Versions() []string { return build.ClouddriverVersions() }

// validate applies defaults and rejects invalid options.
func (o *Options) validate() error {
	if o.Dir == "" {
		return errors.New("no directory given")
	}
	var err error
	if o.Dir, err = filepath.Abs(o.Dir); err != nil {
		return err
	}
	if o.Clouddriver != NoClouddriver {
		if err := build.CheckRelease(o.Clouddriver); err != nil {
			return err
		}
	}
	o.Database = cmp.Or(o.Database, DefaultDatabase())
	if err := testdb.ValidateKind(o.Database); err != nil {
		return err
	}
	if o.Cache = cmp.Or(o.Cache, SQLCache); o.Cache != SQLCache && o.Cache != RedisCache {
		return fmt.Errorf("no cache %q: set --cache to %s or %s", o.Cache, SQLCache, RedisCache)
	}
	if o.Clusters == 0 {
		o.Clusters = 1
	}
	if o.Clusters < 0 || o.Clusters > 20 {
		return fmt.Errorf("%d clusters: must be between 1 and 20", o.Clusters)
	}
	if o.Bridges == 0 {
		o.Bridges = 1
	}
	if o.Bridges < 0 || o.Bridges > 10 {
		return fmt.Errorf("%d bridges: must be between 1 and 10", o.Bridges)
	}
	if o.AgentsPerCluster == 0 {
		o.AgentsPerCluster = 1
	}
	if clusters := o.Clusters + len(o.ExtraClusters); o.AgentsPerCluster < 0 || o.AgentsPerCluster*clusters > 20 {
		return fmt.Errorf("%d agents for each of %d clusters: the maximum is 20 in total", o.AgentsPerCluster,
			clusters)
	}
	if o.Clouddrivers == 0 {
		o.Clouddrivers = 1
	}
	if o.Clouddrivers < 0 || o.Clouddrivers > 5 {
		return fmt.Errorf("%d Clouddrivers: must be between 1 and 5", o.Clouddrivers)
	}
	if o.Clouddrivers > o.Bridges && !o.WithoutFairlead {
		return fmt.Errorf("%d Clouddrivers and %d bridges: each Clouddriver needs its own bridge", o.Clouddrivers,
			o.Bridges)
	}
	if err := o.applyClusterVariable(); err != nil {
		return err
	}
	if o.Cluster == "" {
		o.Cluster = FullCluster
	}
	if !slices.Contains(ClusterKinds(), o.Cluster) {
		return fmt.Errorf("no cluster %q: choose %s", o.Cluster, strings.Join(ClusterKinds(), ", "))
	}
	if o.Cluster == ExistingCluster && o.Kubeconfig == "" {
		if o.Kubeconfig = os.Getenv("KUBECONFIG"); o.Kubeconfig == "" {
			return errors.New("cluster type kubeconfig requires KUBECONFIG to be set")
		}
	}
	if o.Cluster == NodeCluster && o.forTest {
		o.Kubeconfig = cmp.Or(o.Kubeconfig, os.Getenv(KubeconfigVariable))
	}
	if o.Kubeconfig != "" {
		if o.Clusters != 1 && o.Cluster != NodeCluster {
			return errors.New("--kubeconfig and --clusters are mutually exclusive, except with --cluster node")
		}
		if o.Kubeconfig, err = filepath.Abs(o.Kubeconfig); err != nil {
			return err
		}
		if _, err := os.Stat(o.Kubeconfig); err != nil {
			return err
		}
	}
	if o.WithoutCluster && (o.Stock || o.Kubeconfig != "" || o.Clusters != 1 || o.ConfigureAgent == nil ||
		o.Populate != nil || len(o.ExtraClusters) > 0) {
		return errors.New("an environment without a cluster supports only one set of agents, configured with ConfigureAgent, and no built-in account")
	}
	if o.Stock && o.Clouddriver == NoClouddriver {
		return errors.New("a stock account needs a Clouddriver")
	}
	o.Gate = o.Gate || o.Deck
	o.Orca = o.Orca || o.Gate
	if o.Orca && (o.Clouddriver == NoClouddriver || o.Clouddriver == PluginHost) {
		return errors.New("an Orca needs a Clouddriver")
	}
	if o.Fiat && (o.Clouddriver == NoClouddriver || o.Clouddriver == PluginHost) {
		return fmt.Errorf("--fiat needs a Clouddriver: set --clouddriver to a release instead of %q", o.Clouddriver)
	}
	if o.Stock && o.WithoutKubectl {
		return errors.New("a stock account needs kubectl")
	}
	if err := o.validateStockKubectl(); err != nil {
		return err
	}
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	return nil
}

// isEnvEntry reports whether name is a file or directory that an environment creates.
func isEnvEntry(name string) bool {
	switch name {
	case envFile, processesDir, "mysql", "vault", "clouddriver", "redis", cacheRedisName, "logs", "kubectl", lockFile,
		nodeName:
		return true
	}
	return strings.HasPrefix(name, "cluster-") || strings.HasPrefix(name, "clouddriver-") ||
		strings.HasPrefix(name, "bridge-") || strings.HasPrefix(name, "agent-") || slices.Contains(serviceNames(), name)
}

// cleanDir removes the files of a previous environment from dir. It returns an error if dir is neither empty nor an
// environment's directory.
func cleanDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return os.MkdirAll(dir, 0o755)
	}
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		return nil
	}
	if _, err := os.Stat(filepath.Join(dir, processesDir)); err != nil {
		return fmt.Errorf("%s is not empty and not the directory of an earlier environment: choose another one", dir)
	}
	for _, entry := range entries {
		if isEnvEntry(entry.Name()) {
			if err := os.RemoveAll(filepath.Join(dir, entry.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

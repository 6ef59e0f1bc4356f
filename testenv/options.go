package testenv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// NoClouddriver is the version of an environment without a Clouddriver.
const NoClouddriver = "none"

// PluginHost stands in for a Clouddriver where there is none: it boots the plugin as Clouddriver does, has its
// JobExecutor and a loader of accounts, and nothing else of it (testenv/host). REST.RunJob gives it commands.
const PluginHost = build.Host

// DefaultClouddriver is the version that most tests and benchmarks run with.
const DefaultClouddriver = build.DefaultClouddriver

// Options say what an environment consists of.
type Options struct {
	// Dir is where everything of the environment lies. It need not exist; if it does, it is empty or of an environment
	// that has ended.
	Dir string `json:"dir"`
	// Clouddriver is a release (1.38, 2026.2, 2026.2.3), a build (main-204), PluginHost or NoClouddriver; empty means
	// the newest that is there.
	Clouddriver string `json:"clouddriver"`
	// Stock gives each cluster a second account, NAME-stock, that Clouddriver serves by itself with kubectl.
	Stock bool `json:"stock"`
	// Orca adds a real Orca, with Redis and a fake Front50, that runs pipelines on the first Clouddriver.
	Orca bool `json:"orca,omitempty"`
	// Gate adds a real Gate in front of the first Clouddriver. It implies Orca.
	Gate bool `json:"gate,omitempty"`
	// Clusters is how many clusters there are, each with an agent; 0 means 1.
	Clusters int `json:"clusters"`
	// Bridges is how many bridges there are; 0 means 1. The first ones are Clouddrivers' own; the agents are spread
	// over all.
	Bridges int `json:"bridges"`
	// AgentsPerCluster is how many agents serve each cluster's account as replicas; 0 means 1. Agent number n has
	// cluster n / AgentsPerCluster.
	AgentsPerCluster int `json:"agentsPerCluster,omitempty"`
	// Network puts something between agents and bridges that balances and can go wrong (Env.SetNetwork); without it
	// each agent dials one bridge.
	Network bool `json:"network,omitempty"`
	// Clouddrivers is how many Clouddrivers there are, of one version and with one database; 0 means 1. Number n has
	// bridge n.
	Clouddrivers int `json:"clouddrivers"`
	// Cluster is one of ClusterKinds; empty means a full control plane, which tests want that look at what only a real
	// one does.
	Cluster string `json:"cluster,omitempty"`
	// Kubeconfig, if given, is an administrator's file of a running cluster that is used instead of one of our own. Two
	// service accounts are made in it (kube-system: fairlead-agent, spinnaker-stock) and stay.
	Kubeconfig string `json:"kubeconfig,omitempty"`
	// WithoutCluster leaves the control plane out: the agent's accounts are those that ConfigureAgent gives it, with
	// kubeconfigs of their own (fakekube).
	WithoutCluster bool `json:"withoutCluster,omitempty"`
	// WithoutFairlead leaves the bridge, the agents and the plugin out: a stock Clouddriver.
	WithoutFairlead bool `json:"withoutFairlead"`
	// WithoutKubectl leaves kubectl out, which has to be compiled; a stock account needs it.
	WithoutKubectl bool `json:"withoutKubectl,omitempty"`
	// Vault adds a Vault server, as a container of Docker's if VaultContainer is true, else as a process.
	Vault          bool `json:"vault"`
	VaultContainer bool `json:"vaultContainer,omitempty"`
	// Programs are files that run in the place of today's builds, by name: BridgeProgram, AgentProgram, PluginProgram.
	// One that is replaced is another program once its part is restarted.
	Programs map[string]string `json:"-"`
	// Memory is what the containers of bridges and agents would have, in bytes, by the program's name: they keep to it
	// as they do there, but nobody ends one that has more.
	MemoryLimits map[string]int `json:"-"`
	// DiesWithParent ends all processes with the one that starts them, however that ends.
	DiesWithParent bool `json:"-"`
	// Configure changes Clouddriver's configuration, as clouddriver.yml has it, before it is written; nil means no
	// change.
	Configure func(config map[string]any) `json:"-"`
	// ConfigureEach does the same, after Configure, with that of Clouddriver number n; several Clouddrivers call it
	// from several goroutines.
	ConfigureEach func(n int, config map[string]any) `json:"-"`
	// Pod has Clouddriver run as in a pod of the first cluster, with the stock account's token where Kubernetes mounts
	// a service account's. It needs Stock, and the right to mount (MayMount).
	Pod bool `json:"pod,omitempty"`
	// Java are further arguments for Clouddriver's Java. By default it has a small heap and starts quickly, at the
	// price of slow requests.
	JavaArgs []string `json:"java,omitempty"`
	// Database are further arguments for MariaDB. By default it has a small buffer pool and a short log, and starts
	// quickly, at the price of writing pages of the tables again and again where much is written.
	DatabaseArgs []string `json:"database,omitempty"`
	// ConfigureBridge and ConfigureAgent do the same with each fairlead-bridge.yml and armory-agent.yml. An agent's
	// enrolment token covers the accounts that its configuration has then.
	ConfigureBridge, ConfigureAgent func(config map[string]any) `json:"-"`
	// Populate is given an administrator's kubeconfig of each cluster as soon as its API server is ready, while the
	// rest starts; the environment is up when it has returned. nil means an empty cluster.
	Populate func(ctx context.Context, kubeconfig string) error `json:"-"`
	// Progress receives a line for each thing that happens; nil means nobody wants to know.
	Progress io.Writer `json:"-"`
	// forTest takes what costs less where nobody measures it.
	forTest bool
}

// Versions are the Clouddriver versions that tests run with, oldest first: the last with Spring Boot 2 and javax, and
// the newest with Spring Boot 3 and jakarta. On a machine that has others, UpForTest takes one of the same generation.
func Versions() []string { return build.ClouddriverVersions() }

// check completes the options and refuses what cannot be.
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
	if o.AgentsPerCluster < 0 || o.AgentsPerCluster*o.Clusters > 20 {
		return fmt.Errorf("%d agents for each of %d clusters: the maximum is 20 in total", o.AgentsPerCluster,
			o.Clusters)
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
	if o.Kubeconfig != "" {
		if o.Clusters != 1 {
			return errors.New("--kubeconfig and --clusters are mutually exclusive")
		}
		if o.Kubeconfig, err = filepath.Abs(o.Kubeconfig); err != nil {
			return err
		}
		if _, err := os.Stat(o.Kubeconfig); err != nil {
			return err
		}
	}
	if o.WithoutCluster && (o.Stock || o.Kubeconfig != "" || o.Clusters != 1 || o.ConfigureAgent == nil ||
		o.Populate != nil) {
		return errors.New("an environment without a cluster supports only one set of agents, configured with ConfigureAgent, and no built-in account")
	}
	if o.Stock && o.Clouddriver == NoClouddriver {
		return errors.New("a stock account needs a Clouddriver")
	}
	o.Orca = o.Orca || o.Gate
	if o.Orca && (o.Clouddriver == NoClouddriver || o.Clouddriver == PluginHost) {
		return errors.New("an Orca needs a Clouddriver")
	}
	if o.Stock && o.WithoutKubectl {
		return errors.New("a stock account needs kubectl")
	}
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	return nil
}

// ours are the entries of an environment's directory.
func isEnvEntry(name string) bool {
	switch name {
	case envFile, processesDir, "mysql", "vault", "clouddriver", "orca", "gate", "logs", "kubectl", lockFile:
		return true
	}
	return strings.HasPrefix(name, "cluster-") || strings.HasPrefix(name, "clouddriver-") ||
		strings.HasPrefix(name, "bridge-") || strings.HasPrefix(name, "agent-")
}

// clear removes what an earlier environment left in dir; it refuses to touch a directory that is something else.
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

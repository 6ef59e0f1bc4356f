package testenv

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/fairlead/fairlead/testenv/internal/process"
)

// File names in an environment's directory.
const (
	envFile      = "env.json"
	lockFile     = "lock"
	processesDir = "processes"
)

// Env is a running environment. It is stored as JSON in DIR/env.json.
type Env struct {
	// Clouddriver is nil in an environment without one.
	Clouddriver *Clouddriver `json:"clouddriver"`
	// Clouddrivers lists all Clouddrivers, starting with Clouddriver. Clouddrivers[n] uses Bridges[n].
	Clouddrivers []Clouddriver `json:"clouddrivers"`
	MySQL        MySQLServer   `json:"mysql"`
	// CacheRedis is the HOST:PORT of Clouddriver's Redis server. It is empty unless Options.Cache is RedisCache.
	CacheRedis string `json:"cacheRedis,omitempty"`
	// Orca, Gate, Fiat and Front50 are nil unless the environment runs the real service.
	Orca    *Service `json:"orca,omitempty"`
	Gate    *Service `json:"gate,omitempty"`
	Fiat    *Service `json:"fiat,omitempty"`
	Front50 *Service `json:"front50,omitempty"`
	// Deck is nil in an environment without one.
	Deck *Deck `json:"deck,omitempty"`
	// Users maps the names of Fiat's users to their roles.
	Users map[string][]string `json:"users,omitempty"`
	// Vault is nil in an environment without one.
	Vault    *VaultServer  `json:"vault,omitempty"`
	Clusters []KubeCluster `json:"clusters"`
	// ClusterKind is one of ClusterKinds. It is empty if the environment started no cluster.
	ClusterKind string   `json:"clusterKind,omitempty"`
	Bridges     []Bridge `json:"bridges"`
	Agents      []Agent  `json:"agents"`
	// Node is nil unless the environment started a real node.
	Node *Node `json:"node,omitempty"`
	// Network is nil unless Options.Network is set.
	Network *Network `json:"network,omitempty"`
	// Kubectl is the path of the kubectl binary.
	Kubectl string `json:"kubectl"`

	dir            string
	table          *process.Table
	diesWithParent bool
	mu             sync.Mutex // serializes calls to update
}

// Clouddriver describes a running Clouddriver. URL is the base of its REST API.
type Clouddriver struct {
	URL     string `json:"url"`
	Version string `json:"version"`
	PID     int    `json:"pid"`
	Log     string `json:"log"`
}

// MySQLServer describes the database server, which can also be PostgreSQL. DSN belongs to a user with all privileges,
// and OpenDatabase accepts it.
type MySQLServer struct {
	DSN string `json:"dsn"`
	PID int    `json:"pid"`
}

// KubeCluster describes a cluster. Kubeconfig has admin credentials, which neither Clouddriver nor a bridge receives.
type KubeCluster struct {
	Name       string `json:"name"`
	Kubeconfig string `json:"kubeconfig"`
	// Account is the account that the agent serves, if any. StockAccount is the account that Clouddriver's built-in
	// provider serves with kubectl.
	Account      string `json:"account"`
	StockAccount string `json:"stockAccount"`
	// Namespace is the default namespace of Kubeconfig and of both accounts, and Image is a busybox image that the
	// cluster can pull. Both are empty except in a NodeCluster.
	Namespace string `json:"namespace,omitempty"`
	Image     string `json:"image,omitempty"`
}

// Bridge describes a running bridge. Admin and Plugin are base URLs, Agents is HOST:PORT, and Metrics is the Prometheus
// scrape URL.
type Bridge struct {
	Admin            string `json:"admin"`
	Metrics          string `json:"metrics"`
	Agents           string `json:"agents"`
	Plugin           string `json:"plugin"`
	PluginSecretFile string `json:"pluginSecretFile"`
	AdminTokenFile   string `json:"adminTokenFile"`
	CAFile           string `json:"caFile"`
	PID              int    `json:"pid"`
	Log              string `json:"log"`
}

// Agent describes a running agent. Config is the path of its armory-agent.yml, and Metrics is the Prometheus scrape
// URL.
type Agent struct {
	Cluster string `json:"cluster"`
	Admin   string `json:"admin"`
	Metrics string `json:"metrics"`
	Config  string `json:"config"`
	PID     int    `json:"pid"`
	Log     string `json:"log"`
}

// Dir returns the environment's directory.
func (e *Env) Dir() string { return e.dir }

// Open returns the environment that was started in dir.
func Open(dir string) (*Env, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	content, err := os.ReadFile(filepath.Join(dir, envFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("no environment is up in %s", dir)
	}
	if err != nil {
		return nil, err
	}
	e := &Env{dir: dir}
	if err := json.Unmarshal(content, e); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, envFile), err)
	}
	e.table, err = process.OpenTable(filepath.Join(dir, processesDir))
	return e, err
}

// write saves e to env.json atomically.
func (e *Env) write() error {
	content, err := json.MarshalIndent(e, "", "  ")
	if err != nil {
		return err
	}
	path := filepath.Join(e.dir, envFile)
	if err := os.WriteFile(path+".part", append(content, '\n'), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".part", path)
}

// lockDir prevents two processes from changing an environment concurrently.
func lockDir(dir string) (unlock func(), err error) {
	file, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = file.Close()
		return nil, fmt.Errorf("another testenv command is running in %s", dir)
	}
	return func() { _ = file.Close() }, nil
}

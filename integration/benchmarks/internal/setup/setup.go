// Package setup starts and stops what several benchmarks need: fake clusters, agent tokens and the agent-fleet process.
//
// Nothing that it starts stops when a context is canceled. The benchmark stops it, usually through a Cleanups, so that
// an interrupted run shuts down in the same order as a complete one.
package setup

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"connectrpc.com/connect"
	"go.yaml.in/yaml/v3"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// BridgeMemoryLimitMiB is the memory limit of the bridge container in the manifests in operator/.
const BridgeMemoryLimitMiB = 640

// Cleanups is a stack of cleanup functions. The zero value is ready to use.
type Cleanups []func() error

// Add registers a cleanup function.
func (c *Cleanups) Add(cleanup func() error) { *c = append(*c, cleanup) }

// Run calls the registered functions in reverse order, removes them, and returns all their errors.
func (c *Cleanups) Run() (err error) {
	for _, cleanup := range slices.Backward(*c) {
		err = errors.Join(err, cleanup())
	}
	*c = nil
	return err
}

// StartClusters starts an empty fleet of fake API servers that runs until cleanups are run.
func StartClusters(ctx context.Context, cleanups *Cleanups) (*fakekube.Fleet, error) {
	fleet, err := fakekube.New()
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan error, 1)
	go func() { done <- fleet.Run(ctx) }()
	cleanups.Add(func() error { stop(); return <-done })
	return fleet, nil
}

// WriteKubeconfig writes the cluster's kubeconfig to file.
func WriteKubeconfig(cluster *fakekube.Cluster, file string) error {
	kubeconfig, err := cluster.Kubeconfig()
	if err != nil {
		return err
	}
	return os.WriteFile(file, kubeconfig, 0o600)
}

// WriteFleetToken creates a token for the accounts "fleet-*", writes it to file, and returns the token's ID.
func WriteFleetToken(ctx context.Context, env *testenv.Env, file string) (id string, err error) {
	client, err := env.Bridges[0].AdminClient()
	if err != nil {
		return "", err
	}
	token, err := client.CreateToken(ctx,
		connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{"fleet-*"}, Description: "bench"}))
	if err != nil {
		return "", err
	}
	return token.Msg.GetId(), os.WriteFile(file, []byte(token.Msg.GetToken()), 0o600)
}

// ReadCAPin returns the pin with which agents verify the bridges of an environment.
func ReadCAPin(env *testenv.Env) (string, error) {
	text, err := os.ReadFile(env.Agents[0].Config)
	if err != nil {
		return "", err
	}
	var config struct {
		Clouddriver struct {
			TLS struct {
				Pin string `yaml:"pin"`
			} `yaml:"tls"`
		} `yaml:"clouddriver"`
	}
	if err := yaml.Unmarshal(text, &config); err != nil {
		return "", err
	}
	return config.Clouddriver.TLS.Pin, nil
}

// StartAgents starts the agent-fleet binary from the directory of the running executable, and appends its output to
// fleet.log in dir. The caller must stop the process and wait for it.
func StartAgents(dir string, args ...string) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	log, err := os.OpenFile(filepath.Join(dir, "fleet.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	cmd := exec.Command(filepath.Join(filepath.Dir(self), "agent-fleet"), args...)
	cmd.Stdout, cmd.Stderr = log, log
	// With the default GOGC, the garbage collector would run continuously while hundreds of agents start.
	cmd.Env = append(os.Environ(), "GOGC=400")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return cmd, nil
}

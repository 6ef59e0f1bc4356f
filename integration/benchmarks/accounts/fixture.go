package accounts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"connectrpc.com/connect"
	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// fixture is a test environment whose agent serves as many fake clusters as a scenario needs.
type fixture struct {
	options

	dir      string
	env      *testenv.Env
	fleet    *fakekube.Fleet
	admin    adminv1connect.AdminServiceClient
	cleanups setup.Cleanups
	results  []result
	// baselineStart is Clouddriver's startup time with a single account.
	baselineStart time.Duration
	// stockStartPerAccount is the startup time that each account of the built-in provider adds, or 0 if it was not
	// measured.
	stockStartPerAccount time.Duration
	// servedAccounts and lateAccounts are the configuration entries of reachable accounts. currentAccounts are the
	// entries in the agent's current configuration.
	servedAccounts, lateAccounts, currentAccounts []any
}

func newFixture(ctx context.Context, s options) (*fixture, error) {
	p := &fixture{options: s}
	if err := p.setUp(ctx); err != nil {
		return nil, p.close(err)
	}
	return p, nil
}

func (p *fixture) setUp(ctx context.Context) (err error) {
	if p.dir, err = os.MkdirTemp("", "fairlead-bench-accounts-"); err != nil {
		return err
	}
	p.cleanups.Add(func() error { return os.RemoveAll(p.dir) })
	if p.fleet, err = setup.StartClusters(ctx, &p.cleanups); err != nil {
		return err
	}
	first, err := p.newAccount("first")
	if err != nil {
		return err
	}
	p.env, err = testenv.Up(ctx, testenv.Options{
		Dir: filepath.Join(p.dir, "env"), Clouddriver: p.clouddriver, WithoutCluster: true, DiesWithParent: true,
		ConfigureBridge: logWarningsOnly("log"),
		ConfigureAgent: func(config map[string]any) {
			config["kubernetes"].(map[string]any)["accounts"] = []any{first}
			logWarningsOnly("logging")(config)
		},
	})
	if err != nil {
		return err
	}
	p.cleanups.Add(func() error { return p.env.Down(context.WithoutCancel(ctx)) })
	if p.admin, err = p.env.Bridges[0].AdminClient(); err != nil {
		return err
	}
	token, err := p.admin.CreateToken(ctx, connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{"*"}}))
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(filepath.Dir(p.env.Agents[0].Config), "token"), []byte(token.Msg.GetToken()),
		0o600); err != nil {
		return err
	}
	return p.env.Restart(ctx, "agent", 0, false)
}

func logWarningsOnly(section string) func(map[string]any) {
	return func(config map[string]any) { config[section] = map[string]any{"level": "warn", "format": "text"} }
}

// close runs the cleanups in reverse order and joins their errors with err.
func (p *fixture) close(err error) error { return errors.Join(err, p.cleanups.Run()) }

// newAccount creates a cluster with one application and returns its account entry. Only one kind is cached, so that two
// thousand accounts fit on one machine. This makes no difference to Clouddriver.
func (p *fixture) newAccount(name string) (map[string]any, error) {
	c := p.fleet.Add(name)
	c.Populate(fakekube.Population{Applications: 1, Pods: 1, Namespaces: 3, Bytes: 1024})
	content, err := c.Kubeconfig()
	if err != nil {
		return nil, err
	}
	return p.accountEntry(name, content)
}

func (p *fixture) accountEntry(name string, kubeconfig []byte) (map[string]any, error) {
	file := filepath.Join(p.dir, name+".kubeconfig")
	return map[string]any{"name": name, "kubeconfigFile": file, "kinds": []any{"deployment"}},
		os.WriteFile(file, kubeconfig, 0o600)
}

// declareAccounts replaces the accounts in the agent configuration.
func (p *fixture) declareAccounts(accounts []any) error {
	content, err := os.ReadFile(p.env.Agents[0].Config)
	if err != nil {
		return err
	}
	config := map[string]any{}
	if err := yaml.Unmarshal(content, &config); err != nil {
		return err
	}
	config["kubernetes"].(map[string]any)["accounts"] = accounts
	if content, err = yaml.Marshal(config); err != nil {
		return err
	}
	tmpFile := p.env.Agents[0].Config + ".part"
	if err := os.WriteFile(tmpFile, content, 0o600); err != nil {
		return err
	}
	return os.Rename(tmpFile, p.env.Agents[0].Config)
}

// waitTimeout limits each wait for all accounts.
const waitTimeout = 15 * time.Minute

// awaitBridge waits until the bridge has exactly the given number of accounts, and at least reached of them have
// contacted their clusters.
func (p *fixture) awaitBridge(ctx context.Context, accounts, reached int) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	return testenv.Wait(ctx, func(ctx context.Context) error {
		resp, err := p.admin.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
		if err != nil {
			return err
		}
		seen := 0
		for _, a := range resp.Msg.GetAccounts() {
			if a.GetServerVersion() != "" {
				seen++
			}
		}
		if n := len(resp.Msg.GetAccounts()); n != accounts || seen < reached {
			return fmt.Errorf("the bridge has %d accounts and has seen %d; %d and %d are wanted", n, seen, accounts,
				reached)
		}
		return nil
	})
}

// checkAccountCount returns an error unless Clouddriver lists exactly want accounts.
func (p *fixture) checkAccountCount(ctx context.Context, want int) error {
	names, err := p.env.REST().Accounts(ctx)
	if err == nil && len(names) != want {
		err = fmt.Errorf("clouddriver lists %d accounts of %d", len(names), want)
	}
	return err
}

// startClouddriver starts Clouddriver without its saved account list, and returns the time until it lists the given
// number of accounts.
func (p *fixture) startClouddriver(ctx context.Context, accounts int) (time.Duration, error) {
	if err := os.RemoveAll(filepath.Join(p.env.Dir(), "clouddriver", "plugin-state", "accounts.json")); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	began := time.Now()
	healthy := make(chan error, 1)
	go func() { healthy <- p.env.Start(ctx, "clouddriver", 0) }()
	err := testenv.Wait(ctx, func(ctx context.Context) error { return p.checkAccountCount(ctx, accounts) })
	took := time.Since(began)
	return took, errors.Join(err, <-healthy)
}

// medianStartTime restarts Clouddriver several times and returns the median startup time.
func (p *fixture) medianStartTime(ctx context.Context, accounts int) (time.Duration, error) {
	var all []time.Duration
	for range p.rounds {
		if err := p.env.Stop(ctx, "clouddriver", 0, false); err != nil {
			return 0, err
		}
		took, err := p.startClouddriver(ctx, accounts)
		if err != nil {
			return 0, err
		}
		all = append(all, took)
	}
	slices.Sort(all)
	logf("starts with %d accounts: %v", accounts, all)
	return all[len(all)/2], nil
}

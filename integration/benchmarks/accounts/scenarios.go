package accounts

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.yaml.in/yaml/v3"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/internal/testing/unreachable"
	"github.com/fairlead/fairlead/testenv"
)

// These are the targets of the scenarios.
const (
	maxStartTime       = 25 * time.Second
	maxPluginStartTime = 15 * time.Second
	maxAddAccountTime  = 5 * time.Second
)

func (p *fixture) measureBaselineStart(ctx context.Context) (err error) {
	logf("Clouddriver starts with one account")
	if p.baselineStart, err = p.medianStartTime(ctx, 1); err != nil {
		return err
	}
	p.record(result{name: "a cold Clouddriver starts and lists 1 account", measured: formatSeconds(p.baselineStart)})
	return nil
}

// measureStockStart measures the startup time that the built-in provider needs for each account, for which it runs a
// kubectl process.
func (p *fixture) measureStockStart(ctx context.Context) error {
	if p.stockAccounts == 0 {
		return nil
	}
	file := filepath.Join(p.env.Dir(), "clouddriver", "config", "clouddriver.yml")
	before, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	config := map[string]any{}
	if err := yaml.Unmarshal(before, &config); err != nil {
		return err
	}
	var accounts []any
	for n := range p.stockAccounts {
		entry, err := p.newAccount(fmt.Sprintf("stock-%03d", n))
		if err != nil {
			return err
		}
		accounts = append(accounts, map[string]any{"name": entry["name"], "kubeconfigFile": entry["kubeconfigFile"],
			"kubectlExecutable": p.env.Kubectl,
			"kinds":             entry["kinds"], "checkPermissionsOnStartup": false, "metrics": false})
	}
	config["kubernetes"].(map[string]any)["accounts"] = accounts
	content, err := yaml.Marshal(config)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file, content, 0o600); err != nil {
		return err
	}
	logf("Clouddriver starts with %d stock accounts", p.stockAccounts)
	took, err := p.medianStartTime(ctx, 1+p.stockAccounts)
	if err != nil {
		return err
	}
	p.stockStartPerAccount = max(took-p.baselineStart, 0) / time.Duration(p.stockAccounts)
	return os.WriteFile(file, before, 0o600)
}

// measureColdStarts starts Clouddriver in three states: with all accounts connected, with some accounts disconnected or
// never reached, and with no agent.
func (p *fixture) measureColdStarts(ctx context.Context) error {
	logf("%d clusters are made", p.accounts)
	for n := range p.accounts - p.neverReached {
		entry, err := p.newAccount(fmt.Sprintf("fleet-%04d", n))
		if err != nil {
			return err
		}
		p.servedAccounts = append(p.servedAccounts, entry)
	}
	for n := range p.neverReached {
		entry, err := p.newAccount(fmt.Sprintf("late-%04d", n))
		if err != nil {
			return err
		}
		p.lateAccounts = append(p.lateAccounts, entry)
	}
	all := append(append([]any{}, p.servedAccounts...), p.lateAccounts...)
	if err := p.declareAndWait(ctx, all, len(all), len(all)); err != nil {
		return err
	}
	if err := p.measureColdStart(ctx, "", maxStartTime); err != nil {
		return err
	}

	// Replace the last accounts with ones whose clusters were never reached. Disconnect some others by removing them
	// from the agent configuration while the agent is stopped.
	closed, socket, err := unreachable.Reserve()
	if err != nil {
		return err
	}
	defer socket.Close()
	unreached, err := clientcmd.Write(api.Config{
		Clusters:       map[string]*api.Cluster{"c": {Server: "https://" + closed}},
		AuthInfos:      map[string]*api.AuthInfo{"u": {Token: "t"}},
		Contexts:       map[string]*api.Context{"c": {Cluster: "c", AuthInfo: "u"}},
		CurrentContext: "c",
	})
	if err != nil {
		return err
	}
	absent := int(p.disconnectedRatio * float64(p.accounts))
	present := append([]any{}, p.servedAccounts[absent:]...)
	for n := range p.neverReached {
		entry, err := p.accountEntry(fmt.Sprintf("never-%04d", n), unreached)
		if err != nil {
			return err
		}
		present = append(present, entry)
	}
	if err := p.declareAndWait(ctx, p.servedAccounts, len(p.servedAccounts), len(p.servedAccounts)); err != nil {
		return err
	}
	if err := p.env.Stop(ctx, "agent", 0, false); err != nil {
		return err
	}
	if err := p.declareAccounts(present); err != nil {
		return err
	}
	if err := p.env.Start(ctx, "agent", 0); err != nil {
		return err
	}
	if err := p.awaitBridge(ctx, p.accounts, len(p.servedAccounts)); err != nil {
		return err
	}
	if err := p.measureColdStart(ctx, fmt.Sprintf(", %d of them absent and %d never seen", absent, p.neverReached),
		maxStartTime); err != nil {
		return err
	}
	p.currentAccounts = present

	if err := p.env.Stop(ctx, "agent", 0, false); err != nil {
		return err
	}
	if err := p.measureColdStart(ctx, ", without any agent (the seam alone)", maxPluginStartTime); err != nil {
		return err
	}
	return p.env.Start(ctx, "agent", 0)
}

func (p *fixture) declareAndWait(ctx context.Context, accounts []any, listed, reached int) error {
	if err := p.declareAccounts(accounts); err != nil {
		return err
	}
	return p.awaitBridge(ctx, listed, reached)
}

func (p *fixture) measureColdStart(ctx context.Context, suffix string, limit time.Duration) error {
	logf("Clouddriver starts with %d accounts%s", p.accounts, suffix)
	took, err := p.medianStartTime(ctx, p.accounts)
	if err != nil {
		return err
	}
	overhead := max(took-p.baselineStart, 0)
	l := result{
		name:     fmt.Sprintf("%d accounts listed by a cold Clouddriver%s, beyond its own start", p.accounts, suffix),
		measured: formatSeconds(overhead),
		target:   "≤ " + formatSeconds(limit),
		verdict:  verdictFor(overhead, limit),
	}
	if p.stockStartPerAccount > 0 {
		stock := p.stockStartPerAccount * time.Duration(p.accounts)
		l.baseline = fmt.Sprintf("stock: %s for %d, %s at that rate",
			formatSeconds(p.stockStartPerAccount*time.Duration(p.stockAccounts)), p.stockAccounts, formatSeconds(stock))
		if overhead > time.Second { // anything less is within the variation between starts
			l.ratio = fmt.Sprintf("%.0f×", float64(stock)/float64(overhead))
		}
	}
	p.record(l)
	return nil
}

// measureAddAccount measures the time to add one account to the full fleet.
func (p *fixture) measureAddAccount(ctx context.Context) error {
	if err := p.awaitBridge(ctx, p.accounts, len(p.servedAccounts)); err != nil {
		return err
	}
	var slowest time.Duration
	for n := range 5 {
		entry, err := p.newAccount(fmt.Sprintf("added-%d", n))
		if err != nil {
			return err
		}
		p.currentAccounts = append(p.currentAccounts, entry)
		began := time.Now()
		if err := p.declareAccounts(p.currentAccounts); err != nil {
			return err
		}
		name := entry["name"].(string)
		waitCtx, cancel := context.WithTimeout(ctx, 2*time.Minute)
		err = testenv.Wait(waitCtx, func(ctx context.Context) error {
			return p.env.REST().Get(ctx, "/credentials/"+name, nil)
		})
		cancel()
		if err != nil {
			return err
		}
		took := time.Since(began)
		logf("%s was there after %s", name, took.Round(time.Millisecond))
		slowest = max(slowest, took)
	}
	p.record(result{
		name: fmt.Sprintf("one account added among %d, from the agent's file to Clouddriver, slowest of 5",
			p.accounts),
		measured: formatSeconds(slowest),
		baseline: "stock: its next start",
		target:   "≤ " + formatSeconds(maxAddAccountTime),
		verdict:  verdictFor(slowest, maxAddAccountTime),
	})
	return nil
}

func formatSeconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

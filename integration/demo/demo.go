package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

const (
	namespace   = "shop"
	demoTimeout = 5 * time.Minute
)

// runDemo runs the demo with a Clouddriver.
func runDemo(ctx context.Context, env *testenv.Env) error {
	ctx, cancel := context.WithTimeout(ctx, demoTimeout)
	defer cancel()
	cluster := env.Clusters[0]
	kube, err := env.Kube(0)
	if err != nil {
		return err
	}
	fmt.Println()
	printStep("account", fmt.Sprintf("Clouddriver %s has the account %q. Only the agent has credentials for the cluster.",
		env.Clouddriver.Version, cluster.Account))
	newStory := func(account, app string) *scenario.Application {
		return &scenario.Application{REST: env.REST(), Kube: kube, Account: account, App: app, Namespace: namespace}
	}
	if _, err := runScenario(ctx, newStory(cluster.Account, "storefront"), true); err != nil {
		return err
	}
	if err := showBrokenDeploy(ctx, env); err != nil {
		return err
	}
	if cluster.StockAccount == "" {
		printProcesses(env)
		printStep("", "To compare with the built-in provider, use COMPARE=1 make demo (two more minutes).")
		return nil
	}
	printStep("built-in", fmt.Sprintf("Repeating the deploy on account %q, which uses kubectl and polling:", cluster.StockAccount))
	stop := startProgress("waiting for the built-in provider, which polls every 30 s")
	stock, err := runScenario(ctx, newStory(cluster.StockAccount, "stockfront"), false)
	stop()
	if err != nil {
		return err
	}
	summary := func(t stepDurations) string {
		return fmt.Sprintf("deploy took %s, %d instances healthy in Spinnaker after %s, cache lag %s",
			formatDuration(t.task), replicas, formatDuration(t.views), formatDuration(t.change))
	}
	printStep("", summary(stock))
	// Repeat the deploy, because Clouddriver's first deploy takes seconds with any provider.
	agent, err := runScenario(ctx, newStory(cluster.Account, "storefront2"), false)
	if err != nil {
		return err
	}
	printStep("agent", "Repeated with a warm Clouddriver: "+summary(agent))
	printStep("result", fmt.Sprintf("The agent deployed %.1f× as fast, and changes appeared %.0f× as fast.",
		ratio(stock.task, agent.task), ratio(stock.change, agent.change)))
	printProcesses(env)
	return nil
}

// startProgress prints a progress message every ten seconds until stop is called.
func startProgress(what string) (stop func()) {
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		began := time.Now()
		t := time.NewTicker(10 * time.Second)
		defer t.Stop()
		for {
			select {
			case <-done:
				return
			case <-t.C:
				fmt.Fprintf(os.Stderr, "%s, %s so far\n", what, time.Since(began).Round(time.Second))
			}
		}
	}()
	return func() {
		close(done)
		<-ended
	}
}

const replicas = 3

// stepDurations holds the duration of each step of the scenario.
type stepDurations struct{ task, views, change time.Duration }

func runScenario(ctx context.Context, s *scenario.Application, verbose bool) (stepDurations, error) {
	var t stepDurations
	var err error
	report := func(heading, text string) {
		if verbose {
			printStep(heading, text)
		}
	}
	if err = s.EnsureNamespace(ctx); err != nil {
		return t, err
	}
	report("deploy", fmt.Sprintf("Deploying %q (Deployment, Service, ConfigMap) with POST /kubernetes/ops", s.App))
	if t.task, err = s.Deploy(ctx, s.Manifests(replicas, "one")...); err != nil {
		return t, err
	}
	report("task", "Succeeded in "+formatDuration(t.task))
	v, after, err := s.AwaitViews(ctx, scenario.Running(replicas))
	if err != nil {
		return t, err
	}
	t.views = after
	report("cache", fmt.Sprintf("After %s, Spinnaker shows %s, %s and %d healthy instances", formatDuration(after), v.ServerGroups[0],
		v.LoadBalancers[0], v.Up))
	if err = s.SetLabel(ctx, "changed"); err != nil {
		return t, err
	}
	if t.change, err = s.AwaitLabel(ctx, "changed"); err != nil {
		return t, err
	}
	report("change", "A direct change in the cluster appeared in Spinnaker after "+formatDuration(t.change))
	return t, nil
}

func formatDuration(d time.Duration) string {
	if d >= 10*time.Second {
		return d.Round(100 * time.Millisecond).String()
	}
	return fmt.Sprintf("%d ms", d.Milliseconds())
}

func ratio(a, b time.Duration) float64 { return float64(a) / float64(max(b, time.Millisecond)) }

// printProcesses prints the processes of the bridges and of the first cluster's agent.
func printProcesses(env *testenv.Env) {
	for _, b := range env.Bridges {
		printStep("bridge", fmt.Sprintf("PID %d, %s, listening for agents on %s and for the plugin on %s", b.PID,
			scenario.ResidentMemory(b.PID), b.Agents, b.Plugin))
	}
	a := env.Agents[0]
	printStep("agent", fmt.Sprintf("PID %d, %s, one outbound connection", a.PID, scenario.ResidentMemory(a.PID)))
}

// runDemoWithoutClouddriver runs the parts of the demo that need only the bridge.
func runDemoWithoutClouddriver(ctx context.Context, env *testenv.Env) error {
	ctx, cancel := context.WithTimeout(ctx, demoTimeout)
	defer cancel()
	cluster := env.Clusters[0]
	kube, err := env.Kube(0)
	if err != nil {
		return err
	}
	s := &scenario.Application{Kube: kube, Account: cluster.Account, App: "storefront", Namespace: namespace}
	if err := s.EnsureNamespace(ctx); err != nil {
		return err
	}
	fmt.Println()
	printStep("account", fmt.Sprintf("Connected %q. Only the agent has credentials for the cluster.", cluster.Account))
	// The account reaches the bridge shortly after its agent is ready.
	if err := testenv.Wait(ctx, func(ctx context.Context) error {
		_, err := kubectl(ctx, env, cluster.Account, nil, "get", "namespace", namespace, "-o", "json")
		return err
	}); err != nil {
		return err
	}
	began := time.Now()
	for _, m := range s.Manifests(replicas, "one") {
		if _, err := kubectl(ctx, env, cluster.Account, m, "apply", "-o", "json", "-f", "-"); err != nil {
			return err
		}
	}
	printStep("deploy", fmt.Sprintf(
		"Deployed %q (Deployment, Service, ConfigMap) through the agent in %s", s.App,
		formatDuration(time.Since(began))))
	if err := showCache(ctx, env, s); err != nil {
		return err
	}
	if err := showBrokenDeploy(ctx, env); err != nil {
		return err
	}
	printProcesses(env)
	return nil
}

// showCache prints the cached state of the application, and how soon a change reaches the cache.
func showCache(ctx context.Context, env *testenv.Env, s *scenario.Application) error {
	tables, err := openCacheReader(env, s.Account, s.App)
	if err != nil {
		return err
	}
	defer tables.close()
	seen, took, err := tables.await(ctx, func(p *appSnapshot) error {
		if p.readyPods != replicas || p.deploymentReady != replicas {
			return fmt.Errorf("%d of %d pods are ready in Clouddriver's tables", p.readyPods, replicas)
		}
		if p.replicaSetReady != replicas || p.services == 0 {
			return errors.New("the ReplicaSet or the Service is not up to date in Clouddriver's tables")
		}
		return nil
	})
	if err != nil {
		return err
	}
	printStep("cache", fmt.Sprintf("After %s, Clouddriver's cache, which Deck displays, contains:", formatDuration(took)))
	for _, line := range seen.lines {
		printStep("", "  "+line)
	}
	if err := s.SetLabel(ctx, "changed"); err != nil {
		return err
	}
	_, took, err = tables.await(ctx, func(p *appSnapshot) error {
		if p.label != "changed" {
			return errors.New("the Service's row does not have its new label yet")
		}
		return nil
	})
	if err != nil {
		return err
	}
	printStep("change", "A direct change in the cluster reached the cache after "+formatDuration(took))
	return nil
}

// kubectl runs "fairlead kubectl" with a manifest on standard input.
func kubectl(ctx context.Context, env *testenv.Env, account string, manifest map[string]any,
	arguments ...string) (string, error) {
	b := env.Bridges[0]
	cli, err := findCLI()
	if err != nil {
		return "", err
	}
	args := append([]string{"--bridge", b.Admin, "--token-file", b.AdminTokenFile, "kubectl", account, "--"},
		arguments...)
	command := exec.CommandContext(ctx, cli, args...)
	stdin, err := json.Marshal(manifest)
	if err != nil {
		return "", err
	}
	command.Stdin = bytes.NewReader(stdin)
	out, err := command.Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return "", fmt.Errorf("fairlead kubectl: %s", exit.Stderr)
	}
	return string(out), err
}

// findCLI returns the path of the fairlead CLI, which "make demo" puts next to this program.
func findCLI() (string, error) {
	self, err := os.Executable()
	return filepath.Join(filepath.Dir(self), "fairlead"), err
}

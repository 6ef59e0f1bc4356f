package main

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/scenario"
)

// changedLabel is the value of the label that the demo changes directly in the cluster.
const changedLabel = "changed"

// comparison deploys the same application to one cluster through an agent account and a built-in account.
type comparison struct {
	*demo

	agent, builtIn *scenario.Application
	changedAt      time.Time
}

func (d *demo) newComparison(ctx context.Context) (*comparison, error) {
	kube, err := d.env.Kube(0)
	if err != nil {
		return nil, err
	}
	newApplication := func(account, name string) *scenario.Application {
		return &scenario.Application{REST: d.env.REST(), Kube: kube, Account: account, App: name, Namespace: namespace}
	}

	cluster := d.env.Clusters[0]
	c := &comparison{demo: d, agent: newApplication(cluster.Account, "storefront"),
		builtIn: newApplication(cluster.StockAccount, "outlet")}
	return c, c.agent.EnsureNamespace(ctx)
}

// showStageTimes prints how long a Deploy stage takes on each account.
func (c *comparison) showStageTimes(ctx context.Context) error {
	fmt.Fprintln(c.out)
	c.printStep("accounts", fmt.Sprintf("%q uses an agent. %q is a built-in account for the same cluster.",
		c.agent.Account, c.builtIn.Account))
	c.printStep("pipeline", "Deploying two releases of a Deployment, a Service and a ConfigMap to each account")

	// The first release is not timed, because the first pipeline loads the classes of Orca and Clouddriver.
	if _, _, err := c.deployToBoth(ctx, "one"); err != nil {
		return err
	}
	agentTime, builtInTime, err := c.deployToBoth(ctx, "two")
	if err != nil {
		return err
	}
	c.printStep("stage", fmt.Sprintf("The second Deploy stage took %s with the agent, and %s with kubectl.",
		formatDuration(agentTime), formatDuration(builtInTime)))

	views, _, err := c.agent.AwaitViews(ctx, scenario.Running(replicas))
	if err != nil {
		return err
	}
	c.printStep("views", fmt.Sprintf("Spinnaker shows %s, %s and %d healthy instances.", views.Managers[0],
		views.LoadBalancers[0], views.Up))
	return nil
}

// deployToBoth runs a pipeline on both accounts at the same time, and returns the durations of their stages.
func (c *comparison) deployToBoth(ctx context.Context, release string) (agent, builtIn time.Duration, err error) {
	pipelines, ctx := errgroup.WithContext(ctx)
	for app, duration := range map[*scenario.Application]*time.Duration{c.agent: &agent, c.builtIn: &builtIn} {
		pipelines.Go(func() error {
			stage := orca.DeployStage(app.Account, app.App, app.Manifests(replicas, release)...)
			execution, err := c.orca.RunToSuccess(ctx, app.App, stage)
			if err != nil {
				return err
			}
			*duration = execution.Stage(0).Duration()
			return nil
		})
	}
	err = pipelines.Wait()
	return agent, builtIn, err
}

// changeCluster changes a Service directly in the cluster, and prints how soon the agent account shows the change.
func (c *comparison) changeCluster(ctx context.Context) error {
	if err := c.agent.SetLabel(ctx, changedLabel); err != nil {
		return err
	}
	c.changedAt = time.Now()

	lag, err := c.agent.AwaitLabel(ctx, changedLabel)
	if err != nil {
		return err
	}
	c.printStep("cache lag", "A direct change in the cluster appeared in Spinnaker after "+formatDuration(lag)+
		" with the agent.")
	return nil
}

// showBuiltInLag prints how soon the built-in account shows the change of changeCluster.
func (c *comparison) showBuiltInLag(ctx context.Context) error {
	sameApplication := *c.agent
	sameApplication.Account = c.builtIn.Account
	if _, err := sameApplication.AwaitLabel(ctx, changedLabel); err != nil {
		return err
	}
	c.printStep("", "The same change appeared after "+formatDuration(time.Since(c.changedAt))+
		" with polling, which runs every 30 s.")
	return nil
}

package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/scenario"
)

// deployGoodRelease creates a group of five clusters, and rolls out the first release.
func (d *demo) deployGoodRelease(ctx context.Context, fleet *scenario.Fleet) error {
	if err := fleet.SetGroup(ctx, true); err != nil {
		return err
	}
	_, err := d.orca.RunToSuccess(ctx, scenario.FleetApp, fleetStage(scenario.GoodImage))
	return err
}

func fleetStage(image string) map[string]any {
	return orca.DeployStage(scenario.FleetGroup, scenario.FleetApp, scenario.FleetManifest(image))
}

// showFleetRollout shows the good release, and deploys a bad one. It returns an error unless the clusters' API servers
// show that the bad release reached only the canary and was rolled back.
func (d *demo) showFleetRollout(ctx context.Context, fleet *scenario.Fleet) error {
	fmt.Fprintln(d.out)
	d.printStep("group", fmt.Sprintf("Deployed %q to the group %q: five simulated clusters, with %s as the canary",
		scenario.FleetApp, scenario.FleetGroup, scenario.FleetCanary))
	before, err := fleet.AwaitGoodRelease(ctx)
	if err != nil {
		return err
	}
	d.printStep("values", "One manifest gave each cluster its own host name and replicas:")
	for _, s := range before {
		d.printStep("", fmt.Sprintf("  %s  HOST=%s  replicas=%d", s.Account, s.Host(), *s.Deployment.Spec.Replicas))
	}
	return d.showBadRelease(ctx, fleet, before)
}

func (d *demo) showBadRelease(ctx context.Context, fleet *scenario.Fleet, before []scenario.MemberState) error {
	diff, err := fleet.Diff(ctx, scenario.BadImage)
	if err != nil {
		return err
	}
	d.printStep("diff", "fairlead diff shows what the next release would change:")
	d.printIndented(diff)
	d.printStep("rollout", "Deploying that release, whose container crashes:")
	execution, err := d.orca.Run(ctx, scenario.FleetApp, fleetStage(scenario.BadImage))
	if err != nil {
		return err
	}
	if execution.Status == orca.Succeeded {
		return errors.New("the rollout of a crashing image succeeded")
	}
	d.printIndented(execution.ErrorText())
	after, err := fleet.AwaitGoodRelease(ctx)
	if err != nil {
		return err
	}
	if err := scenario.CheckRolledBack(before, after); err != nil {
		return err
	}
	d.printStep("rollback", "Each cluster's API server confirms the result:")
	for _, s := range after {
		result := "never changed"
		if s.HadBadImage {
			result = "rolled back"
		}
		d.printStep("", fmt.Sprintf("  %s  %s  %d of %d ready  %s", s.Account, s.Image(),
			s.Deployment.Status.ReadyReplicas, *s.Deployment.Spec.Replicas, result))
	}
	return nil
}

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// showFleetRollout deploys a good release and then a bad one to a group of five clusters. It returns an error unless
// the clusters' API servers show that the bad release reached only the canary and was rolled back.
func showFleetRollout(ctx context.Context, env *testenv.Env) error {
	ctx, cancel := context.WithTimeout(ctx, demoTimeout)
	defer cancel()
	cli, err := findCLI()
	if err != nil {
		return err
	}
	fleet := &scenario.Fleet{Env: env, CLI: cli}
	if err := fleet.SetGroup(ctx, true); err != nil {
		return err
	}
	fmt.Println()
	printStep("group", fmt.Sprintf("Deploying %q to the group %q: five embedded clusters, with %s as the canary",
		scenario.FleetApp, scenario.FleetGroup, scenario.FleetCanary))
	if failure, err := fleet.Deploy(ctx, scenario.GoodImage); err != nil {
		return err
	} else if failure != "" {
		return errors.New(failure)
	}
	before, err := fleet.AwaitGoodRelease(ctx)
	if err != nil {
		return err
	}
	printStep("values", "One manifest gave each cluster its own host name and replicas:")
	for _, s := range before {
		printStep("", fmt.Sprintf("  %s  HOST=%s  replicas=%d", s.Account, s.Host(), *s.Deployment.Spec.Replicas))
	}
	return showBadRelease(ctx, fleet, before)
}

func showBadRelease(ctx context.Context, fleet *scenario.Fleet, before []scenario.MemberState) error {
	diff, err := fleet.Diff(ctx, scenario.BadImage)
	if err != nil {
		return err
	}
	printStep("diff", "fairlead diff shows what the next release would change:")
	printIndented(diff)
	printStep("rollout", "Deploying that release, whose container crashes:")
	failure, err := fleet.Deploy(ctx, scenario.BadImage)
	if err != nil {
		return err
	}
	if failure == "" {
		return errors.New("the rollout of a crashing image succeeded")
	}
	printIndented(failure)
	after, err := fleet.AwaitGoodRelease(ctx)
	if err != nil {
		return err
	}
	if err := scenario.CheckRolledBack(before, after); err != nil {
		return err
	}
	printStep("rollback", "Each cluster's API server confirms the result:")
	for _, s := range after {
		result := "never changed"
		if s.HadBadImage {
			result = "rolled back"
		}
		printStep("", fmt.Sprintf("  %s  %s  %d of %d ready  %s", s.Account, s.Image(),
			s.Deployment.Status.ReadyReplicas, *s.Deployment.Spec.Replicas, result))
	}
	return nil
}

// printIndented prints the output of a command under the current step.
func printIndented(output string) {
	for line := range strings.Lines(output) {
		printStep("", "  "+strings.TrimRight(line, "\n"))
	}
}

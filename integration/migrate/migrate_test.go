package migrate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// hangTimeout ends each half of the test. It only guards against a hang; the test logs how long the waves take.
const hangTimeout = 12 * time.Minute

// untilUsable makes the command wait until no account is pending, instead of giving up after its default timeout.
const untilUsable = " --wait 1h"

func TestWave_MigratesAndRollsBackUnderLoad(t *testing.T) {
	s := newFixture(t, testenv.Options{Cluster: testenv.EmbeddedCluster, Stock: true,
		ConfigureAgent: func(config map[string]any) { config["zoneId"] = "eu" }})
	ctx := must.Context(t, hangTimeout)
	served, polled := s.Clusters[0].Account, s.Clusters[0].StockAccount
	kube, err := s.Kube(0)
	must.NoError(t, err)
	shop := &scenario.Application{REST: s.REST(), Kube: kube, Account: polled, App: "storefront", Namespace: "shop"}
	must.NoError(t, shop.EnsureNamespace(ctx))
	s.reenroll(ctx)

	// The Armory Scale Agent has the account that Clouddriver currently polls, several other accounts, and one that
	// cannot be migrated.
	content, err := testenv.ServiceAccountKubeconfig(ctx, s.Clusters[0].Kubeconfig, "migrated")
	must.NoError(t, err)
	accounts := []testenv.KubesvcAccount{{Name: polled, Zone: "eu", Status: "ACTIVE", Agent: "spin-agent-1",
		Kubeconfig: string(content)},
		{Name: polled + "-exec", Zone: "eu", Status: "ACTIVE", Agent: "spin-agent-1",
			Kubeconfig: strings.Replace(string(content), `"token":`, `"exec": {"command": "tsh"}, "token":`, 1)}}
	for n := range 8 {
		accounts = append(accounts, testenv.KubesvcAccount{Name: fmt.Sprintf("%s-%d", polled, n), Zone: "eu",
			Status: "ACTIVE", Agent: "spin-agent-2", Kubeconfig: string(content),
			ExtraFields: map[string]any{"kinds": []string{"configMap"}}})
	}
	s.seedArmoryAccounts(ctx, accounts...)

	_, err = shop.Deploy(ctx, shop.Manifests(2, "one")...)
	must.NoError(t, err)
	s.triggerPoll(ctx, polled)
	_, _, err = shop.AwaitViews(ctx, scenario.Running(2))
	must.NoError(t, err)
	before := s.views(ctx, shop)

	s.createLoadConfigMap(ctx, polled)
	s.cacheLoadConfigMap(ctx, polled)
	sums, err := testenv.KubesvcChecksums(ctx, s.db)
	must.NoError(t, err)
	load := &scenario.Load{REST: s.REST(), Accounts: []string{served, served, served, served, polled},
		Namespace: "shop",
		Interval:  200 * time.Millisecond}
	load.Start(ctx)
	s.awaitDeploys(ctx, load, polled, 2) // deploys through kubectl are running when the account moves
	wave := "--accounts '" + polled + "*'"
	s.runCLI(ctx, 6, "migrate armory --plan "+wave)
	s.runCLI(ctx, 1, "migrate armory --apply "+wave)
	s.awaitDeploys(ctx, load, polled, 5)
	// A bridge writes its history asynchronously, and all five deploys may have started before the move.
	must.Eventually(t, time.Minute, "an operation of the account went through a bridge",
		func() bool { return s.countOperations(ctx, polled) > 0 })
	s.runCLI(ctx, 0, "migrate armory --list")
	s.awaitSameViews(ctx, shop, before, "after the wave")

	s.runCLI(ctx, 0, "migrate armory --rollback --wave 1 --yes")
	s.checkTranscript()
	s.awaitDeploys(ctx, load, polled, 3)
	took, failures := load.Stop()
	for _, f := range failures {
		t.Error(f)
	}
	for account, list := range took {
		t.Logf("%s: %d deploys, median %s, slowest %s", account, len(list), list[len(list)/2].Round(time.Millisecond),
			list[len(list)-1].Round(time.Millisecond))
	}
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return s.checkNotListed(ctx, polled+"-0") }))
	s.triggerPoll(ctx, polled)
	s.awaitSameViews(ctx, shop, before, "after the rollback")
	n := s.countOperations(ctx, polled)
	_, err = shop.Deploy(ctx, shop.Manifests(2, "one")...)
	must.NoError(t, err)
	if after := s.countOperations(ctx, polled); after != n {
		t.Errorf("%d operations of the account went through a bridge after the rollback", after-n)
	}

	s.runAndInterrupt(ctx, "migrate armory --apply "+wave)
	if output := s.runCLI(ctx, 1, "migrate armory --apply "+wave+untilUsable); !strings.Contains(output,
		"Wave 2: 9 usable, 0 stored, 0 failed, 0 pending.") {
		t.Errorf("the same command after an interruption does not bring wave 2 to its end: %s", output)
	}
	s.runCLI(ctx, 0, "migrate armory --rollback --wave 2 --yes")
	sumsAfter, err := testenv.KubesvcChecksums(ctx, s.db)
	must.NoError(t, err)
	if diff := cmp.Diff(sums, sumsAfter); diff != "" {
		t.Errorf("tables of the Armory Scale Agent are not as they were: %s", diff)
	}
	s.migrateHundredAccounts(must.Context(t, hangTimeout), string(content), served)
}

// migrateHundredAccounts migrates a hundred accounts in one wave and rolls them back, while deploys go to another
// account.
func (s *fixture) migrateHundredAccounts(ctx context.Context, kubeconfig, served string) {
	s.t.Helper()
	const size = 100
	var accounts []testenv.KubesvcAccount
	for n := range size {
		accounts = append(accounts, testenv.KubesvcAccount{Name: fmt.Sprintf("hundred-%d", n), Zone: "eu",
			Status: "ACTIVE", Agent: "spin-agent-2", Kubeconfig: kubeconfig,
			ExtraFields: map[string]any{"kinds": []string{"configMap"}}})
	}
	must.NoError(s.t, testenv.AddKubesvc(ctx, s.db, accounts...))
	load := &scenario.Load{REST: s.REST(), Accounts: []string{served}, Namespace: "shop",
		Interval: 200 * time.Millisecond}
	load.Start(ctx)
	s.awaitDeploys(ctx, load, served, 2)
	start := time.Now()
	output := s.runCLI(ctx, 0, "migrate armory --apply --accounts 'hundred-*'"+untilUsable)
	applyTime := time.Since(start)
	if want := fmt.Sprintf("Wave 3: %d usable, 0 stored, 0 failed, 0 pending.", size); !strings.Contains(output,
		want) {
		s.t.Errorf("the wave's end is not %q", want)
	}
	s.awaitDeploys(ctx, load, served, 2)
	start = time.Now()
	s.runCLI(ctx, 0, "migrate armory --rollback --wave 3 --yes")
	rollbackTime := time.Since(start)
	s.awaitDeploys(ctx, load, served, 2)
	took, failures := load.Stop()
	for _, f := range failures {
		s.t.Error(f)
	}
	list := took[served]
	s.t.Logf("a wave of %d: usable after %s, taken back in %s; %d deploys meanwhile, %d failed, median %s, slowest %s",
		size, applyTime.Round(time.Millisecond), rollbackTime.Round(time.Millisecond),
		len(list), len(failures), list[len(list)/2].Round(time.Millisecond), list[len(list)-1].Round(time.Millisecond))
}

// createLoadConfigMap creates the ConfigMap that scenario.Load deploys to an account. The load's deploys overlap, and
// if two kubectl processes both find it missing, one of them fails with AlreadyExists.
func (s *fixture) createLoadConfigMap(ctx context.Context, account string) {
	s.t.Helper()
	load := &scenario.Application{REST: s.REST(), Account: account, App: "load"}
	_, err := load.Deploy(ctx, map[string]any{"apiVersion": "v1", "kind": "ConfigMap",
		"metadata": map[string]any{"name": "load-" + account, "namespace": "shop",
			"annotations": map[string]any{"strategy.spinnaker.io/versioned": "false"}},
		"data": map[string]any{"n": "first"}})
	must.NoError(s.t, err)
}

// cacheLoadConfigMap makes the load's ConfigMap the resource that the Armory Scale Agent has cached for every account.
func (s *fixture) cacheLoadConfigMap(ctx context.Context, account string) {
	s.t.Helper()
	var live struct{ Manifest map[string]any }
	must.NoError(s.t, s.REST().Get(ctx, "/manifests/"+account+"/shop/configMap%20load-"+account, &live))
	_, err := s.db.ExecContext(ctx, "UPDATE kubesvc_cache SET body = ?", toJSON(live.Manifest))
	must.NoError(s.t, err)
}

// awaitDeploys waits for count more successful deploys to an account.
func (s *fixture) awaitDeploys(ctx context.Context, load *scenario.Load, account string, count int) {
	s.t.Helper()
	baseline := load.Succeeded(account)
	must.NoError(s.t, testenv.Wait(ctx, func(context.Context) error {
		if n := load.Succeeded(account) - baseline; n < count {
			return fmt.Errorf("%d of %d deploys to %s", n, count, account)
		}
		return nil
	}))
}

// awaitSameViews waits until the cached views equal before.
func (s *fixture) awaitSameViews(ctx context.Context, app *scenario.Application, before map[string]any, when string) {
	s.t.Helper()
	start := time.Now()
	must.NoError(s.t, testenv.Wait(ctx, func(ctx context.Context) error {
		if diff := cmp.Diff(before, s.views(ctx, app)); diff != "" {
			return fmt.Errorf("%s the cached views differ: %s", when, diff)
		}
		return nil
	}))
	s.t.Logf("%s %d views agree after %s", when, len(before), time.Since(start).Round(time.Millisecond))
}

// checkNotListed returns an error if Clouddriver lists the account.
func (s *fixture) checkNotListed(ctx context.Context, account string) error {
	names, err := s.REST().Accounts(ctx)
	for _, name := range names {
		if name == account {
			return errors.Join(err, fmt.Errorf("Clouddriver has account %s still", account))
		}
	}
	return err
}

package permissions

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// newDevGroup creates a group that the developer can use. Only prodCluster has the Secret "prod".
func newDevGroup(t *testing.T, includesProd bool) *fixture {
	f := newFixture(t, shared.Get(t))
	f.createSecret(0, "dev")
	f.createSecret(prodCluster, "prod")
	members := []string{f.Clusters[0].Account}
	if includesProd {
		members = append(members, f.prodAccount())
	}
	f.setMembers(members...)
	must.NoError(t, f.SetUser(t.Context(), f.gateUser(), testenv.DevRole))
	return f
}

// gateUser is a second developer, whose requests to Gate do not refresh the permissions of the first.
func (f *fixture) gateUser() string { return f.name + "-developer" }

// expectNoAccessToProd reads and deploys in a loop as developers. It starts before the transition, and ends when
// Spinnaker itself denies the group.
func (f *fixture) expectNoAccessToProd(transition func()) {
	t, developer := f.t, f.RESTAs(testenv.DeveloperUser)
	ctx, cancel := context.WithCancel(t.Context())
	var loops sync.WaitGroup
	stop := func() { cancel(); loops.Wait() }
	defer stop()
	repeat := func(name string, attempt func() error) {
		loops.Go(func() {
			attempts, deniedByBridge := 0, 0
			_ = testenv.Wait(ctx, func(context.Context) error { // The loop ends only when it is canceled.
				attempts++
				if err := attempt(); err != nil && strings.Contains(err.Error(), "on member account") {
					deniedByBridge++
				}
				return context.Canceled
			})
			t.Logf("%s: %d attempts, of which %d named the member that was denied", name, attempts, deniedByBridge)
		})
	}
	for name, client := range map[string]*testenv.REST{"Clouddriver": developer, "Gate": f.Gate.REST(f.gateUser())} {
		repeat("reads from "+name, func() error {
			err := f.readSecret(t.Context(), client, f.name, "prod")
			if err == nil {
				t.Errorf("a developer read the restricted Secret from %s", name)
			}
			return err
		})
	}
	repeat("deploys", func() error { return f.deploy(t.Context(), developer, "direct") })
	repeat("pipelines", func() error {
		stage := f.deployStage(f.name, f.workload("Deployment", "pipeline", "web:1"))
		stage["stageTimeoutMs"] = 30_000 // Orca retries a denied status read until the stage times out.
		return f.runPipeline(t.Context(), f.gateUser(), stage)
	})
	transition()
	f.wait(func(ctx context.Context) error {
		if !isForbidden(f.readSecret(ctx, developer, f.name, "dev")) {
			return fmt.Errorf("group %s is not forbidden yet", f.name)
		}
		return nil
	})
	stop()
	if deployed := f.deployments(prodCluster); len(deployed) > 0 {
		t.Errorf("a developer deployed %v to the restricted account", deployed)
	}
	f.wait(func(ctx context.Context) error {
		return f.readSecret(ctx, f.RESTAs(testenv.WriterUser), f.name, "prod")
	})
}

func TestGroup_DeniesNewMemberAcrossJoinAndBridgeRestart(t *testing.T) {
	f := newDevGroup(t, true)
	f.awaitAccess(f.name, testenv.DeveloperUser, testenv.WriterUser, f.gateUser())
	f.expectNoAccessToProd(func() {
		f.joinProd(onlyOps())
		must.NoError(t, f.Restart(t.Context(), "bridge", 0, true))
	})
}

func TestGroup_DeniesNewMemberAcrossEdit(t *testing.T) {
	f := newDevGroup(t, false)
	f.joinProd(onlyOps())
	f.awaitAccess(f.name, testenv.DeveloperUser, testenv.WriterUser, f.gateUser())
	f.expectNoAccessToProd(func() {
		f.setMembers(f.Clusters[0].Account, f.prodAccount())
		// A permitted user does not have to wait for Fiat.
		must.NoError(t, f.readSecret(t.Context(), f.RESTAs(testenv.WriterUser), f.name, "prod"))
	})
}

func TestGroup_DeniesMemberAfterPermissionChange(t *testing.T) {
	f := newDevGroup(t, true)
	agent := f.joinProd(testenv.DefaultPermissions())
	f.awaitAccess(f.name, testenv.DeveloperUser, f.gateUser())
	must.NoError(t, f.SetAgentPermissions(t.Context(), agent, onlyOps()))
	f.wait(func(ctx context.Context) error {
		var account struct{ Permissions testenv.Permissions }
		err := f.RESTAs(testenv.AdminUser).Get(ctx, "/credentials/"+f.prodAccount(), &account)
		if err == nil && slices.Contains(account.Permissions.Read, testenv.DevRole) {
			err = fmt.Errorf("the account still has the permissions %v", account.Permissions)
		}
		return err
	})
	f.expectNoAccessToProd(func() {})
}

func TestGroup_DeniesNewMemberDuringFiatOutage(t *testing.T) {
	f := newDevGroup(t, true)
	f.awaitAccess(f.name, testenv.DeveloperUser, f.gateUser())
	f.awaitFiatFinding("ok")
	f.expectNoAccessToProd(func() {
		must.NoError(t, f.Stop(t.Context(), "fiat", 0, true))
		defer func() { must.NoError(t, f.Start(t.Context(), "fiat", 0)) }()
		f.joinProd(onlyOps())
		f.awaitFiatFinding("warning")
	})
}

func (f *fixture) awaitFiatFinding(level string) {
	f.t.Helper()
	_, err := scenario.AwaitFinding(must.Context(f.t, waitTimeout), f.Env, "clouddriver-fiat", level)
	must.NoError(f.t, err)
}

func TestRollout_StopsWhenUserLosesRole(t *testing.T) {
	f := newFixture(t, shared.Get(t))
	f.createSecret(0, "dev")
	canary, user := f.Clusters[0].Account, f.gateUser()
	must.NoError(t, f.SetUser(t.Context(), user, testenv.DevRole))
	// The soak outlasts Clouddriver's cache of the user's roles.
	f.setGroup(object{"accounts": []string{canary, f.Clusters[1].Account}, "autoRollback": true,
		"waves": []object{{"accounts": []string{canary}, "soak": "45s"}}})
	f.awaitAccess(f.name, user)
	result := make(chan error, 1)
	go func() { result <- f.deploy(t.Context(), f.RESTAs(user), "web") }()
	must.Eventually(t, waitTimeout, "the canary is changed", func() bool { return len(f.deployments(0)) > 0 })
	must.NoError(t, f.SetUser(t.Context(), user, testenv.GuestsRole))
	err := must.Receive(t, waitTimeout, "the rollout ends", result)
	if err == nil || !strings.Contains(err.Error(), "no WRITE permission") {
		t.Errorf("got %v, want a denial", err)
	}
	for i := range f.Clusters {
		if left := f.deployments(i); len(left) > 0 {
			t.Errorf("cluster %d has %v", i, left)
		}
	}
}

func TestAccounts_AreUsableAfterFiatSyncedWithoutThem(t *testing.T) {
	f := newFixture(t, shared.Get(t))
	f.createSecret(0, "dev")
	ctx, account := t.Context(), f.Clusters[0].Account
	must.NoError(t, f.Stop(ctx, "bridge", 0, true))
	must.NoError(t, f.Stop(ctx, "clouddriver", 0, true))
	must.NoError(t, os.Remove(filepath.Join(f.Dir(), "clouddriver", "plugin-state", "accounts.json")))
	must.NoError(t, f.Start(ctx, "clouddriver", 0))
	f.wait(func(ctx context.Context) error {
		if err := f.Fiat.REST(testenv.AdminUser).Do(ctx, http.MethodPost, "/roles/sync", nil, nil); err != nil {
			return err
		}
		if !isForbidden(f.readSecret(ctx, f.RESTAs(testenv.DeveloperUser), account, "dev")) {
			return fmt.Errorf("account %s is still in Fiat", account)
		}
		return nil
	})
	must.NoError(t, f.Start(ctx, "bridge", 0))
	f.awaitAccess(account, testenv.DeveloperUser)
}

// Without Fiat, Gate lists a user's accounts once, at login.
func TestGroup_RequiresEveryMemberInAllowedAccountsWithoutFiat(t *testing.T) {
	f := newFixture(t, testenv.UpForTest(t, testenv.Options{Cluster: testenv.EmbeddedCluster, Clusters: 2}))
	f.createSecret(prodCluster, "dev")
	f.joinProd(onlyOps())
	f.setMembers(f.Clusters[0].Account, f.prodAccount())
	f.awaitAccess(f.name, testenv.DeveloperUser)
	client := f.RESTAs(testenv.DeveloperUser)
	client.Header.Set("X-Spinnaker-Accounts", f.name)
	if err := f.deploy(t.Context(), client, "web"); err == nil || !strings.Contains(err.Error(), "no WRITE") {
		t.Errorf("got %v, want a denial", err)
	}
	client.Header.Set("X-Spinnaker-Accounts", f.name+","+f.prodAccount())
	must.NoError(t, f.deploy(t.Context(), client, "web"))
}

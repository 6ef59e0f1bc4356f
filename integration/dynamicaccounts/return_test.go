package dynamicaccounts

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// returnCase is a built-in account, and the command that returns it from its agent.
type returnCase struct {
	account      string
	cacheThreads int
	isAdopted    bool
	command      string
	wantOutput   string
}

const confirmedOutput = "Clouddriver has polled the account"

func returnCases() []returnCase {
	return []returnCase{
		{"released", 1, false, "account release released --yes", confirmedOutput},
		{"removed", 2, false, "account remove removed --yes", confirmedOutput},
		{"deactivated", 2, true, "account deactivate deactivated", confirmedOutput},
		{"deleted", 1, true, "account remove deleted --yes", confirmedOutput},
		{"rolled-back", 1, true, "adopt --rollback --yes --accounts rolled-back", "moved back  -"},
	}
}

// returnFixture has one Clouddriver, whose accounts all show the application "shop" in the same cluster.
type returnFixture struct {
	*importFixture

	db  *sql.DB
	cli string
}

func TestReturn_KeepsViewsAndDeploys(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			f := startReturnFixture(t, version)
			ctx := must.Context(t, 15*time.Minute)
			f.deployShop(ctx)
			defer f.startLoad(ctx)()

			t.Log("moving the accounts to the agent")
			f.forEachCase(func(c returnCase) {
				if c.isAdopted {
					f.expectOutput(ctx, "adopt --apply --soak 0s --accounts "+c.account, "")
				} else {
					f.expectOutput(ctx, "account allow-replacement "+c.account, "")
				}
			})
			for _, c := range returnCases() {
				f.awaitAgentRows(ctx, c.account)
			}

			t.Log("returning the accounts")
			f.forEachCase(func(c returnCase) {
				f.expectOutput(ctx, c.command, c.wantOutput)
				if got, err := f.servedBy(ctx, c.account); got != "kubectl" {
					t.Errorf("after %q, the account is served by %q: %v", c.command, got, err)
				}
			})
			for _, c := range returnCases() {
				f.awaitPolledRows(ctx, c.account)
			}

			t.Log("killing the bridge during a release")
			f.expectOutput(ctx, "account resume released", "")
			f.awaitAgentRows(ctx, "released")
			var release sync.WaitGroup
			release.Go(func() { _, _ = f.runCLI(ctx, "account release released --yes") }) // The kill fails the command.
			f.awaitRows(ctx, true, "fairlead_return", "phase IN ('switching', 'draining')")
			must.NoError(t, f.Restart(ctx, "bridge", 0, true))
			release.Wait()
			f.awaitPolledRows(ctx, "released")
			f.expectOutput(ctx, "account release released --yes", confirmedOutput)
		})
	}
}

// Clouddriver's scheduler loses the poll of a caching agent that is removed while the scheduler takes its lock.
func TestReturn_PollsAfterSchedulerRace(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			f := startReturnFixture(t, version)
			ctx := must.Context(t, 10*time.Minute)
			f.deployShop(ctx)

			resume := f.pauseScheduler(ctx, "released/KubernetesCoreCachingAgent[1/1]")
			f.expectOutput(ctx, "account allow-replacement released", "")
			f.awaitServedBy(ctx, t, "released", "agent")
			resume()
			f.awaitAgentRows(ctx, "released")

			f.expectOutput(ctx, "account release released --yes", confirmedOutput)
			f.awaitPolledRows(ctx, "released")
		})
	}
}

// pauseScheduler blocks Clouddriver's scheduler in the statement that locks a caching agent, until resume is called.
func (f *returnFixture) pauseScheduler(ctx context.Context, cachingAgent string) (resume func()) {
	conn, err := f.db.Conn(ctx)
	must.NoError(f.t, err)
	run := func(statement string) {
		_, err := conn.ExecContext(ctx, statement)
		must.NoError(f.t, err)
	}

	run("DO GET_LOCK('pause', 0)")
	run(`CREATE TRIGGER pause BEFORE INSERT ON cats_agent_locks FOR EACH ROW
 IF NEW.agent_name = '` + cachingAgent + `' THEN DO GET_LOCK('pause', 300), RELEASE_LOCK('pause'); END IF`)
	f.awaitRows(ctx, true, "information_schema.processlist", "state = 'User lock'")
	return func() {
		run("DO RELEASE_LOCK('pause')")
		must.NoError(f.t, conn.Close())
	}
}

func startReturnFixture(t *testing.T, version string) *returnFixture {
	t.Helper()
	cli := testenv.Program(t, testenv.CLIProgram)
	s := &fixture{t: t, Env: testenv.UpForTest(t, testenv.Options{
		Clouddriver: version, Cluster: testenv.EmbeddedCluster, Stock: true, Bridges: 2,
		Configure: configureBuiltInAccounts, ConfigureAgent: configureWaitingAccounts,
	})}
	s.reenroll(must.Context(t, time.Minute), 0, "*")
	db, err := sql.Open("mysql", s.MySQL.DSN)
	must.NoError(t, err)
	t.Cleanup(func() { must.NoError(t, db.Close()) })
	return &returnFixture{importFixture: &importFixture{fixture: s}, db: db, cli: cli}
}

// addAccount adds a copy of the first account to the configuration of Clouddriver or an agent.
func addAccount(config map[string]any, name string) map[string]any {
	kubernetes := config["kubernetes"].(map[string]any)
	accounts := kubernetes["accounts"].([]any)
	account := maps.Clone(accounts[0].(map[string]any))
	account["name"] = name
	account["namespaces"] = []string{"default"}
	kubernetes["accounts"] = append(accounts, account)
	return account
}

func configureBuiltInAccounts(config map[string]any) {
	for _, c := range returnCases() {
		account := addAccount(config, c.account)
		account["cacheThreads"] = c.cacheThreads
		account["cacheIntervalSeconds"] = 10
	}
	config["sql"].(map[string]any)["unknown-agent-cleanup-agent"] = map[string]any{"enabled": true,
		"minRecordAgeSeconds": 0}
}

func configureWaitingAccounts(config map[string]any) {
	config["kubernetes"].(map[string]any)["cacheFields"] = "reduced"
	for _, c := range returnCases() {
		if !c.isAdopted {
			addAccount(config, c.account)
		}
	}
}

func (f *returnFixture) runCLI(ctx context.Context, command string) (string, error) {
	c := exec.CommandContext(ctx, f.cli, strings.Fields(command)...)
	c.Env = append(os.Environ(), "FAIRLEAD_BRIDGE="+f.Bridges[0].Admin,
		"FAIRLEAD_ADMIN_TOKEN_FILE="+f.Bridges[0].AdminTokenFile)
	out, err := c.CombinedOutput()
	return string(out), err
}

func (f *returnFixture) expectOutput(ctx context.Context, command, want string) {
	start := time.Now()
	out, err := f.runCLI(ctx, command)
	f.t.Logf("fairlead %s (%s)\n%s", command, time.Since(start).Round(time.Second), out)
	if err != nil || !strings.Contains(out, want) {
		f.t.Errorf("fairlead %s: got error %v, want output %q", command, err, want)
	}
}

func (f *returnFixture) forEachCase(run func(returnCase)) {
	var cases sync.WaitGroup
	for _, c := range returnCases() {
		cases.Go(func() { run(c) })
	}
	cases.Wait()
}

func (f *returnFixture) deployShop(ctx context.Context) {
	for _, text := range []string{
		`{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "default"},
		"spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]}}`,
		`{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "default"},
		"spec": {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": {
		"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "web"}]}}}}`,
	} {
		var manifest map[string]any
		must.NoError(f.t, json.Unmarshal([]byte(text), &manifest))
		_, _, err := f.REST().Run(ctx, testenv.Deploy("released", "shop", manifest))
		must.NoError(f.t, err)
	}
	must.NoError(f.t, testenv.Wait(ctx, f.checkViews))
}

// viewItem is a server group, a load balancer or a server group manager.
type viewItem struct {
	Account                 string
	Instances, ServerGroups []any
}

// checkViews returns an error unless each view has exactly one item for each account, with all of its children.
func (f *returnFixture) checkViews(ctx context.Context) error {
	for view, wantChildren := range map[string]int{"serverGroups": 2, "loadBalancers": 1, "serverGroupManagers": 1} {
		var items []viewItem
		if err := f.REST().Get(ctx, "/applications/shop/"+view, &items); err != nil {
			return err
		}
		children := map[string][]int{}
		for _, item := range items {
			children[item.Account] = append(children[item.Account], len(item.Instances)+len(item.ServerGroups))
		}
		for _, c := range returnCases() {
			if got := children[c.account]; !slices.Equal(got, []int{wantChildren}) {
				return fmt.Errorf("the %s of account %s have %v children, want [%d]", view, c.account, got, wantChildren)
			}
		}
	}
	return nil
}

// startLoad reads the views, deploys to each account and triggers Clouddriver's cleanup, until stop is called.
func (f *returnFixture) startLoad(ctx context.Context) (stop func()) {
	loadCtx, cancel := context.WithCancel(ctx)
	var workers sync.WaitGroup
	repeat := func(name string, delay time.Duration, request func(context.Context) error) {
		workers.Go(func() {
			count := 0
			for ; backoff.Sleep(loadCtx, delay) == nil; count++ {
				if err := request(ctx); err != nil {
					f.t.Errorf("%s at %s: %v", name, time.Now().Format(time.StampMilli), err)
				}
			}
			f.t.Logf("%d %s", count, name)
		})
	}

	repeat("view checks", 50*time.Millisecond, f.checkViews)
	for _, c := range returnCases() {
		repeat("deploys to "+c.account, time.Second,
			func(ctx context.Context) error { return f.deploy(ctx, c.account) })
	}
	// A cleanup blocks first attaches, so cleanups must not run continuously.
	repeat("cleanup triggers", 20*time.Second, func(ctx context.Context) error {
		_, err := f.db.ExecContext(ctx, "DELETE FROM cats_agent_locks WHERE agent_name LIKE '%UnknownAgentCleanup%'")
		return err
	})
	return func() {
		cancel()
		workers.Wait()
	}
}

// awaitRows waits until a table has, or no longer has, rows that match a condition.
func (f *returnFixture) awaitRows(ctx context.Context, wantAny bool, table, condition string, args ...any) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	must.NoError(f.t, testenv.Wait(ctx, func(ctx context.Context) error {
		var hasAny bool
		err := f.db.QueryRowContext(ctx, "SELECT COUNT(*) > 0 FROM "+table+" WHERE "+condition, args...).Scan(&hasAny)
		if err == nil && hasAny != wantAny {
			return fmt.Errorf("%s has rows where %s %v: got %t", table, condition, args, hasAny)
		}
		return err
	}))
}

// awaitAgentRows waits until the agent's reduced rows, which have no resourceVersion, have replaced the polled rows.
func (f *returnFixture) awaitAgentRows(ctx context.Context, account string) {
	f.t.Helper()
	f.awaitRows(ctx, false, "cats_v1_pod", "agent LIKE ? AND body LIKE '%resourceVersion%'", account+"/%")
	f.awaitServedBy(ctx, f.t, account, "agent")
}

// awaitPolledRows waits until none of the agent's rows and links remain.
func (f *returnFixture) awaitPolledRows(ctx context.Context, account string) {
	f.t.Helper()
	f.awaitRows(ctx, false, "fairlead_return", "account = ? AND phase <> 'done'", account)
	f.awaitRows(ctx, false, "cats_v1_pod", "agent LIKE ? AND body NOT LIKE '%resourceVersion%'", account+"/%")
	for _, kind := range []string{"applications", "clusters", "deployment", "replicaSet", "pod", "service"} {
		f.awaitRows(ctx, false, "cats_v1_"+kind, "agent LIKE ? AND body_hash <> SHA2(body, 256)", account+"/%")
		f.awaitRows(ctx, false, "cats_v1_"+kind+"_rel", "rel_agent LIKE ?", "%:"+account+"/%")
	}
}

package install

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const highlyAvailablePath = "Halyard, high availability"

// orphanRowID identifies a row of a caching agent that does not exist. Its deletion shows that Clouddriver's cleanup
// has run.
const orphanRowID = "kubernetes.v2:infrastructure:pod:ghost:nowhere:ghost"

// readOnlyConfig returns the configuration of a Clouddriver with read-only database access.
func readOnlyConfig() map[string]any {
	return map[string]any{
		"caching": map[string]any{"writeEnabled": false},
		"sql": map[string]any{"read-only": true, "connectionPools": map[string]any{
			"default": map[string]any{"user": "clouddriver_ro", "password": "reader"},
			"tasks":   map[string]any{"user": "clouddriver_ro", "password": "reader"},
		}},
	}
}

// haServices lists the services into which Halyard splits Clouddriver, each with the settings that it has without
// Fairlead.
var haServices = []struct {
	service string
	own     map[string]any
	// operator selects the Operator's patch, which loads the plugin from its image. Otherwise the service uses the
	// Halyard files, which load the plugin from its repository.
	operator bool
}{
	{"spin-clouddriver-rw", map[string]any{"caching": map[string]any{"writeEnabled": false}}, false},
	{"spin-clouddriver-ro", readOnlyConfig(), false},
	{"spin-clouddriver-caching",
		map[string]any{"sql": map[string]any{"unknown-agent-cleanup-agent": map[string]any{"enabled": true}}}, false},
	{"spin-clouddriver-ro-deck", readOnlyConfig(), true},
}

// TestHighAvailability_SplitServices runs the -rw, -ro, -ro-deck and -caching services on one database, each with the
// plugin and a bridge as the guide describes. Agents must connect to the pod that their Service selects. A deploy
// through -rw must be visible in -ro and -ro-deck. The cleanup in -caching must keep the agents' rows.
func TestHighAvailability_SplitServices(t *testing.T) {
	if *environment != "process" {
		t.Skip("the repository is on this machine, which containers do not reach; -env=process runs this")
	}
	repo := newRepository(t)
	pods, agents := highlyAvailablePods(t, repo)
	version := testenv.Versions()[0]
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: version, Cluster: testenv.EmbeddedCluster, WithoutFairlead: true, Clouddrivers: len(pods),
		ConfigureEach: func(n int, config map[string]any) {
			pods[n].configure(config)
			deepMerge(config, haServices[n].own)
		},
	})
	for _, p := range pods {
		must.NoError(t, p.configureError())
	}
	if got := repo.countRequests("/bundles/"); got != len(pods)-1 {
		t.Errorf("%d Clouddrivers, one of them with the plugin's image, fetched the bundle %d times", len(pods), got)
	}
	x := newFixture(t, env, agents.bridge)
	t.Run("main job at -rw", func(inner *testing.T) {
		m := x.deployInMode(inner, t, "agent")
		m.path, m.version, m.mode = repositoryPath, version, "agent"
		deployResults{m}.check(inner)
	})
	ro := &testenv.REST{URL: env.Clouddrivers[1].URL}
	t.Run("deployed by -rw, seen at -ro", func(inner *testing.T) {
		x.views = ro
		defer func() { x.views = nil }()
		m := x.deployInMode(inner, t, "infrastructure")
		m.path, m.version, m.mode = highlyAvailablePath, version, "infrastructure"
		deployResults{m}.check(inner)
	})
	t.Run("deployed by -rw, seen at -ro-deck", func(t *testing.T) {
		s := x.newStory(t, "by-infrastructure")
		s.REST = &testenv.REST{URL: env.Clouddrivers[3].URL}
		_, _, err := s.AwaitViews(must.Context(t, 2*time.Minute), scenario.Running(2))
		must.NoError(t, err)
	})
	t.Run("agents connect to -rw, and the other bridges relay to it",
		func(t *testing.T) { checkAgentSessions(t, pods, agents) })
	t.Run("-caching deletes only orphaned rows", func(t *testing.T) { x.testCacheCleanup(t, ro) })
	t.Run("on an unsupported database the plugin does nothing", func(t *testing.T) { x.testUnsupportedDatabase(t, 2) })
}

// highlyAvailablePods returns a pod for each of haServices, and the pod that the Service for agents selects.
func highlyAvailablePods(t *testing.T, repo *repository) (pods []*spinnakerPod, agents *spinnakerPod) {
	t.Helper()
	// As the guide describes, each map has one entry for all services.
	text := readFile(t, filepath.Join(halyardFolder, "config.yml"))
	if n := strings.Count(text, "    spin-clouddriver:\n"); n != 3 {
		t.Fatalf("config.yml names spin-clouddriver %d times, want once in each map", n)
	}
	config := filepath.Join(t.TempDir(), "config.yml")
	must.NoError(t, os.WriteFile(config,
		[]byte(strings.ReplaceAll(text, "    spin-clouddriver:\n", "    clouddriver:\n")),
		0o600))
	manifest, err := highlyAvailableService(readFile(t, filepath.Join(operatorFolder, "service.yml")))
	must.NoError(t, err)
	selector := findObject[corev1.Service](t, renderObjects(t, func() ([]byte, error) {
		return []byte(manifest), nil
	}), "Service", "spin-clouddriver-grpc").Spec.Selector
	keys := installKeys()
	for _, s := range haServices {
		var d *appsv1.Deployment
		var all []*object
		if s.operator {
			d, all = operatorService(t, s.service)
		} else {
			d, all = repo.halyardService(t, s.service, config)
		}
		path := installPath{name: highlyAvailablePath}
		path.deployment = func(*testing.T) (*appsv1.Deployment, []*object) { return d, all }
		p := newNamedPod(t, path, s.service, keys)
		p.extraUserSQL = []string{"CREATE USER IF NOT EXISTS clouddriver_ro@'127.0.0.1' IDENTIFIED BY 'reader'",
			"GRANT SELECT ON clouddriver.* TO clouddriver_ro@'127.0.0.1'"}
		p.stopOnCleanup()
		pods = append(pods, p)
		if labels.SelectorFromSet(selector).Matches(labels.Set(d.Spec.Template.Labels)) {
			if agents != nil || s.service != "spin-clouddriver-rw" {
				t.Errorf("the Service for agents selects %s", s.service)
			}
			agents = p
		}
	}
	if agents == nil {
		t.Fatalf("the Service for agents selects no pod: %v", selector)
	}
	return pods, agents
}

// highlyAvailableService points the Service for agents at clouddriver-rw, as "fairlead install" does.
func highlyAvailableService(text string) (string, error) {
	changed := regexp.MustCompile(`cluster: spin-clouddriver\}`).ReplaceAllString(text, "cluster: spin-clouddriver-rw}")
	if changed == text {
		return "", errors.New("the Service does not select cluster: spin-clouddriver")
	}
	return changed, nil
}

// checkAgentSessions checks that only the selected pod has agent sessions, and that every bridge can run a command.
func checkAgentSessions(t *testing.T, pods []*spinnakerPod, agents *spinnakerPod) {
	for _, p := range pods {
		client, err := p.bridge.AdminClient()
		must.NoError(t, err)
		status, err := client.GetStatus(must.Context(t, time.Minute), connect.NewRequest(&adminv1.GetStatusRequest{}))
		must.NoError(t, err)
		want := 0
		if p == agents {
			want = 2
		}
		if got := len(status.Msg.GetSessions()); got != want {
			t.Errorf("the bridge at %s has %d sessions, want %d", p.bridge.Admin, got, want)
		}
		for _, account := range []string{"by-agent", "by-infrastructure"} {
			app := strings.ReplaceAll(account, "-", "")
			if a := kubectl(t, p.bridge, account, "", "-o", "json", "get", "pod", "--namespace",
				"shop-"+app); a.code != 0 || !strings.Contains(a.stdout, "shop-"+app) {
				t.Errorf("bridge %s: command for %s exited with %d: %s", p.bridge.Admin, account, a.code,
					a.stderr)
			}
		}
	}
}

// testCacheCleanup triggers Clouddriver's cache cleanup, which runs only in a caching service. It then checks that
// views still shows all of the agents' resources.
func (x *fixture) testCacheCleanup(t *testing.T, views *testenv.REST) {
	db, err := sql.Open("mysql", x.env.MySQL.DSN)
	must.NoError(t, err)
	defer func() { _ = db.Close() }()
	ctx := must.Context(t, 4*time.Minute)
	agents := func() (n int) {
		must.NoError(t, db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_pod WHERE agent LIKE 'by-%'").Scan(&n))
		return n
	}
	before := agents()
	_, err = db.ExecContext(ctx,
		"INSERT INTO cats_v1_pod (id, agent, application, body_hash, body, last_updated) VALUES (?, 'ghost/KubernetesCoreCachingAgent[1/1]', 'ghost', 'x', '{}', ?)",
		orphanRowID, time.Now().Add(-time.Hour).UnixMilli())
	must.NoError(t, err)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		// Delete the lock, which limits the cleanup to one run every two minutes.
		if _, err := db.ExecContext(ctx,
			"DELETE FROM cats_agent_locks WHERE agent_name LIKE '%UnknownAgentCleanup%'"); err != nil {
			return err
		}
		var n int
		if err := db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_pod WHERE id = ?", orphanRowID).Scan(&n); err != nil {
			return err
		}
		if n > 0 {
			return errors.New("the clean-up has not been there")
		}
		return nil
	}))
	if after := agents(); before < 4 || after != before {
		t.Errorf("%d pods of agent accounts remain, out of %d", after, before)
	}
	for _, account := range []string{"by-agent", "by-infrastructure"} {
		s := x.newStory(t, account)
		s.REST = views
		v, err := s.Views(ctx)
		must.NoError(t, err)
		if v.Up != 2 {
			t.Errorf("after the clean-up -ro shows %+v of %s", v, account)
		}
	}
}

// testUnsupportedDatabase starts a Clouddriver that is configured for SQL Server. It has no driver for that, so it
// exits. Before any of Clouddriver is initialized, the plugin must log that it is disabled, and why.
func (x *fixture) testUnsupportedDatabase(t *testing.T, n int) {
	must.NoError(t, x.env.Stop(t.Context(), "clouddriver", n, false))
	pool := map[string]any{"jdbcUrl": "jdbc:sqlserver://127.0.0.1:1/clouddriver?password=hunter2"}
	x.reconfigure(t, n, map[string]any{"sql": map[string]any{"connectionPools": map[string]any{"default": pool,
		"tasks": pool}, "migration": pool}})
	log := x.followLog(t, n)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- x.env.Start(ctx, "clouddriver", n) }()
	disabledMessage := regexp.MustCompile(
		`Fairlead is disabled: Clouddriver's database is not supported \(sql\.connectionPools\.default\.jdbcUrl begins with "jdbc:sqlserver:"\); .*\(https://\S+#mysql\)`)
	err := testenv.Wait(must.Context(t, 3*time.Minute), func(context.Context) error {
		if !disabledMessage.MatchString(log()) {
			return fmt.Errorf("the plugin does not refuse:\n%s", tail(log()))
		}
		return nil
	})
	cancel()
	if started := <-done; started == nil {
		t.Error("Clouddriver starts without a database")
	}
	_ = x.env.Stop(t.Context(), "clouddriver", n, true) // the process may have exited
	must.NoError(t, err)
	for line := range strings.Lines(log()) {
		if strings.Contains(line, "Fairlead") && strings.Contains(line, "hunter2") {
			t.Errorf("the plugin logged a password: %s", line)
		}
	}
	if slices.ContainsFunc(strings.Split(log(), "\n"), func(line string) bool {
		return strings.Contains(line, "commands for agent accounts from jobExecutorLocal")
	}) {
		t.Error("the plugin takes commands all the same")
	}
}

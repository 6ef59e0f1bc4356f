package groups

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// outageFixture is a group of two clusters with one wave. The faults affect the first cluster.
type outageFixture struct {
	rollbackFixture

	// fault, if set, handles the requests of the first agent to its API server.
	fault *atomic.Pointer[requestHook]
}

type requestHook = func(w http.ResponseWriter, r *http.Request, next http.Handler)

func TestGroup_SurvivesOutages(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.FullCluster,
		Clusters: 2})
	x := newTerminal(t, env)
	var fault atomic.Pointer[requestHook]
	handle := func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if hook := fault.Load(); hook != nil {
			(*hook)(w, r, next)
		} else {
			next.ServeHTTP(w, r)
		}
	}
	proxy := httpproxy.Start(t, httpproxy.Hooks{Request: handle})
	must.NoError(t, proxy.SetKubeconfig(env.Clusters[0].Kubeconfig))
	kubeconfig, err := os.ReadFile(proxy.WriteKubeconfig(t))
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(filepath.Join(env.Dir(), "agent-0", "kubeconfig"), kubeconfig, 0o600))
	must.NoError(t, env.Restart(t.Context(), "agent", 0, false))
	run := func(name string, test func(outageFixture)) {
		t.Run(name, func(t *testing.T) {
			f := outageFixture{rollbackFixture{terminal: x, t: t, name: name}, &fault}
			x.expect(t, `{"accounts":["demo*"],"autoRollback":true,"readinessTimeout":"2m","waves":[{"size":2,"soak":"0s"}]}`,
				"group set "+name+" -f -", 0)
			for n := range env.Clusters {
				x.kubectl(t, n, "", "create namespace "+name)
			}
			f.change(syncSettings(`"v":"1"`), "apply -f -", 0)
			f.change(syncSettings(`"v":"2"`), "apply -f -", 0)
			test(f)
		})
	}
	run("transient", testTransientErrors)
	run("timeout", testTimeoutWithHungDatabase)
	run("killed", testRollbackWithKilledAgent)
	run("skipped", testRollbackWithSkippedMember)
	run("hung", testRollbackWithAgentHungInWrite)
	run("unreachable", testRollbackWithUnreachableServer)
	run("takeover", testRollbackWithKilledBridge)
	run("database", testDatabaseOutage)
}

// testTransientErrors fails each read and dry run of a deploy in turn, including the read within the apply.
func testTransientErrors(f outageFixture) {
	defer f.fault.Store(nil)
	for name, fail := range map[string]func(http.ResponseWriter){
		"etcd": func(w http.ResponseWriter) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusInternalServerError)
			_, _ = io.WriteString(w, `{"apiVersion":"v1","kind":"Status","status":"Failure","code":500,`+
				`"message":"etcdserver: leader changed"}`)
		},
		"gateway":   func(w http.ResponseWriter) { http.Error(w, "no upstream", http.StatusServiceUnavailable) },
		"throttled": func(w http.ResponseWriter) { http.Error(w, "slow down", http.StatusTooManyRequests) },
		"reset":     func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
	} {
		for failing, hasFailed := int64(1), true; hasFailed; failing++ {
			var reads, writes atomic.Int64
			f.fault.Store(new(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				switch {
				case !strings.HasSuffix(r.URL.Path, "/configmaps/settings"):
				case r.Method != http.MethodGet && !r.URL.Query().Has("dryRun"):
					writes.Add(1)
				case reads.Add(1) == failing:
					fail(w)
					return
				}
				next.ServeHTTP(w, r)
			}))
			version := fmt.Sprint(name, failing)
			f.change(syncSettings(`"v":"`+version+`"`), "apply -f -", 0)
			f.expectVersions(version + " " + version)
			if hasFailed = reads.Load() >= failing; writes.Load() != 1 {
				f.t.Errorf("%s: got %d writes, want 1", version, writes.Load())
			}
		}
	}
}

func testTimeoutWithHungDatabase(f outageFixture) {
	f.fault.Store(new(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodPatch && !r.URL.Query().Has("dryRun") {
			f.fault.Store(nil)
			if err := f.env.Pause("mysql", 0); err != nil {
				f.t.Error(err)
			}
		}
		next.ServeHTTP(w, r)
	}))
	output, err := io.ReadAll(f.start(syncSettings(`"v":"3"`),
		"kubectl timeout --timeout 30s -- -n timeout apply -f -"))
	must.NoError(f.t, errors.Join(err, f.env.Resume("mysql", 0)))
	if !strings.Contains(string(output), "no response, as with a lock or a full disk") {
		f.t.Errorf("the error does not name the database: %s", output)
	}
}

// testRollbackWithKilledAgent follows the runbook FairleadRollbackIncomplete.
func testRollbackWithKilledAgent(f outageFixture) {
	must.NoError(f.t, f.env.Stop(f.t.Context(), "agent", 0, true))
	f.rollBack(1, "1 of 2 changed clusters restored, 1 waiting", "will be restored automatically")
	f.expectVersions("2 1")
	must.NoError(f.t, f.env.Restart(f.t.Context(), "bridge", 0, true))
	f.awaitWaitingRollbacks("1")
	f.awaitOutput("status", "1 waiting")
	f.expect(f.t, "", "group status "+f.name, 1, "rollback waiting", "the agent is not connected")
	f.expect(f.t, "", "group delete "+f.name+" --yes", 1, "a rollback of the group is waiting", "group abort")
	must.NoError(f.t, f.env.Start(f.t.Context(), "agent", 0))
	f.awaitRestored()
}

// testRollbackWithSkippedMember checks that a later rollout without the waiting cluster does not hide the rollback.
func testRollbackWithSkippedMember(f outageFixture) {
	must.NoError(f.t, f.env.Stop(f.t.Context(), "agent", 0, false))
	f.rollBack(1, "1 waiting")
	f.expect(f.t, `{"accounts":["demo*"],"skipDisconnected":true}`, "group set "+f.name+" -f -", 0)
	f.change(syncSettings(`"v":"3"`), "apply -f -", 0)
	f.awaitWaitingRollbacks("1")
	f.awaitOutput("status", "1 waiting")
	must.NoError(f.t, f.env.Start(f.t.Context(), "agent", 0))
	f.awaitWaitingRollbacks("0")
	f.expectVersions("1 3")
}

func testRollbackWithAgentHungInWrite(f outageFixture) {
	deliver := f.holdNextWrite(func() { f.start(syncSettings(`"v":"3"`), "kubectl hung -- -n hung apply -f -") })
	must.NoError(f.t, f.env.Pause("agent", 0))
	must.Eventually(f.t, time.Minute, "the second cluster's change", func() bool { return f.versions() == "2 3" })
	f.expect(f.t, "", "group abort "+f.name, 0)
	f.awaitOutput("group status "+f.name, "1 of 2 changed clusters restored")
	f.expectVersions("2 2")
	f.awaitOutput("group status "+f.name, "rollback waiting")
	must.NoError(f.t, f.env.Resume("agent", 0))
	f.awaitOutput("group status "+f.name, "an unconfirmed write")
	deliver()
	f.awaitOutput("group status "+f.name, "rolled back 2 of 2")
	f.expectVersions("2 2")
}

func testRollbackWithUnreachableServer(f outageFixture) {
	f.fault.Store(new(func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }))
	f.rollBack(1, "1 waiting")
	f.awaitWaitingRollbacks("1")
	f.expect(f.t, "", "group abort "+f.name, 0, "Stopping the rollback")
	f.expect(f.t, "", "group status "+f.name, 1, "aborted by", "!waiting")
	f.awaitWaitingRollbacks("0")
	f.rollBack(1, "1 waiting")
	f.fault.Store(nil)
	f.awaitRestored()
}

func testRollbackWithKilledBridge(f outageFixture) {
	f.holdNextWrite(func() { f.start("", "group rollback "+f.name+" --yes") })
	must.NoError(f.t, f.env.Restart(f.t.Context(), "bridge", 0, true))
	f.awaitRestored()
}

func testDatabaseOutage(f outageFixture) {
	expectWarnings := func(more ...string) {
		const definition = `{"accounts":["demo*"]}`
		for _, arguments := range append(more, "kubectl database -- -n database delete configmap/settings",
			"group show database", "group status database -o json", "group abort database", "group drift database",
			"group rollback database --yes", "group sync database --dry-run", "group reset", "group set other -f -",
			"group create other --accounts demo*", "group delete database --yes") {
			startedAt := time.Now()
			line, _ := f.start(definition, arguments).ReadString('\n')
			f.t.Logf("after %s: fairlead %s", time.Since(startedAt).Round(time.Millisecond), arguments)
			if !strings.Contains(line, "waiting for its database") {
				f.t.Errorf("fairlead %s: standard error starts with %q", arguments, line)
			}
		}
	}
	must.NoError(f.t, f.env.Pause("mysql", 0))
	expectWarnings("group list")
	must.NoError(f.t, f.env.Stop(f.t.Context(), "mysql", 0, true))
	expectWarnings()
}

// holdNextWrite calls trigger, and returns when the first agent has sent a patch. The agent gets no response, and the
// API server gets the patch only when the caller calls deliver.
func (f outageFixture) holdNextWrite(trigger func()) (deliver func()) {
	held := make(chan func(), 1)
	f.fault.Store(new(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method != http.MethodPatch || r.URL.Query().Has("dryRun") {
			next.ServeHTTP(w, r)
			return
		}
		f.fault.Store(nil)
		body, _ := io.ReadAll(r.Body) // The API server rejects an incomplete body.
		late := r.Clone(context.WithoutCancel(r.Context()))
		late.Body = io.NopCloser(bytes.NewReader(body))
		held <- func() { next.ServeHTTP(httptest.NewRecorder(), late) }
		<-r.Context().Done()
	}))
	trigger()
	return must.Receive(f.t, time.Minute, "a write", held)
}

func (f outageFixture) versions() string {
	get := "-n " + f.name + " get configmap settings -o jsonpath={.data.v}"
	return f.kubectl(f.t, 0, "", get) + " " + f.kubectl(f.t, 1, "", get)
}

func (f outageFixture) expectVersions(want string) {
	f.t.Helper()
	if got := f.versions(); got != want {
		f.t.Errorf("the clusters have the versions %s, want %s", got, want)
	}
}

func (f outageFixture) awaitOutput(arguments, text string) {
	f.t.Helper()
	startedAt := time.Now()
	must.NoError(f.t, testenv.Wait(must.Context(f.t, 2*time.Minute), func(context.Context) error {
		_, output := f.run(f.t, "", arguments)
		if !strings.Contains(output, text) {
			return fmt.Errorf("the output lacks %q:\n%s", text, output)
		}
		f.t.Logf("after %s: fairlead %s\n%s", time.Since(startedAt).Round(time.Second), arguments, output)
		return nil
	}))
}

func (f outageFixture) awaitRestored() {
	f.t.Helper()
	f.awaitOutput("group status "+f.name, "rolled back 2 of 2")
	f.expectVersions("1 1")
	f.awaitWaitingRollbacks("0")
	f.expectDrift(0, "No drift")
}

// start runs the CLI in the background until the test ends, and returns its standard error stream.
func (f outageFixture) start(stdin, arguments string) *bufio.Reader {
	bridge := f.env.Bridges[0]
	command := exec.CommandContext(must.Context(f.t, 3*time.Minute), f.cli,
		append([]string{"--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile},
			strings.Fields(arguments)...)...)
	command.Stdin = strings.NewReader(stdin)
	stderr, err := command.StderrPipe()
	must.NoError(f.t, err)
	must.NoError(f.t, command.Start())
	f.t.Cleanup(func() { _, _ = command.Process.Kill(), command.Wait() })
	return bufio.NewReader(stderr)
}

func (f outageFixture) awaitWaitingRollbacks(count string) {
	f.t.Helper()
	must.Eventually(f.t, 2*time.Minute, count+" waiting rollbacks", func() bool {
		request, err := http.NewRequestWithContext(f.t.Context(), http.MethodGet, f.env.Bridges[0].Metrics, nil)
		must.NoError(f.t, err)
		response, err := http.DefaultClient.Do(request)
		must.NoError(f.t, err)
		defer response.Body.Close()
		page, err := io.ReadAll(response.Body)
		must.NoError(f.t, err)
		return strings.Contains(string(page), `group_rollbacks_incomplete{state="waiting"} `+count)
	})
}

package execute

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"google.golang.org/protobuf/proto"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// withKubeconfig returns an environment on the same control plane, with a kubeconfig modified by configure.
func (env *testEnv) withKubeconfig(name string, configure func(*api.Config)) *testEnv {
	env.t.Helper()
	c, err := clientcmd.LoadFromFile(env.kubeconfig)
	if err != nil {
		env.t.Fatal(err)
	}
	configure(c)
	file := filepath.Join(env.t.TempDir(), name)
	if err := clientcmd.WriteToFile(*c, file); err != nil {
		env.t.Fatal(err)
	}
	other, err := cluster.New(config.Account{Name: name, KubeconfigFile: file}, cluster.Options{NoProxy: true})
	if err != nil {
		env.t.Fatal(err)
	}
	env.t.Cleanup(other.Close)
	v := *env
	v.kubeconfig = file
	v.kubectlConfig = file
	v.cacheDir = env.t.TempDir()
	v.cluster = other
	v.executor = New(other, Options{SchemaCache: sharedSchemas})
	return &v
}

// withServer returns an environment whose API server is at another HOST:PORT.
func (env *testEnv) withServer(name, address string) *testEnv {
	env.t.Helper()
	return env.withKubeconfig(name, func(c *api.Config) { onlyCluster(c).Server = "https://" + address })
}

func onlyUser(c *api.Config) *api.AuthInfo {
	for _, u := range c.AuthInfos {
		return u
	}
	return nil
}

func onlyCluster(c *api.Config) *api.Cluster {
	for _, k := range c.Clusters {
		return k
	}
	return nil
}

func TestErrors_MatchKubectl(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	forbidden := env.withKubeconfig("nobody", func(c *api.Config) { onlyUser(c).Impersonate = "nobody" })
	unauthorized := env.withKubeconfig("stranger", func(c *api.Config) {
		*onlyUser(c) = api.AuthInfo{Token: "wrong"}
	})
	refused := env.withServer("absent", unreachable.Address(t))
	untrusted := env.withKubeconfig("untrusted", func(c *api.Config) {
		onlyCluster(c).CertificateAuthorityData, onlyCluster(c).CertificateAuthority = nil, ""
	})
	unresolvable := env.withServer("lost", unreachable.Host+":6443")
	all := []step{
		get("cm", "x"), list("cm,pod", "", ""), del("cm", "cm", ""), del("cm", "", "a=b"),
		apply(configMap), apply(configMap, "--server-side=true"), create(configMap, ""), replace(configMap),
		scaleTo("deployment", "web", 1), patch("deployment", "web", "merge", "{}", false),
		rolloutHistory("deployment", "web", 0), rolloutUndo("deployment", "web", 1),
		rolloutStep("pause", "deployment", "web"), rolloutStep("restart", "statefulSet", "web"), logs("web", "-c=c"),
		logs("job/web", "-c=c"), getByNames([]string{"cm", "a", "b"}, "cm/a", "cm/b"), topPods("", "", "--containers"),
	}
	for _, s := range all {
		forbidden.compare("nobody "+strings.Join(s.arguments, " "), s)
	}
	for name, v := range map[string]*testEnv{"stranger": unauthorized, "absent": refused, "untrusted": untrusted,
		"lost": unresolvable} {
		// kubectl logs each discovery attempt, and the last line is its error. For manifests, it reports a failed
		// schema download instead. The executor always returns the error that kubectl prints for a get.
		lines := strings.Split(strings.TrimSpace(v.kubectl(v.kubectlNS, "", "get", "cm", "x").stderr), "\n")
		want := lines[len(lines)-1]
		for _, s := range all {
			if got := v.run(s.op(v.agentNS)); got.exitCode != 1 || strings.TrimSpace(got.stderr) != want {
				t.Errorf("%s %v:\n got  %s\n want %s", name, s.arguments, got.stderr, want)
			}
		}
	}
}

func (env *testEnv) execute(ctx context.Context, op *linkv1.Operation, output io.Writer) *linkv1.Outcome {
	env.t.Helper()
	done := make(chan *linkv1.Outcome, 1)
	go func() { done <- env.executor.Run(ctx, op, output) }()
	return must.Receive(env.t, time.Minute, "the end of the operation", done)
}

// watchReportingExecutor returns an executor, and a channel that receives a value when the executor has opened a watch.
func (env *testEnv) watchReportingExecutor() (*Executor, <-chan struct{}) {
	env.t.Helper()
	restConfig, err := clientcmd.BuildConfigFromFlags("", env.kubeconfig)
	must.NoError(env.t, err)
	watching := make(chan struct{}, 1)
	restConfig.Wrap(func(next http.RoundTripper) http.RoundTripper { return watchReporter{next, watching} })
	c, err := cluster.New(config.Account{Name: "test"},
		cluster.Options{Access: &credentials.ClusterAccess{RESTConfig: restConfig, DefaultNamespace: "default"}})
	must.NoError(env.t, err)
	env.t.Cleanup(c.Close)
	return New(c, Options{}), watching
}

type watchReporter struct {
	next     http.RoundTripper
	watching chan struct{}
}

func (reporter watchReporter) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := reporter.next.RoundTrip(r)
	if err == nil && r.URL.Query().Has("watch") {
		wake.Notify(reporter.watching)
	}
	return response, err
}

func TestRun_ReturnsStructuredFailures(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	address := unreachable.Address(t)
	refused := env.withServer("absent", address)
	for _, c := range []struct {
		world *testEnv
		op    *linkv1.Operation
		want  string
	}{
		{env, get("cm", "x").op(env.agentNS), `CAUSE_SERVER NotFound 404 configmaps "x" not found`},
		{env, get("Foo.example.com", "x").op(env.agentNS), `CAUSE_UNKNOWN_KIND  0 Foo.example.com`},
		{env, apply("").op(env.agentNS), `CAUSE_CLIENT  0 no objects passed to apply`},
		{env, apply(deployment("bad", "", 0, "")).op(env.agentNS),
			`CAUSE_SERVER Invalid 422 The Deployment "bad" is invalid: spec.template.spec.containers[0].image: Required value`},
		{refused, get("cm", "x").op(env.agentNS),
			"CAUSE_UNREACHABLE  0 dial tcp " + address + ": connect: connection refused"},
		{env, &linkv1.Operation{},
			`CAUSE_CLIENT  0 this agent does not support the operation <nil>; upgrade the agent to the bridge's version`},
		{env, nil, `CAUSE_CLIENT  0 this agent does not support the operation <nil>; upgrade the agent to the bridge's version`},
		{env, &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{Kind: "cm", Name: "x",
			Cascade: "sideways"}}},
			`CAUSE_CLIENT  0 invalid cascade value (sideways). Must be "background", "foreground", or "orphan"`},
		{env, &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{Kind: "cm"}}},
			`CAUSE_CLIENT  0 resource(s) were provided, but no name was specified`},
		{env, &linkv1.Operation{Operation: &linkv1.Operation_List{List: &linkv1.List{}}},
			`CAUSE_CLIENT  0 you must specify the type of resource to get`},
	} {
		o := c.world.execute(t.Context(), c.op, io.Discard)
		if len(o.GetFailures()) != 1 || o.GetState() != linkv1.Outcome_STATE_DONE {
			t.Errorf("%v: %v", c.op, o)
			continue
		}
		f := o.GetFailures()[0]
		if got := fmt.Sprintf("%s %s %d %s", f.GetCause(), f.GetReason(), f.GetCode(), f.GetMessage()); got != c.want {
			t.Errorf("%v:\n got  %s\n want %s", c.op, got, c.want)
		}
	}
}

func TestDelete_WaitsForFinalizerUntilDeadline(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	const withFinalizer = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"held","finalizers":["example.com/hold"]}}`
	if out := env.run(create(withFinalizer, "").op(env.agentNS)); out.exitCode != 0 {
		t.Fatal(out.stderr)
	}
	ctx, expire := must.WithManualDeadline(t.Context())
	outcomes := make(chan *linkv1.Outcome, 1)
	go func() { outcomes <- env.executor.Run(ctx, del("cm", "held", "").op(env.agentNS), io.Discard) }()
	must.Eventually(t, time.Minute, "its deletion has begun", func() bool {
		return strings.Contains(env.kubectl(env.agentNS, "", "get", "cm", "held", "-o", "json").stdout,
			"deletionTimestamp")
	})
	expire()
	o := must.Receive(t, time.Minute, "the end of the delete", outcomes)
	if o.GetState() != linkv1.Outcome_STATE_CANCELLED || o.GetReason() != "the operation timed out" ||
		len(o.GetEffects()) != 1 {
		t.Fatal(o)
	}
	// A second delete waits until the finalizer is removed.
	executor, watching := env.watchReportingExecutor()
	go func() { outcomes <- executor.Run(t.Context(), del("cm", "held", "").op(env.agentNS), io.Discard) }()
	must.Receive(t, time.Minute, "the watch for the deletion", watching)
	if env.kubectl(env.agentNS, "", "get", "cm", "held").exitCode != 0 || len(outcomes) > 0 {
		t.Fatal("the delete did not wait for the finalizer")
	}
	env.kubectl(env.agentNS, "", "patch", "cm", "held", "--type=merge", "-p", `{"metadata":{"finalizers":null}}`)
	o = must.Receive(t, time.Minute, "the end of the second delete", outcomes)
	if o.GetState() != linkv1.Outcome_STATE_DONE || len(o.GetFailures()) > 0 {
		t.Fatal(o)
	}
}

func TestDelete_FinishesWhenResourceIsRecreated(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	const withFinalizer = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"held","finalizers":["example.com/hold"]}}`
	env.run(create(withFinalizer, "").op(env.agentNS))
	done := make(chan *linkv1.Outcome)
	go func() { done <- env.executor.Run(t.Context(), del("cm", "held", "").op(env.agentNS), io.Discard) }()
	must.Eventually(t, time.Minute, "its deletion has begun", func() bool {
		return strings.Contains(env.kubectl(env.agentNS, "", "get", "cm", "held", "-o", "json").stdout,
			"deletionTimestamp")
	})
	env.kubectl(env.agentNS, "", "patch", "cm", "held", "--type=merge", "-p", `{"metadata":{"finalizers":null}}`)
	env.kubectl(env.agentNS, withFinalizer, "create", "-f", "-")
	select {
	case o := <-done:
		if len(o.GetFailures()) > 0 {
			t.Fatal(o)
		}
	case <-time.After(time.Minute):
		t.Fatal("the delete waits for the new object")
	}
	env.kubectl(env.agentNS, "", "patch", "cm", "held", "--type=merge", "-p", `{"metadata":{"finalizers":null}}`)
}

func TestRun_StopsWhenCanceled(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errors.New("the caller went away"))
	for _, s := range []step{get("cm", "x"), list("cm", "", ""), apply(configMap), create(configMap, ""),
		replace(configMap), del("cm", "x", ""),
		scaleTo("deploy", "x", 1), patch("cm", "x", "merge", "{}", false), rolloutHistory("deploy", "x", 0),
		rolloutUndo("deploy", "x", 1), rolloutStep("restart", "deploy", "x"), logs("x"), topPods("x", "")} {
		o := env.execute(ctx, s.op(env.agentNS), io.Discard)
		if o.GetState() != linkv1.Outcome_STATE_CANCELLED || o.GetReason() != "the caller went away" ||
			len(o.GetFailures()) > 0 {
			t.Errorf("%v: %v", s.arguments, o)
		}
	}
	if out := env.run(get("cm", "cm").op(env.agentNS)); !strings.Contains(out.stderr, "NotFound") {
		t.Error("a canceled operation had an effect: ", out)
	}
}

func TestList_StreamsPages(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	const objects = 520
	var manifests strings.Builder
	for i := range objects {
		fmt.Fprintf(&manifests,
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"many-%04d","labels":{"many":"yes"}},"data":{"k":%q}}`+"\n---\n", i, strings.Repeat("x", 200))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if o := env.executor.Run(ctx, create(manifests.String(), "").op(env.agentNS),
		io.Discard); len(o.GetFailures()) > 0 {
		t.Fatal(o)
	}
	writes := &countingWriter{}
	if o := env.executor.Run(ctx, list("cm", "many=yes", "").op(env.agentNS), writes); len(o.GetFailures()) > 0 {
		t.Fatal(o)
	}
	var all struct{ Items []map[string]any }
	if err := json.Unmarshal(writes.text.Bytes(), &all); err != nil || len(all.Items) != objects {
		t.Fatal(err, len(all.Items))
	}
	if writes.largest > 4096 {
		t.Errorf("one write had %d bytes", writes.largest)
	}
	if all.Items[0]["kind"] != "ConfigMap" || all.Items[0]["apiVersion"] != "v1" {
		t.Error("items have no kind or apiVersion: ", all.Items[0])
	}
	effects := env.executor.Run(ctx, del("cm", "", "many=yes").op(env.agentNS), io.Discard)
	if len(effects.GetFailures()) > 0 || len(effects.GetEffects()) != objects {
		t.Error(effects.GetFailures(), len(effects.GetEffects()))
	}
}

type countingWriter struct {
	text    bytes.Buffer
	largest int
}

func (c *countingWriter) Write(p []byte) (int, error) {
	c.largest = max(c.largest, len(p))
	return c.text.Write(p)
}

type brokenWriter struct{}

func (brokenWriter) Write([]byte) (int, error) { return 0, errors.New("nobody listens") }

func TestRun_FailsOnOutputError(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	tables := list("cm", "", "").op(env.agentNS)
	tables.GetList().Table = true
	for _, op := range []*linkv1.Operation{list("cm", "", "").op(env.agentNS), tables,
		get("cm", "kube-root-ca.crt").op(env.agentNS)} {
		o := env.execute(t.Context(), op, brokenWriter{})
		if len(o.GetFailures()) != 1 || !strings.Contains(o.GetFailures()[0].GetMessage(), "nobody listens") {
			t.Error(o)
		}
	}
}

type panickingWriter struct{}

func (panickingWriter) Write([]byte) (int, error) { panic("secret-in-a-panic") }

func TestRun_RecoversPanicWithoutLeakingDetails(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	o := env.execute(t.Context(), get("cm", "kube-root-ca.crt").op(env.agentNS), panickingWriter{})
	if len(o.GetFailures()) != 1 || strings.Contains(o.String(), "secret-in-a-panic") {
		t.Error(o)
	}
}

func TestRun_DeduplicatesWarnings(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	env.compare("apply", apply(deployment("warned", "i", 0, duplicateEnv)))
	o := env.execute(t.Context(),
		apply(deployment("too", "i", 0, duplicateEnv)+"\n---\n"+deployment("also", "i", 0, duplicateEnv)).
			op(env.agentNS), io.Discard)
	if len(o.GetWarnings()) != 1 || !strings.Contains(o.GetWarnings()[0], "hides previous definition") {
		t.Error(o.GetWarnings())
	}
}

func TestRun_WritesNoFiles(t *testing.T) {
	env := newTestEnv(t)
	empty := t.TempDir()
	t.Setenv("TMPDIR", empty)
	t.Setenv("HOME", empty)
	for _, s := range []step{apply(configMap), apply(changedConfigMap), create(secretManifest, ""),
		replace(changedConfigMap), get("cm", "cm"), del("cm", "cm", ""),
		create(deployment("web", "i", 0, ""), ""), scaleTo("deploy", "web", 0), patch("deploy", "web", "merge",
			`{"metadata":{"labels":{"x":"y"}}}`, true), rolloutStep("restart", "deploy", "web"),
		rolloutHistory("deploy", "web", 0)} {
		if out := env.run(s.op(env.agentNS)); out.exitCode != 0 {
			t.Error(out.stderr)
		}
	}
	if files, err := os.ReadDir(empty); err != nil || len(files) > 0 {
		t.Error(err, files)
	}
}

func TestSchemas_AreSharedBetweenAccounts(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	schemas := NewSchemaCache()
	for range 2 {
		e := New(env.cluster, Options{SchemaCache: schemas})
		for _, image := range []string{"i:1", "i:2", "i:3"} {
			if o := e.Run(t.Context(), apply(deployment("shared", image, 0, "")).op(env.agentNS),
				io.Discard); len(o.GetFailures()) > 0 {
				t.Fatal(o)
			}
		}
	}
	if len(schemas.byDigest) != 1 {
		t.Errorf("%d documents are kept", len(schemas.byDigest))
	}
}

// A frame with invalid UTF-8 cannot be sent, so the bridge would never learn the outcome.
func TestRun_ReturnsValidUTF8(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		f.script(func(http.RoundTripper, *http.Request) (*http.Response, error) {
			return nil, errors.New("truncated \xe2\x82")
		})
		outcome, _ := f.run(create(configMap, "").op("default"))
		if _, err := proto.Marshal(outcome); err != nil || hasSucceeded(outcome) {
			t.Errorf("got %v, which is encoded with the error %v", outcome, err)
		}
	})

	outcome := &linkv1.Outcome{Warnings: []string{"\xff"}, Notes: []string{"\xff"},
		Failures: []*linkv1.Failure{{Reason: "\xff"}}}
	sanitizeOutcome(outcome)
	_, err := proto.Marshal(outcome)
	must.NoError(t, err)
}

package node

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// hang is a script that runs until its pod is deleted.
const hang = "trap exit TERM; sleep 600 & wait"

// verificationSuite has a group of all clusters with automatic rollback.
type verificationSuite struct {
	*suite

	t   *testing.T
	ctx context.Context
}

func newVerificationSuite(t *testing.T, up upFunc, options testenv.Options, soak string) verificationSuite {
	options.Cluster = testenv.NodeCluster
	options.ConfigureBridge = func(config object) {
		config["accounts"] = object{"groups": []object{{"name": rollbackGroup, "accounts": []string{"*"},
			"autoRollback": true, "substitute": true, "waves": []object{{"size": 1, "soak": soak}}}}}
	}
	return verificationSuite{startSuite(t, up, options), t, must.Context(t, 2*caseTimeout)}
}

// parse decodes YAML documents after replacing their image and the given pairs of strings.
func (s verificationSuite) parse(text string, pairs ...string) (manifests []any) {
	text = strings.NewReplacer(append(pairs, "busybox:1.37", s.env.Clusters[0].Image)...).Replace(text)
	for document := range strings.SplitSeq(text, "\n---\n") {
		var manifest object
		must.NoError(s.t, yaml.Unmarshal([]byte(document), &manifest))
		manifests = append(manifests, manifest)
	}
	return manifests
}

func (s verificationSuite) readFile(path string) string {
	content, err := os.ReadFile(path)
	must.NoError(s.t, err)
	return string(content)
}

// example returns the Job in a section of the manual.
func (s verificationSuite) example(title string, pairs ...string) any {
	match := regexp.MustCompile("(?s)## Example: " + title + ".*?```yaml\n(.*?)```").
		FindStringSubmatch(s.readFile("../../docs/groups/README.md"))
	if match == nil {
		s.t.Fatalf("the manual has no example %q", title)
	}
	return s.parse(match[1], pairs...)[0]
}

// job returns the manual's smoke test with another script.
func (s verificationSuite) job(script string, pairs ...string) any {
	return s.example("HTTP", append(pairs, `"timeout 30`, `"`+script+" #")...)
}

// release returns a web server that is ready and responds with an HTTP status, followed by more manifests.
func (s verificationSuite) release(status string, more ...any) []any {
	return append(s.parse(s.readFile("testdata/web.yaml"), "STATUS", status), more...)
}

func (s verificationSuite) runCLI(stdin []byte, args ...string) string {
	bridge := s.env.Bridges[0]
	command := exec.CommandContext(s.ctx, s.cli,
		append([]string{"--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile}, args...)...)
	command.Stdin = bytes.NewReader(stdin)
	output, err := command.CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%v: %s", err, output)
	}
	return "succeeded: " + string(output)
}

func (s verificationSuite) apply(account string, manifests ...any) string {
	return s.runCLI(marshal(s.t, object{"apiVersion": "v1", "kind": "List", "items": manifests}),
		"kubectl", account, "--", "apply", "-o", "json", "-f", "-")
}

func (s verificationSuite) expect(got, pattern string) {
	s.t.Helper()
	if !regexp.MustCompile("(?s)" + pattern).MatchString(got) {
		s.t.Fatalf("got %s\nwant %q", got, pattern)
	}
	summary, _, _ := strings.Cut(got, "{")
	s.t.Logf("%s %.900s", time.Now().Format(time.TimeOnly), summary)
}

// expectCleanup checks that no member has a Job, and waits until the pods of the Jobs are gone.
func (s verificationSuite) expectCleanup() {
	s.t.Helper()
	for _, member := range s.env.Clusters {
		jobs, err := s.kube.BatchV1().Jobs(member.Namespace).List(s.ctx, metav1.ListOptions{})
		if must.NoError(s.t, err); len(jobs.Items) > 0 {
			s.t.Fatalf("%s still has the Job %s", member.Account, jobs.Items[0].Name)
		}
		s.awaitJobPods(member, 0)
	}
}

func (s verificationSuite) awaitJobPods(member testenv.KubeCluster, count int) {
	must.NoError(s.t, poll(s.ctx, fmt.Sprint(count, " pods of Jobs"), func() (bool, error) {
		pods, err := s.kube.CoreV1().Pods(member.Namespace).List(s.ctx, metav1.ListOptions{LabelSelector: "job-name"})
		return err == nil && len(pods.Items) == count, err
	}))
}

// expectCanaryRollback checks that all members have the good release, and that only the canary ever had another one.
func (s verificationSuite) expectCanaryRollback() {
	for i, member := range s.env.Clusters {
		web, err := s.kube.AppsV1().Deployments(member.Namespace).Get(s.ctx, "web", metav1.GetOptions{})
		must.NoError(s.t, err)
		if status := web.Spec.Template.Spec.Containers[0].Env[0].Value; status != "200 OK" ||
			(web.Generation > 1) != (i == 0) {
			s.t.Errorf("%s responds with %q in generation %d", member.Account, status, web.Generation)
		}
	}
	s.expectCleanup()
}

const canaryFailure = `in wave 1 of 2.*verification job smoke-\w+ failed: wget: .* 500 Error.*rolled back 1 of 1 `

func TestVerification_StopsHTTP500AtCanary(t *testing.T) {
	s := newVerificationSuite(t, testenv.UpForTest, testenv.Options{Clusters: 3}, "3s")
	smoke := s.example("HTTP")
	s.expect(s.apply(s.env.Clusters[0].Account, s.release("500 Error", smoke)...), "works only in a group")
	s.expect(s.apply(rollbackGroup, s.release("200 OK", smoke)...), "^succeeded")
	s.expect(s.runCLI(nil, "group", "status", rollbackGroup), "verification passed")
	s.expect(s.runCLI(nil, "group", "drift", rollbackGroup), "^succeeded")
	s.expect(s.apply(rollbackGroup, s.release("500 Error", smoke)...), canaryFailure)
	s.expectCanaryRollback()
}

func TestVerification_ExplainsFailures(t *testing.T) {
	s := newVerificationSuite(t, testenv.UpForTest, testenv.Options{}, "0s")
	for want, job := range map[string]any{
		"failed: .*exited with code 3": s.job("exit 3"),
		"failed: in " + s.env.Clusters[0].Account: s.job("echo in ((fairlead.account)) >/dev/termination-log; exit 1",
			"Never", "OnFailure", "activeDeadlineSeconds: 120", "ttlSecondsAfterFinished: 0"),
		"did not finish within 5s": s.job(hang, "120", "5"),
		"failed: .*image.*not resolved within 5s": s.job(hang, "busybox:1.37", s.env.Clusters[0].Image+"-missing",
			`"true"`, `"true", fairlead.io/fail-after: 5s`),
		"without running a pod":                      s.job(hang, "activeDeadlineSeconds: 120", "completions: 0"),
		"nothing was changed.*activeDeadlineSeconds": s.job(hang, "120", "-1"),
	} {
		s.expect(s.apply(rollbackGroup, job), "^exit status .*"+want)
		s.expectCleanup()
	}
	ended, job := make(chan string, 1), s.job(hang)
	go func() { ended <- s.apply(rollbackGroup, job) }()
	s.awaitJobPods(s.env.Clusters[0], 1)
	s.expect(s.runCLI(nil, "group", "status", rollbackGroup), "verifying")
	s.expect(s.runCLI(nil, "group", "abort", rollbackGroup), "^succeeded")
	s.expect(<-ended, "aborted.*not verified")
	s.expectCleanup()
}

func TestVerification_QueriesPrometheus(t *testing.T) {
	prometheus := testenv.Prometheus(t)
	s := newVerificationSuite(t, testenv.UpWithNode, testenv.Options{}, "20s")
	image := s.env.Node.PushProgramImage(t, "prometheus", "2", prometheus)
	query := s.example("Prometheus", ".monitoring", "."+s.env.Clusters[0].Namespace)
	s.expect(s.apply(rollbackGroup, s.parse(s.readFile("testdata/prometheus.yaml"), "IMAGE", image)...),
		"^succeeded")
	s.expect(s.apply(rollbackGroup, query), "failed: Prometheus has no data")
	s.expect(s.apply(rollbackGroup, s.release("200 OK", query)...), "^succeeded")
	s.expect(s.apply(rollbackGroup, s.release("500 Error", query)...),
		`failed: the error rate is \d.*rolled back 1 of 1`)
	s.expectCanaryRollback()
}

func TestVerification_RunsInOrcaStages(t *testing.T) {
	s := newVerificationSuite(t, testenv.UpForTest, testenv.Options{Clusters: 2, Orca: true}, "3s")
	s.awaitAccounts(t, rollbackGroup)
	client := orca.NewClient(s.env)
	run := func(account string, stage object, pattern string, duringJob ...func(id string) error) *orca.Execution {
		t.Helper()
		stage["account"], stage["cloudProvider"], stage["source"] = account, "kubernetes", "text"
		id, err := client.Start(s.ctx, application, "verify", stage)
		must.NoError(t, err)
		for _, interfere := range duringJob {
			s.awaitJobPods(s.env.Clusters[0], 1)
			must.NoError(t, interfere(id))
		}
		e, err := client.Wait(s.ctx, id, (*orca.Execution).Finished)
		must.NoError(t, err)
		s.expect(e.Status+" "+e.ErrorText(), pattern)
		if e.Status == "CANCELED" { // The rollout ends after the pipeline.
			s.awaitJobPods(s.env.Clusters[0], 0)
		}
		s.expectCleanup()
		return e
	}
	deploy := func(manifests ...any) object {
		return object{"type": "deployManifest", "manifests": manifests, "moniker": object{"app": application}}
	}
	smoke := s.example("HTTP")
	run(s.env.Clusters[1].Account, deploy(s.release("500 Error", smoke)...), "nothing was changed.*only in a group")
	run(rollbackGroup, object{"type": "runJobManifest", "alias": "runJob", "manifest": smoke,
		"application": application, "credentials": rollbackGroup}, "only in a Deploy")

	// Clouddriver versions the ConfigMap, so this Job starts only if its reference is bound.
	settings := object{"apiVersion": "v1", "kind": "ConfigMap", "metadata": object{"name": "settings"},
		"data": object{"ACCOUNT": "((fairlead.account))"}}
	bound := s.job("test $ACCOUNT = ((fairlead.account))", "name: smoke", "generateName: bound-",
		"command:", "envFrom: [{configMapRef: {name: settings}}]\n          command:")
	e := run(rollbackGroup, deploy(s.release("200 OK", smoke, bound, settings)...), "^SUCCEEDED")
	s.expect(e.TaskLog(), "wave 2 of 2: 0 of 1 clusters done, 1 verifying")
	if names := fmt.Sprint(e.Stage(0).Outputs["outputs.manifestNamesByNamespace"]); strings.Contains(names, "job") ||
		!strings.Contains(names, "settings-v000") {
		t.Errorf("the stage's outputs are %s", names)
	}

	var jobs []any
	for _, strategy := range []string{"recreate", "replace", "versioned"} {
		jobs = append(jobs, s.example("HTTP", "smoke", strategy+strings.Repeat("-long", 12),
			`"true"`, `"true", strategy.spinnaker.io/`+strategy+`: "true"`))
	}
	run(rollbackGroup, deploy(jobs...), "^SUCCEEDED")
	run(rollbackGroup, deploy(s.release("500 Error", smoke)...), "^TERMINAL.*"+canaryFailure)
	s.expectCanaryRollback()

	for _, component := range []string{"bridge", "clouddriver"} {
		run(rollbackGroup, deploy(s.job("sleep 10", "smoke", component)), "^SUCCEEDED",
			func(string) error { return s.env.Restart(s.ctx, component, 0, true) })
		s.expectOneRun(component)
	}
	run(rollbackGroup, deploy(s.job(hang)), "^CANCELED", func(id string) error { return client.Cancel(s.ctx, id) })
	s.expect(s.runCLI(nil, "group", "status", rollbackGroup), "canceled.*not verified")
}

// expectOneRun checks that the Job controller has created one pod for a Job in each member.
func (s verificationSuite) expectOneRun(name string) {
	for _, member := range s.env.Clusters {
		events, err := s.kube.CoreV1().Events(member.Namespace).List(s.ctx,
			metav1.ListOptions{FieldSelector: "involvedObject.kind=Job,reason=SuccessfulCreate"})
		must.NoError(s.t, err)
		count := 0
		for _, event := range events.Items {
			if strings.HasPrefix(event.InvolvedObject.Name, name+"-") {
				count++
			}
		}
		if count != 1 {
			s.t.Errorf("%s ran the Job %s %d times", member.Account, name, count)
		}
	}
}

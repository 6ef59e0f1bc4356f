package operations

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
	"golang.org/x/sync/errgroup"
	sigsyaml "sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// minOperations is the minimum number of operations that the suite must compare.
const minOperations = 130

// accountPair is a Clouddriver with a built-in account and an agent's account for the same cluster.
type accountPair struct {
	*fixture

	accounts [2]string // built-in, agent
	compared atomic.Int64
}

// restrictedFile is the case file whose accounts have lists of namespaces, kinds and custom resources. It is also the
// name of the agent's account for that file.
const restrictedFile = "listed"

// restrictions returns the settings of the restricted accounts.
func restrictions() map[string]any {
	return map[string]any{
		"namespaces": []any{"stock" + restrictedFile, "agent" + restrictedFile}, "onlySpinnakerManaged": true,
		"kinds": []any{"pod", "replicaset", "deployment", "service", "configmap", "secret", "networkpolicy", "cronjob",
			"customresourcedefinition", "crontab.stocklisted.example.com", "crontab.agentlisted.example.com"},
		"customResources": []any{
			map[string]any{"kubernetesKind": "crontab.stocklisted.example.com", "versioned": false},
			map[string]any{"kubernetesKind": "crontab.agentlisted.example.com", "versioned": false},
		},
	}
}

// appendRestrictedAccount appends a copy of the first account, with the restrictions applied.
func appendRestrictedAccount(accounts any, name string) []any {
	account := maps.Clone(accounts.([]any)[0].(map[string]any))
	account["name"] = name
	maps.Copy(account, restrictions())
	return append(accounts.([]any), account)
}

// forFile returns the pair of accounts that a case file uses.
func (p *accountPair) forFile(file string) *accountPair {
	if file != restrictedFile {
		return p
	}
	return &accountPair{fixture: p.fixture, accounts: [2]string{restrictedFile + "-stock", restrictedFile}}
}

// usesImageKubectl reports whether the built-in accounts run kubectl 1.22.
func usesImageKubectl() bool { return os.Getenv(testenv.KubectlVariable) == testenv.ImageKubectl }

func TestClouddriverOperations_MatchBuiltInAccount(t *testing.T) {
	files := readCases(t, "testdata/operations")
	if usesImageKubectl() {
		maps.Copy(files, readCases(t, "testdata/imagekubectl"))
	}
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			p := newAccountPair(t, version)
			t.Run("operations", func(t *testing.T) {
				for _, name := range slices.Sorted(maps.Keys(files)) {
					t.Run(name, func(t *testing.T) {
						t.Parallel()
						p.compared.Add(p.forFile(name).runSteps(t, name, files[name]))
					})
				}
			})
			t.Logf("%d operations and reads compared on Clouddriver %s", p.compared.Load(), p.Env.Clouddriver.Version)
			if n := p.compared.Load(); n < minOperations && !t.Failed() {
				t.Errorf("%d operations are fewer than %d", n, minOperations)
			}
		})
	}
}

// newAccountPair starts an environment whose cluster has a metrics API and a node that serves logs. Both accounts have
// metrics enabled.
func newAccountPair(t *testing.T, version string) *accountPair {
	t.Helper()
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: version, Stock: true,
		Configure: func(config map[string]any) {
			kubernetes := config["kubernetes"].(map[string]any)
			kubernetes["accounts"] = appendRestrictedAccount(kubernetes["accounts"], restrictedFile+"-stock")
			for _, account := range kubernetes["accounts"].([]any) {
				account.(map[string]any)["metrics"] = true
			}
		}, ConfigureAgent: func(config map[string]any) {
			kubernetes := config["kubernetes"].(map[string]any)
			kubernetes["accounts"] = appendRestrictedAccount(kubernetes["accounts"], restrictedFile)
		}})
	account := env.Clusters[0].Account
	p := &accountPair{
		fixture: &fixture{Env: env, home: t.TempDir(), kubeconfigs: map[string]string{
			account: filepath.Join(filepath.Dir(env.Agents[0].Config), "kubeconfig"),
		}},
		accounts: [2]string{env.Clusters[0].StockAccount, account},
	}
	addLoggingNode(t, p.admin(t))
	serveMetrics(t, p.admin(t))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	must.NoError(t, enableMetrics(env.Agents[0].Config))
	must.NoError(t, env.Restart(ctx, "agent", 0, false))
	return p
}

// enableMetrics enables metrics for all accounts in an agent's configuration file.
func enableMetrics(path string) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var config map[string]any
	if err := yaml.Unmarshal(content, &config); err != nil {
		return err
	}
	for _, account := range config["kubernetes"].(map[string]any)["accounts"].([]any) {
		account.(map[string]any)["metrics"] = true
	}
	if content, err = yaml.Marshal(config); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o600)
}

// runSteps runs the steps of a file in order, each on both accounts, and returns the number of cases.
func (p *accountPair) runSteps(t *testing.T, name string, steps []step) (cases int64) {
	namespaces := p.createNamespaces(t, name)
	for _, s := range steps {
		switch {
		case s.isCase():
			cases++
			p.compare(t, s, namespaces)
		case s.name == "soon" || s.name == "refusing":
			s.account = p.Clusters[0].Account // reserved steps run only kubectl, as administrator
			p.fixture.retryKubectlStep(t, s, namespaces)
		default:
			s.account = p.Clusters[0].Account
			p.fixture.runKubectlStep(t, s, namespaces)
		}
	}
	return cases
}

// compare runs a step through Clouddriver for both accounts concurrently, and compares the results.
func (p *accountPair) compare(t *testing.T, s step, namespaces [2]string) {
	t.Helper()
	timeout := time.Minute
	if s.wantEventually != "" {
		timeout = 4 * time.Minute // built-in accounts are polled every 30 seconds at best
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	attempt := func(ctx context.Context) error {
		var results [2]commandResult
		var group errgroup.Group
		for i := range namespaces {
			group.Go(func() (err error) {
				results[i], err = p.send(ctx, s, p.accounts[i], namespaces[i])
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return err
		}
		return p.checkResults(s, results, namespaces)
	}
	var err error
	if s.wantEventually != "" {
		err = testenv.Wait(ctx, attempt)
	} else {
		err = attempt(ctx)
	}
	if err != nil {
		t.Errorf("%s\n%v", s, err)
	}
}

// checkResults compares both results with each other and with the step's expectations.
func (p *accountPair) checkResults(s step, results [2]commandResult, namespaces [2]string) error {
	for i, a := range results {
		if !strings.Contains(a.stdout, s.wantEventually) {
			return fmt.Errorf("account %s: %q is not in the answer yet: %.2000s", p.accounts[i], s.wantEventually, a.stdout)
		}
		if failed := a.exit != 0; failed != (s.wantFailure != nil) {
			return fmt.Errorf("account %s: failed is %v: %.4000s", p.accounts[i], failed, a.stdout)
		}
		if s.wantFailure != nil && !strings.Contains(a.stdout, *s.wantFailure) {
			return fmt.Errorf("account %s: it fails without %q: %.4000s", p.accounts[i], *s.wantFailure, a.stdout)
		}
	}
	if !strings.Contains(results[1].taskWarnings, s.wantWarning) {
		return fmt.Errorf("the task's warnings lack %q: %s", s.wantWarning, results[1].taskWarnings)
	}
	if s.isReworded && usesImageKubectl() {
		return nil
	}
	if d := diffResults(s, results, namespaces); d != "" {
		return errors.New(strings.ReplaceAll(d, "(- kubectl, + ours)", "(- stock, + agent)"))
	}
	return nil
}

// send sends an operation or a read to Clouddriver. The output is one JSON object. The exit code is 1 for a failed task
// or a status other than 200.
func (p *accountPair) send(ctx context.Context, s step, account, namespace string) (commandResult, error) {
	arguments, body := s.forSide(namespace)
	var response any
	var failed bool
	var err error
	if s.program == "POST" {
		response, failed, err = p.post(ctx, arguments[0], strings.ReplaceAll(body, "ACCOUNT", account), account,
			namespace)
	} else {
		response, failed, err = p.get(ctx, strings.ReplaceAll(arguments[0], "ACCOUNT", account))
	}
	if err != nil {
		return commandResult{}, err
	}
	text, err := json.Marshal(response)
	out := commandResult{stdout: maskAccount(string(text), account) + "\n"}
	if task, isTask := response.(taskResult); isTask {
		out.taskWarnings = strings.Join(task.warnings, "\n")
	}
	if failed {
		out.exit = 1
	}
	return out, err
}

// maskAccount replaces an account's name with a placeholder.
func maskAccount(text, account string) string {
	return regexp.MustCompile(`\b`+regexp.QuoteMeta(account)+`\b`).ReplaceAllString(text, "ACCOUNT")
}

// taskResult is the part of a task that the suite compares.
type taskResult struct {
	History []string         `json:"history"`
	Status  string           `json:"status"`
	Results []map[string]any `json:"results"`
	// warnings are not compared, because Clouddriver drops those of built-in accounts.
	warnings []string
}

// post runs one operation and returns its task's history, status and results.
func (p *accountPair) post(ctx context.Context, operation, body, account, namespace string) (any, bool, error) {
	description := map[string]any{}
	if err := sigsyaml.Unmarshal([]byte(body), &description); err != nil {
		return nil, false, err
	}
	params := map[string]any{"account": account, "credentials": account, "cloudProvider": "kubernetes"}
	switch operation {
	case "deployManifest", "runJob", "cleanupArtifacts":
		params["source"] = "text"
		params["moniker"] = map[string]any{"app": namespace}
		params["application"] = namespace
		params["optionalArtifacts"], params["requiredArtifacts"] = []any{}, []any{}
		params["enableTraffic"] = true
	}
	maps.Copy(params, description)
	task, _, err := p.REST().Run(ctx, testenv.Op{operation: params})
	if err != nil {
		return errorResponse(err)
	}
	var history, warnings []string
	for _, line := range task.History {
		if strings.HasPrefix(line.Status, "Warning: ") {
			warnings = append(warnings, line.Status)
			continue
		}
		history = append(history, maskText(maskAccount(line.Phase+": "+line.Status, account), namespace))
	}
	slices.Sort(history) // lines within one millisecond have no defined order
	for _, result := range task.ResultObjects {
		sortLists(result)
	}
	return taskResult{History: history, Status: task.Status.Status, Results: task.ResultObjects, warnings: warnings},
		task.Status.Failed, nil
}

// sortLists sorts the lists of a result. Clouddriver treats them as sets, so their order depends on the hashes of
// names.
func sortLists(result map[string]any) {
	for _, value := range result {
		switch v := value.(type) {
		case []any:
			sortByJSON(v)
		case map[string]any:
			sortLists(v)
		}
	}
}

func (p *accountPair) get(ctx context.Context, path string) (any, bool, error) {
	var body any
	if err := p.REST().Get(ctx, path, &body); err != nil {
		return errorResponse(err)
	}
	return map[string]any{"status": 200, "body": body}, false, nil
}

// errorResponse converts an HTTP error status to the response that a caller sees.
func errorResponse(err error) (any, bool, error) {
	var status *testenv.StatusError
	if !errors.As(err, &status) {
		return nil, false, err
	}
	var body struct{ Error, Message string }
	_ = json.Unmarshal([]byte(status.Body), &body)
	return map[string]any{"status": status.Code, "error": body.Error, "message": body.Message}, true, nil
}

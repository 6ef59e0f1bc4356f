package install

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

func TestRealOperator(t *testing.T) {
	operator := testenv.FindOperator(t)
	s := newSite(t)
	operator.Start(t, s.cluster)
	s.tool = realOperator{}
	s.run("ProfileInFiles", testProfileInFiles)
	s.run("YesAndNo", testYesAndNo)
	s.run("EditedOutput", testEditedOutput)
	s.run("Split", testOperatorSplit)
	s.runSharedTests()
}

// testProfileInFiles moves Clouddriver's profile to "files", which takes precedence over "profiles".
func testProfileInFiles(s *site) {
	s.editFile(s.base, func(file map[string]any) {
		config := mapAt(file, "spec", "spinnakerConfig")
		config["files"] = map[string]any{
			"profiles__clouddriver-local.yml": asYAML(s.t, mapAt(config, "profiles", "clouddriver")),
		}
		delete(config, "profiles")
	})
	s.tool.deployBase(s)
	s.install("fairlead", "--apply")
	s.expectInstalled("spin-clouddriver")
}

// testYesAndNo uses the booleans of YAML 1.1, which kubectl accepts and kustomize turns into strings.
func testYesAndNo(s *site) {
	text := strings.NewReplacer(": true", ": yes", ": false", ": no").Replace(readFile(s.t, s.base))
	must.NoError(s.t, os.WriteFile(s.base, []byte(text), 0o600))
	s.tool.deployBase(s)
	s.install("fairlead", "--apply")
	s.expectInstalled("spin-clouddriver")
}

// testEditedOutput adds a variable to Clouddriver's container in the output, which the next run would remove.
func testEditedOutput(s *site) {
	s.tool.deployBase(s)
	s.install("fairlead")
	s.editFile(filepath.Join(s.dir, "fairlead-install/fairlead/bridge.yml"), func(file map[string]any) {
		pod := mapAt(file, "spec", "template", "spec")
		pod["containers"] = append(pod["containers"].([]any),
			s.parse("{name: clouddriver, env: [{name: TZ, value: UTC}]}"))
	})
	s.tool.deployOutput(s)
	if out := s.install("fairlead"); !strings.Contains(out, "containers[clouddriver].env[TZ].") {
		s.t.Errorf("the command does not name the user's variable:\n%s", out)
	}
}

func testOperatorSplit(s *site) {
	s.tool.deployBase(s)
	s.install("fairlead", "--apply")
	balancer := s.balancer()
	s.tool.edit(s, "config: {deploymentEnvironment: {haServices: {clouddriver: {enabled: true}}}}")
	s.install("fairlead", "--apply")
	s.expectSplit(balancer)
}

type realOperator struct{}

func (realOperator) reset(s *site) string {
	file := filepath.Join(s.dir, "spinnakerservice.yml")
	must.NoError(s.t, os.WriteFile(file, fmt.Appendf(nil, `apiVersion: spinnaker.io/v1alpha2
kind: SpinnakerService
metadata: {name: spinnaker, namespace: %s}
spec: {spinnakerConfig: {}}
`, s.namespace), 0o600))
	return file
}

func (realOperator) edit(s *site, settings string) {
	s.editFile(s.base, func(file map[string]any) {
		deepMerge(mapAt(file, "spec", "spinnakerConfig"), s.parse(settings))
	})
}

// apply runs "kubectl apply". If the SpinnakerService changes, apply waits until the Operator has deployed it.
func (realOperator) apply(s *site, flags string) {
	s.t.Helper()
	const (
		get    = "kubectl get spinnakerservice/spinnaker --ignore-not-found -o jsonpath="
		spec   = get + "{.metadata.generation}"
		hashes = get + "{.status.lastDeployed.config.hash}{.status.lastDeployed.kustomize.hash}"
	)
	generation, deployed := s.shell(spec), s.shell(hashes)
	if s.shell("kubectl apply " + flags); s.shell(spec) != generation {
		s.await(hashes, func(out string) bool { return out != deployed })
	}
}

func (o realOperator) deployBase(s *site)   { o.apply(s, "-f "+s.base) }
func (o realOperator) deployOutput(s *site) { o.apply(s, "-k fairlead-install") }
func (o realOperator) revert(s *site)       { o.deployBase(s) }

func (realOperator) simulate(s *site, service string) *appsv1.Deployment {
	live := s.parse(s.shell("kubectl get spinnakerservice/spinnaker -o json"))
	config := mapAt(live, "spec", "spinnakerConfig")
	settings := asYAML(s.t, mapAt(config, "service-settings", strings.TrimPrefix(service, "spin-")))
	d, err := OperatorDeployment(&object{Object: live}, s.simulateHalyard(service, mapAt(config, "config"), settings))
	must.NoError(s.t, err)
	return d
}

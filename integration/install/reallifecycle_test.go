package install

import (
	"path/filepath"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	oneReplica   = "config: {deploymentEnvironment: {customSizing: {spin-clouddriver: {replicas: 1}}}}"
	bridgeExtras = `env: [{name: HTTPS_PROXY, value: "http://127.0.0.1:3128"}]
volumeMounts: [{name: agents-ca, mountPath: /etc/agents-ca}]
volumes: [{name: agents-ca, secret: {secretName: agents-ca}}]`
)

// runSharedTests runs the tests that apply to both tools.
func (s *site) runSharedTests() {
	s.run("Reinstall", testReinstall)
	s.run("UpgradePods", testUpgradePods)
	// This test is last, because it leaves Fairlead's tables in the shared database.
	s.run("InstallPods", testInstallPods)
}

// testReinstall checks that a second run restarts nothing and keeps the user's additions to the bridge.
func testReinstall(s *site) {
	s.tool.deployBase(s)
	s.expectSimulated("spin-clouddriver")
	original, pod := s.snapshot(), s.deployment("spin-clouddriver").Spec.Template.Spec
	s.install("fairlead", "--apply")
	s.expectInstalled("spin-clouddriver")
	s.expectEqual("the pod's security context", pod.SecurityContext,
		s.deployment("spin-clouddriver").Spec.Template.Spec.SecurityContext)

	extras := filepath.Join(writeFiles(s.t, map[string]string{"extras.yml": bridgeExtras}), "extras.yml")
	s.shell("kubectl create secret generic agents-ca --from-literal=ca.crt=")
	s.install("fairlead", "--apply", "--bridge-extras", extras)
	s.expectExtras()
	s.expectSimulated("spin-clouddriver")

	clouddriver, gate := s.deployment("spin-clouddriver"), s.deployment("spin-gate")
	s.install("fairlead", "--apply")
	s.expectEqual("Clouddriver after a second run", clouddriver.Spec, s.deployment("spin-clouddriver").Spec)
	s.expectEqual("Gate after a second run", gate.Spec, s.deployment("spin-gate").Spec)

	s.tool.revert(s)
	s.expectEqual("Spinnaker after the uninstall", original, s.snapshot())
}

// testInstallPods deploys through an agent before and after a change of the database password.
func testInstallPods(s *site) {
	s.tool.deployBase(s)
	s.tool.edit(s, oneReplica)
	s.install("fairlead", "--apply")
	s.awaitClouddriver()
	s.joinAgent("fairlead")
	s.deployThroughAgent("installed")

	s.setPassword("second-password")
	s.install("fairlead", "--apply")
	s.awaitClouddriver()
	s.deployThroughAgent("rotated")
}

// testUpgradePods deploys through the previous release's agent before and after an upgrade.
func testUpgradePods(s *site) {
	s.tool.deployBase(s)
	original := s.snapshot()
	s.tool.edit(s, oneReplica)
	s.install(s.previousCLI)
	s.tool.deployOutput(s)
	s.awaitClouddriver()
	s.joinAgent(s.previousCLI)
	s.deployThroughAgent("previous")

	s.install("fairlead", "--apply")
	s.expectInstalled("spin-clouddriver")
	s.expectSimulated("spin-clouddriver")
	s.awaitClouddriver()
	s.deployThroughAgent("upgraded")
	s.uninstall()
	s.expectEqual("Spinnaker after the uninstall", original, s.snapshot())
}

// uninstall follows the uninstall guide, and checks that Clouddriver starts and that Fairlead's tables are gone.
func (s *site) uninstall() {
	s.t.Helper()
	s.shell("fairlead uninstall --accounts --yes; kubectl delete namespace fairlead --wait=false")
	s.tool.revert(s)
	s.awaitClouddriver()
	s.shell("kubectl apply -f fairlead-install/optional/uninstall.yml\n" +
		"kubectl wait --for=condition=complete --timeout=3m job/fairlead-uninstall")
	db, err := testenv.OpenDatabase(s.cluster.MySQL.DSN)
	must.NoError(s.t, err)
	defer db.Close()
	var tables int
	must.NoError(s.t, db.QueryRowContext(s.t.Context(),
		"SELECT COUNT(*) FROM information_schema.tables WHERE table_name LIKE 'fairlead%'").Scan(&tables))
	s.expectEqual("the number of Fairlead's tables", 0, tables)
}

func (s *site) expectExtras() {
	s.t.Helper()
	pod := s.deployment("spin-clouddriver").Spec.Template.Spec
	s.expectEqual("the containers with the user's mount", []string{"fairlead-bridge"},
		containersMounting(pod, "/etc/agents-ca"))
	bridge, err := (&Pod{Spec: pod}).Container("fairlead-bridge")
	must.NoError(s.t, err)
	if !slices.Contains(bridge.Env, corev1.EnvVar{Name: "HTTPS_PROXY", Value: "http://127.0.0.1:3128"}) {
		s.t.Errorf("the bridge lacks the user's variable: %v", bridge.Env)
	}
}

// balancer returns the agents' load balancer.
func (s *site) balancer() *corev1.Service {
	s.t.Helper()
	service := &corev1.Service{}
	must.NoError(s.t, yaml.Unmarshal([]byte(s.shell("kubectl get -o json service/spin-clouddriver-grpc")), service))
	return service
}

// expectSplit checks that each Clouddriver service has Fairlead, and that the original load balancer reaches -rw.
func (s *site) expectSplit(original *corev1.Service) {
	s.t.Helper()
	balancer := s.balancer()
	s.expectEqual("the load balancer's UID", original.UID, balancer.UID)
	for _, role := range []string{"caching", "ro", "ro-deck", "rw"} {
		name := "spin-clouddriver-" + role
		s.expectInstalled(name)
		s.expectSimulated(name)
		s.expectEqual("the load balancer selects "+name, role == "rw",
			labels.SelectorFromSet(balancer.Spec.Selector).Matches(labels.Set(s.deployment(name).Spec.Template.Labels)))
	}
}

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

func TestRealHalyard(t *testing.T) {
	h := realHalyard{testenv.FindHalyard(t)}
	s := newSite(t)
	h.Start(t, s.cluster)
	s.tool = h
	s.addToPath(h.CLI)
	s.run("UpgradeAndSplit", h.testUpgradeAndSplit)
	s.runSharedTests()
}

// testUpgradeAndSplit upgrades a sidecar that the user has edited, and then splits Clouddriver with hal alone.
func (h realHalyard) testUpgradeAndSplit(s *site) {
	h.deployBase(s)
	s.install(s.previousCLI)
	s.editFile(filepath.Join(s.dir, "fairlead-install/halyard/config"), func(file map[string]any) {
		sidecars := mapAt(firstDeployment(file), "deploymentEnvironment", "sidecars")
		bridge := sidecars["spin-clouddriver"].([]any)[0].(map[string]any)
		mapAt(bridge, "env")["HTTPS_PROXY"] = "http://127.0.0.1:3128"
		bridge["secretVolumeMounts"] = append(bridge["secretVolumeMounts"].([]any),
			s.parse("{secretName: agents-ca, mountPath: /etc/agents-ca}"))
	})
	h.deployOutput(s)
	balancer := s.balancer()

	s.install("fairlead")
	h.deployOutput(s)
	s.expectInstalled("spin-clouddriver")
	s.expectExtras()
	s.expectEqual("the pod's user", (*int64)(nil),
		s.deployment("spin-clouddriver").Spec.Template.Spec.SecurityContext.RunAsUser)

	// The load balancer keeps its old selector until a run finds that every pod has the new label.
	s.install("fairlead", "--apply")
	s.shell("hal -q config deploy ha clouddriver enable; hal -q deploy apply --delete-orphaned-services")
	s.expectSplit(balancer)

	// Halyard has rewritten its configuration in its own format by now.
	h.revert(s)
	if out := s.shell("kubectl get deployments -o yaml"); strings.Contains(out, "fairlead") {
		s.t.Errorf("Fairlead remains after the uninstall:\n%s", out)
	}
}

type realHalyard struct{ *testenv.Halyard }

func firstDeployment(file map[string]any) map[string]any {
	return file["deploymentConfigurations"].([]any)[0].(map[string]any)
}

func (h realHalyard) reset(s *site) string {
	must.NoError(s.t, os.RemoveAll(filepath.Join(h.Dir, "default")))
	must.NoError(s.t, os.WriteFile(filepath.Join(h.Dir, "config"), fmt.Appendf(nil, `currentDeployment: default
deploymentConfigurations:
- name: default
  deploymentEnvironment: {type: Distributed, accountName: home, location: %s}
  providers:
    kubernetes: {enabled: true, primaryAccount: home, accounts: [{name: home, kubeconfigFile: %q}]}
`, s.namespace, s.cluster.Clusters[0].Kubeconfig), 0o600))
	return h.Dir
}

func (h realHalyard) edit(s *site, settings string) {
	values := s.parse(settings)
	if config := mapAt(values, "config"); config != nil {
		s.editFile(filepath.Join(h.Dir, "config"), func(file map[string]any) {
			deepMerge(firstDeployment(file), config)
		})
	}
	for dir, suffix := range map[string]string{"profiles": "-local.yml", "service-settings": ".yml"} {
		for service := range mapAt(values, dir) {
			s.editFile(filepath.Join(h.Dir, "default", dir, service+suffix), func(file map[string]any) {
				deepMerge(file, mapAt(values, dir, service))
			})
		}
	}
}

func (realHalyard) deployBase(s *site) { s.shell("hal -q deploy apply") }

func (h realHalyard) deployOutput(s *site) {
	s.shell("kubectl apply -k fairlead-install; cp -R fairlead-install/halyard/. " + h.Dir)
	h.deployBase(s)
}

func (h realHalyard) revert(s *site) {
	s.t.Log(s.shell("fairlead uninstall --yes --halyard " + h.Dir))
	h.deployBase(s)
}

func (h realHalyard) simulate(s *site, service string) *appsv1.Deployment {
	settings := "{}"
	file := filepath.Join(h.Dir, "default/service-settings", strings.TrimPrefix(service, "spin-")+".yml")
	if _, err := os.Stat(file); err == nil {
		settings = readFile(s.t, file)
	}
	return s.simulateHalyard(service, firstDeployment(s.parse(readFile(s.t, filepath.Join(h.Dir, "config")))), settings)
}

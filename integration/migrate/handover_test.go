package migrate

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

func TestPlan_ComparesRealAgents(t *testing.T) {
	s := newFixture(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster,
		Clusters: 2, WithoutKubectl: true})
	ctx := must.Context(t, hangTimeout)
	s.reenroll(ctx)
	newKubeconfig := func(cluster int, user string) string {
		content, err := testenv.ServiceAccountKubeconfig(ctx, s.Clusters[cluster].Kubeconfig, user)
		must.NoError(t, err)
		return string(content)
	}
	expectPlan := func(code int, flags, want string) {
		t.Helper()
		if output := s.runCLI(ctx, code, "migrate armory --plan --prepare "+flags); !strings.Contains(output, want) {
			t.Errorf("the plan with %s lacks %q", flags, want)
		}
	}
	same := s.Clusters[0].Account
	elsewhere := s.Clusters[1].Account
	s.seedArmoryAccounts(ctx, testenv.KubesvcAccount{Name: same}, testenv.KubesvcAccount{Name: elsewhere},
		testenv.KubesvcAccount{Name: "given", Status: "ACTIVE", Kubeconfig: newKubeconfig(0, "armory")})
	s.cacheDeployedConfigMap(ctx)

	expectPlan(0, "--accounts given", "passed 1 dry run")
	dir := t.TempDir()
	must.NoError(t, os.WriteFile(filepath.Join(dir, "given"), []byte(newKubeconfig(0, "rotated")), 0o600))
	expectPlan(0, "--accounts given --kubeconfigs "+dir, "passed 1 dry run")
	must.NoError(t, os.WriteFile(filepath.Join(dir, "given"), []byte(newKubeconfig(1, "wrong")), 0o600))
	expectPlan(6, "--accounts given --kubeconfigs "+dir, "another cluster")

	expectPlan(0, "--accounts "+same+" --agent-config "+s.Agents[0].Config, "passed 1 dry run")
	expectPlan(6, "--accounts "+elsewhere+" --agent-config "+s.Agents[1].Config, "another cluster")
}

// cacheDeployedConfigMap creates a ConfigMap in the first cluster, and stores it in every row of kubesvc_cache.
func (s *fixture) cacheDeployedConfigMap(ctx context.Context) {
	s.t.Helper()
	kube, err := s.Kube(0)
	must.NoError(s.t, err)
	metadata := metav1.ObjectMeta{Name: "settings",
		Annotations: map[string]string{"artifact.spinnaker.io/type": "kubernetes/configMap"}}
	live, err := kube.CoreV1().ConfigMaps("default").Create(ctx, &corev1.ConfigMap{ObjectMeta: metadata},
		metav1.CreateOptions{})
	must.NoError(s.t, err)

	live.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"}
	_, err = s.db.ExecContext(ctx, "UPDATE kubesvc_cache SET body = ?", toJSON(live))
	must.NoError(s.t, err)
}

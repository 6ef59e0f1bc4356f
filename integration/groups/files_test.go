package groups

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/testenv"
)

func TestKubectl_GetsAndDeletesTheResourcesOfAFile(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster,
		Clusters: 2})
	x := newTerminal(t, env)
	x.expect(t, `{"accounts":["*"],"readinessTimeout":"0s"}`, "group set shops -f -", 0)
	configMaps := func(metadata ...string) string {
		const header = "\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: "
		return header + strings.Join(metadata, header)
	}
	const web, api, absent = "{name: web, namespace: shop}", "{name: api}", "{name: absent}"
	file := "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}" + configMaps(web, api)
	group, member := "kubectl shops -- ", "kubectl "+env.Clusters[1].Account+" -- "
	x.expect(t, file, group+"apply -f -", 0)

	// None of these commands may delete anything.
	x.expect(t, file, group+"delete -f - -n default", 1, `metadata.namespace is "shop"`)
	x.expect(t, file, group+"delete -f - -l app=other", 1, "selector")
	x.expect(t, file, group+"delete -f - --dry-run", 1, "unknown flag")
	x.expect(t, file, group+"delete -f - more.yaml", 1, `unexpected argument "more.yaml"`)
	x.expect(t, configMaps("{}", web), group+"delete -f -", 1, "metadata.name")
	x.expect(t, configMaps(web, absent), member+"delete -f -", 1, "stopped at resource 1 of 2")
	x.expect(t, configMaps(absent, web, api), member+"get -f - -o name", 1, "configmap/web", "configmap/api")
	x.expect(t, file, group+"get -f -", 0, `"kind": "List"`)
	x.expect(t, file, group+"get -f - -o table", 0, "NAMESPACE")

	x.expect(t, file, group+"delete -f -", 0, "a rollback restores only one", "Deleting Namespace/shop (3 of 3)")
	x.expect(t, file, member+"get -f - -o name", 1, `"shop" not found`, `"api" not found`, "!configmap/")
}

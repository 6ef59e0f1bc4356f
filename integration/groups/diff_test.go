package groups

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// shopManifests has quantities in spellings that the API server changes, and zero values that it omits.
const shopManifests = `
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {level: info, cluster: ((fairlead.account))}
---
apiVersion: v1
kind: Secret
metadata: {name: login}
stringData: {password: hunter2}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      hostNetwork: false
      containers:
        - name: web
          image: example.com/web:2.4.0
          env: [{name: MODE, value: fast}, {name: EMPTY, value: ""}]
          resources: {requests: {cpu: 0.1, memory: 1024Mi}}
`

func TestDiffAndDrift_OnRealAPIServers(t *testing.T) {
	// Only a full cluster runs admission webhooks and converts the stringData of a Secret.
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, Cluster: testenv.FullCluster, Clusters: 3,
	})
	x := newTerminal(t, env)
	for name, test := range map[string]func(*testing.T, terminal, string){
		"preview": testPreview, "new": testPreviewOfNewResources, "edits": testDriftFindsEdits,
		"controllers": testDriftIgnoresControllers, "outdated": testDriftReportsOutdatedState,
		"serverside": testDriftWithServerSideApply, "secrets": testSecretErrors, "ports": testMovedNodePort,
	} {
		// Each test has a group and a namespace with its own name.
		t.Run(name, func(t *testing.T) {
			x.expect(t, `{"accounts":["demo*"],"substitute":true,"readinessTimeout":"0s"}`, "group set "+name+" -f -", 0)
			for n := range env.Clusters {
				x.kubectl(t, n, "", "create namespace "+name)
			}
			test(t, x, name)
		})
	}
	t.Run("disconnected", func(t *testing.T) {
		ctx := must.Context(t, time.Minute)
		must.NoError(t, env.Stop(ctx, "agent", 2, false))
		must.NoError(t, testenv.Wait(ctx, func(context.Context) error {
			if _, output := x.run(t, "", "account list"); !strings.Contains(output, "Disconnected") {
				return fmt.Errorf("the agent is still connected: %s", output)
			}
			return nil
		}))
		want := "1 cluster (" + env.Clusters[2].Account + "): the agent is not connected"
		x.expect(t, "", "group drift preview", 6, want, "!No drift")
		x.expect(t, shopManifests, "diff preview -n preview -f -", 6, want, "!No differences")
	})
}

func (x terminal) deploy(t *testing.T, name, manifests string) {
	t.Helper()
	if code, output := x.run(t, manifests, "kubectl "+name+" -- -n "+name+" apply -f -"); code != 0 {
		t.Fatalf("the deploy failed: %s", output)
	}
}

func testPreview(t *testing.T, x terminal, name string) {
	diff, last := "diff "+name+" -n "+name+" -f -", x.env.Clusters[2].Account
	x.expect(t, shopManifests, diff, 1, "deployment/preview/web\n  3 clusters: created\n", "!hunter2")
	if output := x.kubectl(t, 0, "", "-n "+name+" get deployments,services,secrets -o name"); output != "" {
		t.Errorf("the diff created %s", output)
	}
	x.deploy(t, name, shopManifests)
	x.expect(t, shopManifests, diff, 0, "No differences in 3 clusters (4 resources).")

	x.kubectl(t, 2, "", "-n "+name+" scale deployment/web --replicas=6")
	changed := strings.NewReplacer("2.4.0", "2.4.1", "info", "debug", "hunter2", "hunter3").Replace(shopManifests)
	x.expect(t, "", "freeze "+name+" "+last+" --for 1h --reason test", 0)
	x.expect(t, changed, diff, 1, "2 clusters: image 2.4.0 → 2.4.1", "1 cluster ("+last+"): also replicas 6 → 2",
		"data.level info → debug", "data.password changed", "!hunter", "!aHVudGVy")
	x.expect(t, "", "unfreeze "+name+" "+last, 0)
	x.expect(t, changed, diff+" -o json", 1, "spec.template.spec.containers[web].image", "!hunter", "!aHVudGVy")
	x.expect(t, strings.Replace(shopManifests, "replicas: 2", "replicas: -1", 1), diff, 6,
		"3 clusters: not checked:", "must be greater than or equal to 0")
	x.expect(t, shopManifests, "diff "+last+" -n "+name+" -f -", 1, "1 cluster: replicas 6 → 2")
	x.expect(t, shopManifests, "diff nobody -f -", 5, `account or group "nobody" not found`)
	x.expect(t, strings.Replace(shopManifests, ".account", ".acount", 1), diff, 2, "acount")

	x.deploy(t, name, changed)
	x.expect(t, "", "group show "+name, 0,
		"deployment/preview/web: 2 clusters: image 2.4.0 → 2.4.1; 1 cluster: also replicas 6 → 2 ("+last+")",
		"configmap/preview/settings: 3 clusters: data.level changed", "unchanged: service/preview/web", "!debug")
	for command, want := range map[string]string{
		`patch deployment web -p {"spec":{"template":{"spec":{"containers":[{"name":"web","image":"example.com/web:3"}]}}}}`: "3 clusters: image 2.4.1 → 3 [derived from the patch]",
		`patch service web -p {"spec":{"selector":{"app":"web"}}}`:                                                           "unchanged: service/preview/web",
		"scale deployment/web --replicas=2":                                                                                  "unchanged: deployment/preview/web",
		"delete secret login":                                                                                                "secret/preview/login: 3 clusters: deleted",
	} {
		x.expect(t, "", "kubectl "+name+" -- -n "+name+" "+command, 0)
		x.expect(t, "", "group show "+name, 0, want)
	}
}

func testPreviewOfNewResources(t *testing.T, x terminal, name string) {
	const widget = `
apiVersion: example.com/v1
kind: Widget
metadata: {name: a, namespace: absent}
`
	x.expect(t, widget, "diff "+name+" -f -", 6, "not checked")
	x.expect(t, widget+`---
apiVersion: v1
kind: ConfigMap
metadata: {name: a, namespace: absent}
---
apiVersion: v1
kind: Namespace
metadata: {name: absent}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
`, "diff "+name+" -f -", 1, "namespace/absent\n  3 clusters: created\n",
		"configmap/absent/a\n  3 clusters: created [derived from the manifest",
		"widget.example.com/absent/a\n  3 clusters: created [derived from the manifest")
}

func testDriftFindsEdits(t *testing.T, x terminal, name string) {
	drift, in := "group drift "+name, "-n "+name+" "
	x.expect(t, "", drift, 6, "deploy to the group first")
	x.deploy(t, name, shopManifests+`---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: readers}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: ada}]
`)
	x.expect(t, "", drift, 0, "No drift in 3 clusters (5 resources).")

	x.kubectl(t, 0, "", in+"set image deployment/web web=example.com/web:hotfix")
	x.kubectl(t, 0, "", in+"set subject rolebinding readers --user=bob")
	x.kubectl(t, 1, "", in+"scale deployment/web --replicas=5")
	x.kubectl(t, 1, "", in+`patch secret login -p {"stringData":{"password":"hunter3"}}`)
	x.kubectl(t, 1, "", in+`patch configmap settings --type=json -p [{"op":"remove","path":"/data/level"}]`)
	x.kubectl(t, 2, "", in+"delete service web")
	x.kubectl(t, 2, "", in+`patch deployment web -p {"spec":{"template":{"spec":{"hostNetwork":true}}}}`)
	account := func(n int) string { return "1 cluster (" + x.env.Clusters[n].Account + "): " }
	x.expect(t, "", drift, 1, account(0)+"image 2.4.0 → hotfix by kubectl-set\n", account(0)+"subjects[bob] (none) →",
		account(1)+"replicas 2 → 5 by kubectl\n", account(1)+"data.password changed by kubectl-patch\n",
		account(1)+"data.level info → (none)\n", account(2)+"missing\n",
		account(2)+"hostNetwork false → true by kubectl-patch\n", "sync edits --overwrite", "!hunter", "!aHVudGVy")
	x.expect(t, "", drift+" --account "+x.env.Clusters[2].Account, 1, "1 cluster: missing", "!hotfix")
	x.expect(t, "", drift+" --account nobody", 5, "not a member")
	if output := x.kubectl(t, 0, "", in+"get deployment web -o wide"); !strings.Contains(output, "hotfix") {
		t.Errorf("the drift check reverted the image: %s", output)
	}
}

func testDriftIgnoresControllers(t *testing.T, x terminal, name string) {
	in := "-n " + name + " "
	x.installWebhook(t, 0, name, "CREATE, UPDATE")
	x.installWebhook(t, 1, name, "CREATE")
	x.deploy(t, name, shopManifests)
	x.kubectl(t, 2, "", in+"autoscale deployment web --min=4 --max=9")
	x.kubectl(t, 2, "", in+"scale deployment/web --replicas=4")
	x.kubectl(t, 2, "", in+"set env deployment/web EXTRA=1")
	x.kubectl(t, 2, "", in+"rollout restart deployment/web")
	x.kubectl(t, 2, "", in+"label service web team=shop")
	x.expect(t, "", "group drift "+name, 0, "No drift")

	x.kubectl(t, 1, "", in+"set image deployment/web web=example.com/web:hotfix")
	x.kubectl(t, 2, "", in+"scale deployment/web --replicas=0")
	x.expect(t, "", "group drift "+name, 1, "image 2.4.0 → hotfix by kubectl-set", "replicas 2 → 0",
		"!proxy")
}

func testDriftReportsOutdatedState(t *testing.T, x terminal, name string) {
	x.deploy(t, name, shopManifests)
	x.expect(t, "", "kubectl "+name+" -- -n "+name+" scale deployment/web --replicas=1", 0)
	x.expect(t, "", "group drift "+name, 0, "No drift")
	x.expect(t, "", "kubectl "+name+" -- -n "+name+` patch configmap settings -p {"data":{"level":"warn"}}`, 0)
	x.expect(t, "", "group drift "+name, 0, "No drift")
	x.expect(t, "", "kubectl "+name+" -- -n "+name+
		` patch deployment web --type json -p [{"op":"remove","path":"/spec/revisionHistoryLimit"}]`, 0)
	x.expect(t, "", "group drift "+name, 6, "3 clusters: not checked: rollout", ") changed it without a manifest",
		"!No drift")
}

// The agent's server-side apply, "kubectl scale" and "kubectl rollout undo" all use the field manager "kubectl".
func testDriftWithServerSideApply(t *testing.T, x terminal, name string) {
	const manifest = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, annotations: {agent-k8s.armory.io/serverside-apply: enabled}}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: "example.com/web:1"}]}
`
	in := "-n " + name + " "
	x.deploy(t, name, manifest)
	x.kubectl(t, 1, "", in+"wait deployment/web --for=jsonpath={.status.observedGeneration}=1")
	x.deploy(t, name, strings.Replace(manifest, "web:1", "web:2", 1))
	x.kubectl(t, 1, "", in+"wait deployment/web --for=jsonpath={.status.observedGeneration}=2")
	x.expect(t, "", "group drift "+name, 0, "No drift")
	x.kubectl(t, 0, "", in+"scale deployment/web --replicas=5")
	x.kubectl(t, 1, "", in+"rollout undo deployment/web")
	x.kubectl(t, 2, "", in+"scale deployment/web --replicas=0")
	x.expect(t, "", "group drift "+name, 1, "replicas 2 → 5", "image 2 → 1", "replicas 2 → 0")
}

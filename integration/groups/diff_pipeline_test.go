package groups

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// pipelineManifests uses each feature with which Clouddriver changes a manifest.
const pipelineManifests = `
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: preview}
data: {level: info}
---
apiVersion: v1
kind: Secret
metadata: {name: login, namespace: preview}
stringData: {password: hunter2}
---
apiVersion: v1
kind: Service
metadata:
  name: front
  namespace: preview
  annotations: {strategy.spinnaker.io/server-side-apply: "true"}
spec: {selector: {traffic: front}, ports: [{port: 80}]}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: web
  namespace: preview
  annotations: {strategy.spinnaker.io/replace: "true"}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: preview
  labels: {app.kubernetes.io/managed-by: Helm}
  annotations: {strategy.spinnaker.io/use-source-capacity: "true"}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      volumes: [{name: settings, configMap: {name: settings}}]
      containers:
        - name: web
          image: example.com/web:2.4.0
          envFrom: [{secretRef: {name: login}}]
---
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: api
  namespace: preview
  annotations: {traffic.spinnaker.io/load-balancers: '["service front"]'}
spec:
  replicas: 1
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec: {containers: [{name: api, image: example.com/api:2.4.0}]}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: report
  namespace: preview
  annotations: {strategy.spinnaker.io/recreate: "true"}
spec:
  schedule: 0 0 1 1 *
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{name: report, image: example.com/report:1, envFrom: [{configMapRef: {name: settings}}]}]
`

// withoutKind removes the manifests of one kind from a file.
func withoutKind(file, kind string) string {
	return strings.Join(slices.DeleteFunc(strings.Split(file, "---\n"), func(document string) bool {
		return strings.Contains(document, "\nkind: "+kind+"\n")
	}), "---\n")
}

// testDiffAfterPipeline compares a file with what the real Clouddriver has made of it.
func (s *fixture) testDiffAfterPipeline(t *testing.T) {
	const group = "previews"
	x, app := newTerminal(t, s.env), *s.Application
	app.Account, app.App = group, "preview"
	x.expect(t, `{"accounts":["demo*"],"readinessTimeout":"0s"}`, "group set "+group+" -f -", 0)
	for n := range s.clusters {
		x.kubectl(t, n, "", "create namespace preview")
	}
	ctx := must.Context(t, 5*time.Minute)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		names, err := s.REST.Accounts(ctx)
		if err == nil && !slices.Contains(names, group) {
			err = fmt.Errorf("Clouddriver has the accounts %v", names)
		}
		return err
	}))
	deploy := func(file string) {
		t.Helper()
		var manifests []map[string]any
		for document := range strings.SplitSeq(file, "---\n") {
			var manifest map[string]any
			must.NoError(t, yaml.Unmarshal([]byte(document), &manifest))
			manifests = append(manifests, manifest)
		}
		_, err := app.Deploy(ctx, manifests...)
		must.NoError(t, err)
	}
	diff := "diff " + group + " -f -"
	deploy(pipelineManifests)
	x.kubectl(t, 1, "", "-n preview scale deployment/web --replicas=3")
	x.expect(t, withoutKind(pipelineManifests, "ReplicaSet"), diff, 0, "No differences in 3 clusters (6 resources).")
	x.expect(t, withoutKind(pipelineManifests, "ReplicaSet"), "diff "+s.accounts[1]+" -f -", 0)
	x.expect(t, withoutKind(withoutKind(pipelineManifests, "ReplicaSet"), "ConfigMap"), diff, 0)
	x.expect(t, "", "group drift "+group, 0)

	// Clouddriver never reuses the version of a ReplicaSet, because it has annotated that version's pod template.
	x.expect(t, pipelineManifests, diff, 1, "3 clusters: updated [new version]", "6 of 7 resources unchanged")
	deploy(pipelineManifests)
	if names := x.kubectl(t, 0, "", "-n preview get replicasets,configmaps -o name"); !strings.Contains(names,
		"api-v001") || strings.Contains(names, "settings-v001") {
		t.Errorf("an unchanged deploy must create a version of only the ReplicaSet, but the cluster has:\n%s", names)
	}

	changed := strings.NewReplacer("2.4.0", "2.4.1", "info", "debug").Replace(pipelineManifests)
	x.expect(t, changed, diff, 1, "data.level info → debug [new version]", "image 2.4.0 → 2.4.1 [new version]",
		"settings-v000 → settings-vnext", "!replicas ", "!spinnaker", "3 of 7 resources unchanged")
	deploy(changed)
	x.expect(t, withoutKind(changed, "ReplicaSet"), diff, 0)
	x.expect(t, "", "group show "+group, 0, "image 2.4.0 → 2.4.1", "settings-v000 → settings-v001", "!debug")
	x.expect(t, pipelineManifests, diff, 1, "settings-v001 → settings-v000")

	x.kubectl(t, 0, "", "-n preview delete replicaset/api-v000 configmap/settings-v000")
	x.expect(t, "", "group drift "+group, 0)
	x.kubectl(t, 0, "", `-n preview patch service front --type=merge -p {"spec":{"selector":{"traffic":"other"}}}`)
	x.kubectl(t, 0, "", "-n preview delete configmap/settings-v001")
	x.expect(t, "", "group drift "+group, 1, "selector.traffic front → other by kubectl-patch", "missing")
}

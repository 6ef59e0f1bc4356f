package groups

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const teamManifests = `
{apiVersion: v1, kind: Namespace, metadata: {name: %[1]s}}
---
{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: %[1]s}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web-%[1]s, namespace: %[1]s}, spec: {replicas: 0,
  selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: "web:1"}]}}}}
`

const teamDefinition = `---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %[1]ss.example.com},
  spec: {group: example.com, scope: %[3]s, names: {plural: %[1]ss, kind: %[2]s},
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}
`

func TestTeamRole_StaysInNamespacesOfRealCluster(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.FullCluster,
		ConfigureAgent: func(config map[string]any) {
			accounts := config["kubernetes"].(map[string]any)["accounts"].([]any)
			accounts[0].(map[string]any)["namespaces"] = []any{"shop"}
		},
	})
	x := newTerminal(t, env)
	for _, namespace := range []string{"billing", "shop"} {
		x.kubectl(t, 0, "---"+fmt.Sprintf(teamManifests, namespace), "apply -f -")
	}
	x.kubectl(t, 0, fmt.Sprintf(teamDefinition, "gadget", "Gadget", "Cluster")+
		fmt.Sprintf(teamDefinition, "widget", "Widget", "Namespaced"), "apply -f -")
	x.expect(t, `{"accounts":["demo*"],"readinessTimeout":"0s"}`, "group set demo-all -f -", 0)
	_, output := x.run(t, "", "token create --role team-manager --accounts demo* -o json")
	var created struct{ Token string }
	must.NoError(t, json.NewDecoder(strings.NewReader(output)).Decode(&created))
	tokenFile := filepath.Join(t.TempDir(), "token")
	must.NoError(t, os.WriteFile(tokenFile, []byte(created.Token), 0o600))
	team := "--token-file " + tokenFile + " "

	for command, want := range map[string]string{"search web": "web-shop",
		"kubectl demo -- get widgets.example.com -n shop": "items"} {
		must.NoError(t, testenv.Wait(must.Context(t, 2*time.Minute), func(context.Context) error {
			if _, output := x.run(t, "", team+command); !strings.Contains(output, want) {
				return fmt.Errorf("%s: %s", command, output)
			}
			return nil
		}))
	}
	x.expect(t, "", team+"search web", 0, "!billing")
	const custom = `{"apiVersion":"example.com/v1","kind":%q,"metadata":{"name":"a","namespace":"shop"}}`
	for _, target := range []string{"demo", "demo-all"} {
		kubectl := team + "kubectl " + target + " -- "
		x.expect(t, "", kubectl+"get secret db -n shop", 0, `"db"`)
		x.expect(t, fmt.Sprintf(custom, "Widget"), kubectl+"apply -f -", 0)
		x.expect(t, fmt.Sprintf(custom, "Gadget"), kubectl+"apply -f -", 1, "limits team roles")
		x.expect(t, "", kubectl+"get secret db -n billing", 1, "limits team roles")
		x.expect(t, "", kubectl+"delete secret db -n billing", 1, "limits team roles")
	}
	x.expect(t, "", "kubectl demo -- get secret db -n billing", 0, `"db"`)
}

package groups

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/testenv"
)

// pruningCRD has bare objects, whose fields kubectl 1.22 accepts and the API server drops.
const pruningCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: sprockets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Sprocket, plural: sprockets}
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                size: {type: integer}
                parts: {type: array, items: {type: object}}
                template: {type: object, properties: {metadata: {type: object}}}
`

// sprocket returns a manifest with fields that the API server drops. spec is one more JSON member.
func sprocket(spec string) string {
	return fmt.Sprintf(`{"apiVersion":"example.com/v1","kind":"Sprocket","metadata":{"name":"web"},"spec":{%s,
"parts":[{"name":"a"}],"template":{"metadata":{"labels":{"app":"web"},"isHidden":false}}}}`, spec)
}

func TestGroup_WithFieldsThatAPIServerDrops(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.FullCluster})
	x := newTerminal(t, env)
	x.expect(t, pruningCRD, "kubectl "+env.Clusters[0].Account+" -- apply -f -", 0)

	for updateVerb, createVerb := range map[string]string{"apply": "apply", "replace": "create"} {
		t.Run(updateVerb, func(t *testing.T) {
			f := rollbackFixture{terminal: x, t: t, name: updateVerb}
			x.expect(t, `{"accounts":["demo*"],"readinessTimeout":"0s"}`, "group set "+f.name+" -f -", 0)
			x.kubectl(t, 0, "", "create namespace "+f.name)
			testDroppedFields(f, createVerb+" -f -", updateVerb+" -f -")
		})
	}
}

func testDroppedFields(f rollbackFixture, create, update string) {
	const warning = `unknown field "spec.template.metadata.labels"`
	diff := "diff " + f.name + " -n " + f.name + " -f -"

	f.change(sprocket(`"szie":1`), create, 1, `unknown field "spec.szie"`)
	f.change(sprocket(`"size":1`), create, 0, warning)
	f.change(sprocket(`"size":2`), update, 0, warning)
	f.expectDrift(0, "No drift")
	f.expect(f.t, sprocket(`"size":2`), diff, 0, "No differences")
	f.expect(f.t, sprocket(`"size":3`), diff, 1, "size 2 → 3", "!labels", "!parts")

	deployed := f.state("sprockets")
	f.change(sprocket(`"size":3`), update, 0)
	f.rollBack(0)
	f.expectState("sprockets", deployed)
	f.expectDrift(0, "No drift")

	f.direct("", `patch sprocket web --type=merge -p {"spec":{"size":9}}`)
	f.expectDrift(1, "size 2 → 9", "!labels", "!parts")
	f.expect(f.t, "", "group sync "+f.name+" --overwrite", 0)
	f.expectDrift(0, "No drift")
}

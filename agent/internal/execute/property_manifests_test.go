package execute

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
)

// This file generates the manifests and patches of the property test. The pools of values are small, so that the
// writers of a resource often set the same fields and list items.

// A generator returns a random value. Any other value in a template stands for itself.
type generator func(*rand.Rand) any

// A shape is the template of an object.
type shape map[string]any

// omitted is the value of a field that a manifest does not have.
type omitted struct{}

func generate(random *rand.Rand, template any) any {
	switch template := template.(type) {
	case generator:
		return template(random)
	case shape:
		object := map[string]any{}
		for _, name := range slices.Sorted(maps.Keys(template)) {
			value := generate(random, template[name])
			if _, isOmitted := value.(omitted); !isOmitted {
				object[name] = value
			}
		}
		return object
	default:
		return template
	}
}

func oneOf(templates ...any) generator {
	return func(random *rand.Rand) any { return generate(random, templates[random.IntN(len(templates))]) }
}

func optional(templates ...any) generator { return oneOf(omitted{}, oneOf(templates...)) }

// rarely returns unusual in one of twenty values, and usual otherwise.
func rarely(unusual, usual any) generator {
	return oneOf(append(slices.Repeat([]any{usual}, 19), unusual)...)
}

// someOf returns a list of at least one of the items, in random order.
func someOf(items ...any) generator {
	return func(random *rand.Rand) any {
		var list []any
		for _, i := range random.Perm(len(items))[:1+random.IntN(len(items))] {
			list = append(list, generate(random, items[i]))
		}
		return list
	}
}

// A resourceKind describes the resources of one kind that the property test writes.
type resourceKind struct {
	apiVersion, kind, plural string
	// content is the template of the fields beside the metadata.
	content shape
	// patches have a patch type and a body.
	patches    [][2]string
	isScalable bool
}

// manifest returns a random manifest. annotations is the template of its annotations.
func (k resourceKind) manifest(random *rand.Rand, name string, annotations any) map[string]any {
	template := shape{"apiVersion": k.apiVersion, "kind": k.kind, "metadata": shape{
		"name":        name,
		"annotations": annotations,
		"labels":      optional(shape{"team": optional("a", "b"), "tier": optional("web")}),
		"finalizers":  optional(someOf("example.com/a", "example.com/b", "example.com/c")),
	}}
	maps.Copy(template, k.content)
	return generate(random, template).(map[string]any)
}

func mustEncode(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

var metadataPatches = [][2]string{
	{"merge", `{"metadata":{"labels":{"team":"patched","tier":null},"annotations":{"example.com/note":"patched"}}}`},
	{"json", `[{"op":"remove","path":"/metadata/annotations/kubectl.kubernetes.io~1last-applied-configuration"}]`},
}

// resourceKinds returns kinds that have every kind of list: with a string, a number or two fields as the merge key,
// with keys that differ between client-side and server-side apply, with retainKeys, sets, and atomic lists.
//
// isUnusual allows the input that the two modes of apply treat differently: nulls, and items with the same merge key.
func resourceKinds(isUnusual bool) []resourceKind {
	sometimes := func(unusual, usual any) any {
		if !isUnusual {
			return usual
		}
		return rarely(unusual, usual)
	}
	return []resourceKind{
		deploymentKind(sometimes), serviceKind(sometimes), gadgetKind(sometimes),
		{
			apiVersion: "v1", kind: "ConfigMap", plural: "configmaps",
			content: shape{"data": optional(shape{"a": optional("1", "2"), "b": sometimes(nil, optional("1"))})},
			patches: [][2]string{{"strategic", `{"data":{"a":null,"c":"patched"}}`}},
		},
		{
			apiVersion: "v1", kind: "Secret", plural: "secrets",
			content: shape{
				"data":       optional(shape{"a": optional("MQ==", "Mg=="), "b": optional("MQ==")}),
				"stringData": sometimes(shape{"a": "text"}, omitted{}),
			},
			patches: [][2]string{{"merge", `{"stringData":{"b":"patched"}}`}},
		},
	}
}

func deploymentKind(sometimes func(unusual, usual any) any) resourceKind {
	variable := func(name string) shape { return shape{"name": name, "value": oneOf("1", "2")} }
	container := func(name string) shape {
		return shape{
			"name":  name,
			"image": oneOf("web:1", "web:2"),
			"args":  sometimes(nil, optional(someOf("-a", "-b"))),
			"env":   optional(someOf(variable("A"), variable("B"), sometimes(variable("A"), variable("C")))),
			"ports": optional(someOf(
				shape{"containerPort": 80, "name": optional("http")},
				shape{"containerPort": 53, "protocol": "UDP"},
				shape{"containerPort": sometimes(53, 9090), "protocol": optional("TCP")},
			)),
			"resources": optional(shape{
				"limits": shape{"cpu": optional("2", 3)}, "requests": optional(shape{"cpu": 1}),
			}),
		}
	}
	pod := shape{
		"containers": someOf(container("main"), container("sidecar")),
		"volumes": optional(someOf(
			oneOf(shape{"name": "data", "emptyDir": shape{}},
				shape{"name": "data", "secret": shape{"secretName": "s"}}),
			shape{"name": "cache", "emptyDir": shape{"medium": optional("Memory")}},
		)),
		"hostAliases": optional(someOf(
			shape{"ip": "192.0.2.1", "hostnames": someOf("a", "b")}, shape{"ip": "192.0.2.2", "hostnames": someOf("c")},
		)),
		"tolerations": optional(someOf(shape{"key": "a", "operator": "Exists"}, shape{"key": "b", "value": "1"})),
		"topologySpreadConstraints": optional(someOf(
			shape{"topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule", "maxSkew": oneOf(1, 2)},
			shape{"topologyKey": sometimes("zone", "host"), "whenUnsatisfiable": "ScheduleAnyway", "maxSkew": 1},
		)),
	}
	return resourceKind{
		apiVersion: "apps/v1", kind: "Deployment", plural: "deployments", isScalable: true,
		content: shape{"spec": shape{
			"paused":   true, // The controller then creates no ReplicaSet.
			"replicas": optional(0, 4),
			"selector": shape{"matchLabels": shape{"app": "web"}},
			"strategy": sometimes(shape{"type": "Recreate"}, optional(shape{"rollingUpdate": shape{"maxSurge": 2}})),
			"template": shape{"metadata": shape{"labels": shape{"app": "web"}}, "spec": pod},
		}},
		patches: [][2]string{
			{"strategic", `{"spec":{"template":{"spec":{"containers":[{"name":"main","image":"web:3",` +
				`"env":[{"name":"B","$patch":"delete"},{"name":"D","value":"1"}],"ports":[{"containerPort":81}]}]}}}}`},
			{"json", `[{"op":"replace","path":"/spec/template/spec/containers/0/image","value":"web:4"}]`},
		},
	}
}

func serviceKind(sometimes func(unusual, usual any) any) resourceKind {
	return resourceKind{
		apiVersion: "v1", kind: "Service", plural: "services",
		content: shape{"spec": shape{
			"type":                          "LoadBalancer",
			"allocateLoadBalancerNodePorts": false,
			"loadBalancerSourceRanges":      sometimes(nil, optional(someOf("10.0.0.0/8", "192.0.2.0/24"))),
			"ports": someOf(
				shape{"name": "http", "port": 80, "targetPort": optional(8080, "http")},
				shape{"name": "dns", "port": 53, "protocol": "UDP"},
				shape{"name": "admin", "port": sometimes(53, 9090), "protocol": optional("TCP")},
			),
		}},
		patches: [][2]string{{"strategic", `{"spec":{"ports":[{"name":"patched","port":81}]}}`}},
	}
}

const gadgetCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.property.example.com}
spec:
  group: property.example.com
  scope: Namespaced
  names: {plural: gadgets, kind: Gadget}
  versions:
  - name: v1
    served: true
    storage: true
    subresources:
      scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties:
              replicas: {type: integer}
              free: {type: object, x-kubernetes-preserve-unknown-fields: true}
              atomic: {type: array, items: {type: string}}
              set: {type: array, items: {type: integer}, x-kubernetes-list-type: set}
              routes:
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [host, port]
                items:
                  type: object
                  required: [host]
                  properties:
                    host: {type: string}
                    port: {type: integer, default: 80}
                    weight: {type: number}
`

func gadgetKind(sometimes func(unusual, usual any) any) resourceKind {
	return resourceKind{
		apiVersion: "property.example.com/v1", kind: "Gadget", plural: "gadgets", isScalable: true,
		content: shape{"spec": shape{
			"replicas": optional(0, 4),
			"free":     sometimes(nil, optional(shape{"a": oneOf(1, "text"), "b": optional(shape{"c": 1 << 40})})),
			"atomic":   optional(someOf("a", "b")),
			"set":      optional(someOf(1, 2, 3)),
			"routes": optional(someOf(
				shape{"host": "a", "weight": optional(1, 0.5)}, shape{"host": "a", "port": 443}, shape{"host": "b"},
			)),
		}},
		patches: [][2]string{{"merge", `{"spec":{"set":[3,4],"free":{"patched":true}}}`}},
	}
}

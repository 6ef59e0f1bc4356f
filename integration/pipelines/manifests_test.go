package pipelines

import (
	"cmp"
	"maps"
)

// On a simulated node, the tag of an image decides what its container does.
const (
	unreadyImage  = "web:unready"
	crashingImage = "web:crash"
	missingImage  = "web:missing"
	// propertiesImage sets Job properties, because an embedded cluster prints the image name as the pod's log.
	propertiesImage = "task\nSPINNAKER_PROPERTY_answer=42\nSPINNAKER_CONFIG_JSON={\"color\":\"red\"}\nend:1"
)

// object is a JSON object: a manifest, a stage, or a part of one.
type object map[string]any

// at returns the nested object at path, and creates it if necessary.
func (o object) at(path ...string) object {
	for _, key := range path {
		if o[key] == nil {
			o[key] = object{}
		}
		o = o[key].(object)
	}
	return o
}

// with sets fields of the nested object at path and returns o.
func (o object) with(fields object, path ...string) object {
	maps.Copy(o.at(path...), fields)
	return o
}

func (o object) withSpec(key string, value any) object { return o.with(object{key: value}, "spec") }

func (o object) withPodSpec(key string, value any) object {
	return o.with(object{key: value}, "spec", "template", "spec")
}

// withStrategy sets an annotation strategy.spinnaker.io/name.
func (o object) withStrategy(name, value string) object {
	return o.with(object{"strategy.spinnaker.io/" + name: value}, "metadata", "annotations")
}

func (o object) mountingConfigMap(name string) object {
	return o.withPodSpec("volumes", []object{{"name": "data", "configMap": object{"name": name}}})
}

func (o object) mountingSecret(name string) object {
	return o.withPodSpec("volumes", []object{{"name": "data", "secret": object{"secretName": name}}})
}

func (c *testCase) manifest(apiVersion, kind, name string) object {
	return object{"apiVersion": apiVersion, "kind": kind, "metadata": object{"name": name, "namespace": c.namespace}}
}

func podTemplate(name, image string) object {
	return object{
		"metadata": object{"labels": object{"app": name}},
		"spec":     object{"containers": []object{{"name": "main", "image": image}}},
	}
}

// workload returns a workload with two replicas. Its readiness probe saves the wait for a minimum uptime.
func (c *testCase) workload(kind, name, image string) object {
	return c.manifest("apps/v1", kind, name).with(object{
		"replicas": 2, "selector": object{"matchLabels": object{"app": name}}, "template": podTemplate(name, image),
	}, "spec").withContainer(object{"readinessProbe": object{"httpGet": object{"path": "/healthz", "port": 80}}})
}

func (c *testCase) deployment(image string) object { return c.workload("Deployment", "web", image) }

func (c *testCase) replicaSet(image string) object { return c.workload("ReplicaSet", "web", image) }

func (c *testCase) statefulSet(image string, updateStrategy object) object {
	return c.workload("StatefulSet", "web", image).
		with(object{"serviceName": "web", "updateStrategy": updateStrategy}, "spec")
}

func (c *testCase) job(image string) object {
	return c.manifest("batch/v1", "Job", "task").
		with(object{"backoffLimit": 0, "template": podTemplate("task", image)}, "spec").
		withPodSpec("restartPolicy", "Never")
}

func (c *testCase) generatedJob(image string) object {
	job := c.job(image)
	job["metadata"] = object{"generateName": "task-", "namespace": c.namespace}
	return job
}

func (c *testCase) configMap(value string) object {
	return c.manifest("v1", "ConfigMap", "settings").with(object{"value": value}, "data")
}

func (c *testCase) secret(value []byte) object {
	return c.manifest("v1", "Secret", "credentials").with(object{"value": value}, "data")
}

// service returns the Service "front", which selects pods with the label traffic=on.
func (c *testCase) service() object {
	return c.manifest("v1", "Service", "front").
		with(object{"selector": object{"traffic": "on"}, "ports": []object{{"port": 80}}}, "spec")
}

func (c *testCase) namespaceManifest() object {
	return object{"apiVersion": "v1", "kind": "Namespace", "metadata": object{"name": c.namespace}}
}

// widgetGroup returns an API group that only this case uses, because CRDs are cluster-scoped.
func (c *testCase) widgetGroup() string { return cmp.Or(c.apiGroup, c.namespace+".example.test") }

func (c *testCase) widgetCRD() object {
	return object{
		"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
		"metadata": object{"name": "widgets." + c.widgetGroup()},
		"spec": object{
			"group": c.widgetGroup(), "scope": "Namespaced",
			"names": object{"kind": "Widget", "plural": "widgets", "singular": "widget"},
			"versions": []object{{
				"name": "v1", "served": true, "storage": true,
				"schema": object{
					"openAPIV3Schema": object{"type": "object", "x-kubernetes-preserve-unknown-fields": true},
				},
			}},
		},
	}
}

func (c *testCase) widget(color string) object {
	return c.manifest(c.widgetGroup()+"/v1", "Widget", "sample").withSpec("color", color)
}

// gated returns workload with pods that stay pending in a cluster until openGate is called for that cluster.
func (c *testCase) gated(workload object) object {
	return workload.withPodSpec("nodeSelector", object{c.namespace: "open"})
}

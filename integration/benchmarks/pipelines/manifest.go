package pipelines

// object is a JSON object: a manifest, a stage, or a part of one.
type object = map[string]any

// deployment returns a Deployment with two replicas.
func deployment(namespace, name string, annotations, podSpec object) object {
	labels := object{"app": name}
	return object{
		"apiVersion": "apps/v1", "kind": "Deployment",
		"metadata": object{"namespace": namespace, "name": name, "annotations": annotations},
		"spec": object{
			"replicas": 2, "selector": object{"matchLabels": labels},
			"template": object{"metadata": object{"labels": labels}, "spec": podSpec},
		},
	}
}

func readinessProbe() object { return object{"tcpSocket": object{"port": 8080}, "periodSeconds": 1} }

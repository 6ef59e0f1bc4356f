package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"strconv"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
)

// maxRevisions limits the distinct manifests that the simulated clusters accept.
const maxRevisions = 10_000

// revision is the part of a Deployment that follows from its manifest. All clusters share it and none modifies it,
// which keeps the simulation cheap.
type revision struct {
	namespace, name, image string
	replicas               int64
	// annotations, labels and spec are the fields as an API server returns them. The JSON fields are their encodings.
	annotations, labels, spec             map[string]any
	annotationsJSON, labelsJSON, specJSON []byte
}

func (r *revision) key() string { return r.namespace + "/" + r.name }

// revisionCache decodes each distinct manifest once.
type revisionCache struct {
	mu         sync.Mutex
	byManifest map[string]*revision
}

func (c *revisionCache) get(manifest []byte) (r *revision, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r = c.byManifest[string(manifest)]; r != nil {
		return r, nil
	}
	if len(c.byManifest) >= maxRevisions {
		return nil, fmt.Errorf("the simulated clusters accept at most %d distinct manifests", maxRevisions)
	}
	if r, err = newRevision(manifest); err == nil {
		c.byManifest[string(manifest)] = r
	}
	return r, err
}

// newRevision decodes a manifest, and adds the annotations and the main defaults that kubectl and an API server add.
func newRevision(manifest []byte) (*revision, error) {
	var typed appsv1.Deployment
	var raw struct {
		Metadata struct{ Annotations, Labels map[string]any }
		Spec     map[string]any
	}
	if err := errors.Join(json.Unmarshal(manifest, &typed), json.Unmarshal(manifest, &raw)); err != nil {
		return nil, err
	}
	if typed.Kind != "Deployment" || typed.Spec.Replicas == nil || len(typed.Spec.Template.Spec.Containers) == 0 {
		return nil, errors.New("a simulated cluster accepts only a Deployment with replicas and a container")
	}
	r := &revision{
		namespace: typed.Namespace, name: typed.Name, image: typed.Spec.Template.Spec.Containers[0].Image,
		replicas: int64(*typed.Spec.Replicas), labels: raw.Metadata.Labels,
		annotations: map[string]any{"kubectl.kubernetes.io/last-applied-configuration": string(manifest) + "\n"},
		spec: map[string]any{
			"progressDeadlineSeconds": int64(600), "revisionHistoryLimit": int64(10),
			"strategy": map[string]any{
				"type": "RollingUpdate", "rollingUpdate": map[string]any{"maxSurge": "25%", "maxUnavailable": "25%"},
			},
		},
	}
	maps.Copy(r.annotations, raw.Metadata.Annotations)
	maps.Copy(r.spec, raw.Spec)
	// Decoded JSON can always be encoded.
	r.annotationsJSON, _ = json.Marshal(r.annotations)
	r.labelsJSON, _ = json.Marshal(r.labels)
	r.specJSON, _ = json.Marshal(r.spec)
	return r, nil
}

// deployment is one version of a Deployment in one cluster.
type deployment struct {
	*revision

	uid string
	// The Deployment is available when observedGeneration equals generation.
	generation, observedGeneration, resourceVersion int64
	applies                                         int
}

const simulatedTime = "2026-01-01T00:00:00Z"

// conditions returns the conditions of a Deployment whose last observed generation is available.
func conditions() []any {
	condition := func(kind, reason, message string) any {
		return map[string]any{"type": kind, "status": "True", "reason": reason, "message": message,
			"lastTransitionTime": simulatedTime, "lastUpdateTime": simulatedTime}
	}
	return []any{
		condition("Available", "MinimumReplicasAvailable", "Deployment has minimum availability."),
		condition("Progressing", "NewReplicaSetAvailable", "ReplicaSet has successfully progressed."),
	}
}

var conditionsJSON = sync.OnceValue(func() []byte {
	content, _ := json.Marshal(conditions()) // Strings can always be encoded.
	return content
})

// object returns the Deployment as a watch delivers it.
func (d deployment) object() map[string]any {
	return map[string]any{
		"apiVersion": "apps/v1", "kind": "Deployment", "spec": d.spec,
		"metadata": map[string]any{
			"annotations": d.annotations, "creationTimestamp": simulatedTime, "generation": d.generation,
			"labels": d.labels, "name": d.name, "namespace": d.namespace, "resourceVersion": d.version(), "uid": d.uid,
		},
		"status": map[string]any{
			"availableReplicas": d.replicas, "conditions": conditions(), "observedGeneration": d.observedGeneration,
			"readyReplicas": d.replicas, "replicas": d.replicas, "updatedReplicas": d.replicas,
		},
	}
}

// writeJSON writes object as JSON, as an agent prints it.
func (d deployment) writeJSON(w io.Writer) error {
	const format = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"annotations":%s,"creationTimestamp":%q,` +
		`"generation":%d,"labels":%s,"name":%q,"namespace":%q,"resourceVersion":%q,"uid":%q},"spec":%s,` +
		`"status":{"conditions":%s,"observedGeneration":%d,"availableReplicas":%d,"readyReplicas":%[12]d,` +
		`"replicas":%[12]d,"updatedReplicas":%[12]d}}` + "\n"
	_, err := fmt.Fprintf(w, format, d.annotationsJSON, simulatedTime, d.generation, d.labelsJSON, d.name, d.namespace,
		d.version(), d.uid, d.specJSON, conditionsJSON(), d.observedGeneration, d.replicas)
	return err
}

func (d deployment) version() string { return strconv.FormatInt(d.resourceVersion, 10) }

package convergence

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

const (
	uidPath       = ".metadata.uid"
	replicasPath  = ".spec.replicas"
	containerPath = ".spec.template.spec.containers[app]"
	restartPath   = ".spec.template.metadata.annotations.kubectl.kubernetes.io/restartedAt"
	// optionPath is the ConfigMap key that releases add and drop. Nothing else writes it.
	optionPath = ".data.option"
	// Only patches set addedLabelPath and addedVariablePath.
	addedLabelPath    = ".metadata.labels.added"
	addedVariablePath = containerPath + ".env[ADDED]"
)

// fields maps the paths of a resource to their values. It is nil if the resource does not exist.
type fields map[string]string

// flatten returns the fields of a manifest or a live resource, in the form that the API server stores.
func flatten(object *unstructured.Unstructured) fields {
	f := fields{}
	f.add("", object.Object)
	return f
}

func (f fields) add(path string, value any) {
	switch path {
	case ".apiVersion", ".status", ".metadata.managedFields", ".metadata.resourceVersion", ".metadata.generation",
		".metadata.annotations.kubectl.kubernetes.io/last-applied-configuration",
		".metadata.annotations.deployment.kubernetes.io/revision",
		".rules": // The aggregation controller fills in a ClusterRole at any time.
		return
	case ".spec.targetCPUUtilizationPercentage":
		path, value = ".spec.metrics", cpuMetrics(fmt.Sprint(value))
	case containerPath + ".resources.requests.cpu":
		quantity := resource.MustParse(fmt.Sprint(value))
		value = quantity.MilliValue()
	}
	if key, found := strings.CutPrefix(path, ".stringData."); found {
		path, value = ".data."+key, base64.StdEncoding.EncodeToString(fmt.Append(nil, value))
	}
	switch value := value.(type) {
	case nil:
	case map[string]any:
		for key, child := range value {
			f.add(path+"."+key, child)
		}
	case []any:
		f.addList(path, value)
	default:
		f[path] = fmt.Sprint(value)
	}
}

// addList adds each item under its key. A list without keys is one value.
func (f fields) addList(path string, list []any) {
	for _, item := range list {
		switch entry, _ := item.(map[string]any); {
		case entry["port"] != nil:
			f.add(fmt.Sprintf("%s[%v/%v]", path, entry["port"], entry["protocol"]), entry)
		case entry["name"] != nil:
			f.add(fmt.Sprintf("%s[%v]", path, entry["name"]), entry)
		default:
			text, _ := json.Marshal(list) // The list was decoded from JSON.
			f[path] = string(text)
		}
	}
}

// with returns a copy that has the value. An empty value removes the path.
func (f fields) with(path, value string) fields {
	result := maps.Clone(f)
	if delete(result, path); value != "" {
		result[path] = value
	}
	return result
}

// merged returns the values of both arguments, which can be nil. Those of the second take precedence.
func merged(first, second fields) fields {
	result := fields{}
	maps.Copy(result, first)
	maps.Copy(result, second)
	return result
}

// lacking returns the paths of stated for which f has no value or another value.
func (f fields) lacking(stated fields) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(stated)), func(path string) bool {
		return f[path] == stated[path]
	})
}

// differing returns the paths whose values differ, including those that only one side has.
func (f fields) differing(other fields) []string {
	return slices.Compact(slices.Sorted(slices.Values(append(f.lacking(other), other.lacking(f)...))))
}

// hasDroppedOption reports whether f has a key, variable or port that only other manifests than stated have. Whether
// that is drift depends on whether an apply would remove it.
func (f fields) hasDroppedOption(stated fields) bool {
	paths := []string{optionPath, ".spec.option", containerPath + ".env[OPTION].name", ".spec.ports[443/UDP].name"}
	return slices.ContainsFunc(paths, func(path string) bool { return f[path] != "" && stated[path] == "" })
}

// describe explains how f differs from want in the paths.
func (f fields) describe(want fields, paths []string) string {
	switch {
	case f == nil:
		return "it is missing"
	case want == nil:
		return "it exists"
	}
	var lines []string
	for _, path := range paths {
		lines = append(lines, path+" is "+cmp.Or(f[path], "unset")+", want "+cmp.Or(want[path], "unset"))
	}
	return strings.Join(lines, "; ")
}

// clusterState has the resources of one sequence in one cluster.
type clusterState map[kind]fields

// driftFrom returns the stated paths that the resource lacks, other than replicas that an autoscaler controls.
func (c clusterState) driftFrom(k kind, stated fields) []string {
	if c[autoscaler] != nil {
		stated = stated.with(replicasPath, "")
	}
	return c[k].lacking(stated)
}

// snapshot has the state of each cluster. Its maps are never modified.
type snapshot [clusterCount]clusterState

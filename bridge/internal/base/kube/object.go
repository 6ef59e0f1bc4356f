package kube

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/proto/cats"
)

const (
	// LastAppliedAnnotation is where kubectl keeps the manifest that it applied.
	LastAppliedAnnotation = "kubectl.kubernetes.io/last-applied-configuration"
	// ChangeCauseAnnotation is where kubectl records the command line of a change, such as that of a Patch stage.
	ChangeCauseAnnotation = "kubernetes.io/change-cause"
	// ApplicationAnnotation names the Spinnaker application of an object.
	ApplicationAnnotation = "moniker.spinnaker.io/application"

	artifactNameAnnotation    = "artifact.spinnaker.io/name"
	artifactVersionAnnotation = "artifact.spinnaker.io/version"

	// maxManifests and maxListTypeBytes bound the expansion of a list, whose items inherit its apiVersion and kind.
	maxManifests     = 20_000
	maxListTypeBytes = 512
)

// errInvalidManifest is returned instead of the JSON or YAML decoder's error, which could quote the contents of a
// Secret.
var errInvalidManifest = errors.New("a manifest is not a valid JSON or YAML object")

// Object is a decoded manifest or live object. It is a map and not a struct, because encoding/json matches struct
// fields case-insensitively, whereas the API server does not. Its numbers are json.Number. A nil Object is empty.
type Object map[string]any

// Decode decodes one JSON object.
func Decode(content []byte) (Object, error) {
	o, _, err := decodeObject(content, nil)
	return o, err
}

// DecodeManifests returns the objects in a stream of manifests, with lists flattened. It uses kubectl's decoder.
func DecodeManifests(manifests []byte) (objects []Object, err error) {
	var objectErr error
	//nolint:forbidigo // the callback only computes
	err = safeyaml.VisitManifests(manifests, func(document []byte) error {
		o, err := Decode(document)
		if err != nil {
			return err
		}
		objects, objectErr = appendFlattened(objects, o, "", "")
		return objectErr
	})
	if objectErr != nil || safeyaml.IsRejection(err) {
		return nil, err
	}
	if err != nil {
		return nil, errInvalidManifest
	}
	return objects, nil
}

// appendFlattened appends o to objects. If o is a list, it appends the list's items instead. As in kubectl, an item
// that has neither an apiVersion nor a kind inherits both from its list, such as a SecretList.
func appendFlattened(objects []Object, o Object, apiVersion, kind string) (_ []Object, err error) {
	if o != nil && o.StringField("apiVersion") == "" && o.StringField("kind") == "" {
		o["apiVersion"], o["kind"] = apiVersion, kind
	}
	if o.StringField("kind") == "" {
		return nil, errors.New("a manifest has no kind")
	}
	items, isList := o["items"].([]any)
	if len(objects) >= maxManifests {
		return nil, fmt.Errorf("more than %d manifests; split them into smaller deployments", maxManifests)
	}
	if !isList {
		return append(objects, o), nil
	}
	if len(o.StringField("apiVersion"))+len(o.StringField("kind")) > maxListTypeBytes {
		return nil, fmt.Errorf("the apiVersion and kind of a list exceed %d bytes; correct them", maxListTypeBytes)
	}
	for _, item := range items {
		fields, _ := item.(map[string]any)
		objects, err = appendFlattened(objects, fields, o.StringField("apiVersion"),
			strings.TrimSuffix(o.StringField("kind"), "List"))
		if err != nil {
			return nil, err
		}
	}
	return objects, nil
}

// NestedObject returns the nested object at the given path of field names, or nil if there is none.
func (o Object) NestedObject(path ...string) Object {
	for _, field := range path {
		o, _ = o[field].(map[string]any)
	}
	return o
}

// StringField returns the value of a string field, or "" if there is no such field.
func (o Object) StringField(field string) string {
	value, _ := o[field].(string)
	return value
}

func (o Object) stringFields() map[string]string {
	fields := map[string]string{}
	for name := range o {
		fields[name] = o.StringField(name)
	}
	return fields
}

// LookupInt returns an integer field, and reports whether the object has it. It also accepts a number such as 2.0,
// which Clouddriver writes for an integer that it has read from a cluster.
func (o Object) LookupInt(field string) (value int64, found bool) {
	number, _ := o[field].(json.Number)
	parsed, err := number.Float64()
	return int64(parsed), err == nil
}

// IntField returns an integer field, or 0 if the object has no such field.
func (o Object) IntField(field string) int64 {
	value, _ := o.LookupInt(field)
	return value
}

// ListField returns the objects in a field that is a list, such as the "items" of a List.
func (o Object) ListField(field string) (objects []Object) {
	list, _ := o[field].([]any)
	for _, item := range list {
		if fields, isMap := item.(map[string]any); isMap {
			objects = append(objects, fields)
		}
	}
	return objects
}

// PodSelector returns the label selector for the pods of a workload. It ignores matchExpressions, so it may match more
// pods than the workload has.
func (o Object) PodSelector() string {
	return labels.Set(o.NestedObject("spec", "selector", "matchLabels").stringFields()).String()
}

// Annotation returns the value of an annotation, or "".
func (o Object) Annotation(name string) string {
	return o.NestedObject("metadata", "annotations").StringField(name)
}

// Application returns the Spinnaker application that a user must be allowed to read to get the object, or "".
func (o Object) Application() string {
	metadata := o.NestedObject("metadata")
	return cats.Application(metadata.StringField("name"), metadata.NestedObject("annotations"))
}

// Labels returns a copy of the object's metadata.labels.
func (o Object) Labels() map[string]string {
	return o.NestedObject("metadata", "labels").stringFields()
}

// UID returns metadata.uid, or "".
func (o Object) UID() string { return o.NestedObject("metadata").StringField("uid") }

// ResourceVersion returns metadata.resourceVersion, or "".
func (o Object) ResourceVersion() string {
	return o.NestedObject("metadata").StringField("resourceVersion")
}

// Owners returns metadata.ownerReferences.
func (o Object) Owners() []Object { return o.NestedObject("metadata").ListField("ownerReferences") }

// IsTerminating reports whether the object is being deleted.
func (o Object) IsTerminating() bool { return o.NestedObject("metadata")["deletionTimestamp"] != nil }

// HasCondition reports whether the status has a condition of the given type that is true.
func (o Object) HasCondition(conditionType string) bool {
	return slices.ContainsFunc(o.NestedObject("status").ListField("conditions"), func(condition Object) bool {
		return condition.StringField("type") == conditionType && condition.StringField("status") == "True"
	})
}

// Ref returns the reference to the object.
func (o Object) Ref() Ref {
	kind, metadata := o.StringField("kind"), o.NestedObject("metadata")
	if group, _, found := strings.Cut(o.StringField("apiVersion"), "/"); found {
		kind += "." + group
	}
	return Ref{Kind: kind, Namespace: metadata.StringField("namespace"), Name: metadata.StringField("name")}
}

// VersionedKind returns the kind in the form that also selects the object's API version, such as "Deployment.v1.apps".
func (o Object) VersionedKind() string {
	if group, version, found := strings.Cut(o.StringField("apiVersion"), "/"); found {
		return o.StringField("kind") + "." + version + "." + group
	}
	return o.StringField("kind")
}

// Content returns the fields other than metadata and status. The values are shared with the object.
func (o Object) Content() Object {
	content := maps.Clone(o)
	delete(content, "metadata")
	delete(content, "status")
	return content
}

// LastApplied returns the manifest that kubectl last applied to a live object, or nil.
func (o Object) LastApplied() Object {
	manifest, _ := Decode([]byte(o.Annotation(LastAppliedAnnotation))) // A missing or invalid annotation yields nil.
	return manifest
}

// IsVersioned reports whether Clouddriver appended a version to the object's name.
func (o Object) IsVersioned() bool {
	_, _, versioned := o.Version()
	return versioned
}

// Version returns the unversioned name and the version number of a versioned object.
func (o Object) Version() (name string, version int, versioned bool) {
	name, suffix := o.Annotation(artifactNameAnnotation), o.Annotation(artifactVersionAnnotation)
	version, err := strconv.Atoi(strings.TrimPrefix(suffix, "v"))
	return name, version, err == nil && o.Ref().Name == name+"-"+suffix
}

// With returns a copy of the object in which the field at path has a value. A nil value removes the field. The copy
// shares all values that are not on the path.
func (o Object) With(value any, path ...string) Object {
	changed := Object{}
	maps.Copy(changed, o)
	if len(path) > 1 {
		value = map[string]any(o.NestedObject(path[0]).With(value, path[1:]...))
	}
	if changed[path[0]] = value; value == nil {
		delete(changed, path[0])
	}
	return changed
}

// WithReplicas returns a copy of a manifest with another number of replicas.
func (o Object) WithReplicas(replicas int64) Object {
	return o.With(json.Number(strconv.FormatInt(replicas, 10)), "spec", "replicas")
}

// Generation returns metadata.generation, or 0 if the object has none.
func (o Object) Generation() int64 { return o.NestedObject("metadata").IntField("generation") }

// UnobservedVersion returns the resourceVersion of a controller whose status describes an earlier generation. It
// returns "" for every other object.
func (o Object) UnobservedVersion() string {
	generation, hasGeneration := o.NestedObject("metadata")["generation"].(json.Number)
	if !hasGeneration || !o.Ref().IsController() || o.NestedObject("status")["observedGeneration"] == generation {
		return ""
	}
	return o.ResourceVersion()
}

// CountPods returns the number of ready pods and the number of desired pods of a controller.
func (o Object) CountPods() (ready, desired int64) {
	status := o.NestedObject("status")
	if o.Ref().HasKind("daemonSet") {
		return status.IntField("numberReady"), status.IntField("desiredNumberScheduled")
	}
	return status.IntField("readyReplicas"), o.NestedObject("spec").IntField("replicas")
}

// Defines reports whether a CustomResourceDefinition defines the kind of another object.
func (o Object) Defines(other Ref) bool {
	spec := o.NestedObject("spec")
	return strings.EqualFold(spec.NestedObject("names").StringField("kind")+"."+spec.StringField("group"), other.Kind)
}

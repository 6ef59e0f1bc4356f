package fakekube

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
)

// State is the input from which a Template renders an object.
type State struct {
	Namespace, Name, UID string
	// Version is the resourceVersion.
	Version int64
	// Revision counts the changes to the object.
	Revision int
}

// Template appends the JSON of an object to dst. The JSON must have metadata with the name, namespace, UID and
// resourceVersion from s, and must not have apiVersion or kind.
type Template func(dst []byte, s State) []byte

// object is an immutable state of an object.
type object struct {
	namespace, name, uid string
	version              int64
	revision             int
	// json has no apiVersion or kind. It is nil if template renders the object.
	json     []byte
	template Template
}

func keyOf(namespace, name string) string {
	if namespace == "" {
		return name
	}
	return namespace + "/" + name
}

func (o *object) key() string { return keyOf(o.namespace, o.name) }

func (o *object) appendTo(dst []byte) []byte {
	if o.template == nil {
		return append(dst, o.json...)
	}
	return o.template(dst, State{Namespace: o.namespace, Name: o.name, UID: o.uid, Version: o.version,
		Revision: o.revision})
}

// withVersion returns a copy of o with a new resource version, and with revisionDelta added to its revision.
func (o *object) withVersion(version int64, revisionDelta int) *object {
	next := *o
	next.version = version
	next.revision += revisionDelta
	if o.template == nil {
		content, err := decode(o.json)
		if err != nil {
			panic(fmt.Sprintf("an object that was stored is no JSON: %v", err))
		}
		metadataOf(content)["resourceVersion"] = strconv.FormatInt(version, 10)
		next.json = encode(content)
	}
	return &next
}

// metadata returns the metadata of the object as JSON.
func (o *object) metadata() json.RawMessage { return findMetadata(o.appendTo(nil)) }

// findMetadata returns the metadata in an object's JSON. The result may share the memory of content.
func findMetadata(content []byte) json.RawMessage {
	// Watch checks list the metadata of every object, so avoid parsing the rest.
	if rest, ok := bytes.CutPrefix(content, []byte(`{"metadata":`)); ok {
		decoder := jsontext.NewDecoder(bytes.NewBuffer(rest), jsontext.AllowDuplicateNames(true))
		if _, err := decoder.ReadValue(); err == nil {
			return rest[:decoder.InputOffset()]
		}
	}
	var m struct{ Metadata json.RawMessage }
	_ = json.Unmarshal(content, &m)
	return m.Metadata
}

// fields returns the object's values for the fields in selector.
func (o *object) fields(selector fields.Selector) fields.Set {
	set := fields.Set{"metadata.name": o.name, "metadata.namespace": o.namespace}
	var content map[string]any
	for _, requirement := range selector.Requirements() {
		if _, known := set[requirement.Field]; known {
			continue
		}
		if content == nil {
			_ = json.Unmarshal(o.appendTo(nil), &content)
		}
		value := any(content)
		for name := range strings.SplitSeq(requirement.Field, ".") {
			parent, _ := value.(map[string]any)
			value = parent[name]
		}
		if set[requirement.Field] = ""; value != nil {
			set[requirement.Field] = fmt.Sprint(value)
		}
	}
	return set
}

// selection is the namespace and the selectors of a request.
type selection struct {
	namespace string
	labels    labels.Selector
	fields    fields.Selector
}

func (s selection) matches(o *object) bool {
	if o == nil || s.namespace != "" && o.namespace != s.namespace {
		return false
	}
	if !s.fields.Empty() && !s.fields.Matches(o.fields(s.fields)) {
		return false
	}
	if s.labels.Empty() {
		return true
	}
	var m struct{ Labels labels.Set }
	_ = json.Unmarshal(o.metadata(), &m)
	return s.labels.Matches(m.Labels)
}

func (s selection) isUnfiltered() bool { return s.fields.Empty() && s.labels.Empty() }

func decode(raw []byte) (map[string]any, error) {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	var content map[string]any
	if err := decoder.Decode(&content); err != nil {
		return nil, err
	}
	if content == nil {
		return nil, errors.New("it is null")
	}
	return content, nil
}

// encode is the inverse of decode.
func encode(content map[string]any) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(content); err != nil {
		panic(err) // The content was decoded from JSON.
	}
	return bytes.TrimRight(b.Bytes(), "\n")
}

func metadataOf(content map[string]any) map[string]any {
	metadata, ok := content["metadata"].(map[string]any)
	if !ok {
		metadata = map[string]any{}
		content["metadata"] = metadata
	}
	return metadata
}

package cachefields

import "maps"

// This file reduces custom resources. Operators embed pod templates, or parts of them, at any path, but keep the names
// of their fields. The rules therefore apply to a name at any depth.

// OmittedFromCustomKinds returns the names of the fields that a reduced custom resource lacks at any depth.
func OmittedFromCustomKinds() []string {
	return []string{
		"env", "envFrom", "command", "args", "livenessProbe", "readinessProbe", "startupProbe", "lifecycle", "volumes",
		"annotations", "podAnnotations", "managedFields",
	}
}

// ContainersOfCustomKinds is what a reduced custom resource keeps of a list of containers, at any depth.
const ContainersOfCustomKinds = "{containers,initContainers,ephemeralContainers}[].{name,image}"

// AnnotationsOfCustomKinds returns the resource's own annotations that views and built-in health rules read.
func AnnotationsOfCustomKinds() []string {
	return []string{
		"moniker.spinnaker.io/{application,cluster,stack,detail,sequence}", "caching.spinnaker.io/ignore",
		"traffic.spinnaker.io/load-balancers", "deployment.kubernetes.io/revision", "fairlead.io/wait",
	}
}

func compileCustomKinds() Selection {
	annotations := &Mask{}
	for _, name := range AnnotationsOfCustomKinds() {
		annotations.include([]string{"['" + name + "']"})
	}
	nested := compileNestedMask()
	metadata := nested.withField("annotations", annotations)
	return Selection{
		Sent:    nested.withField("metadata", metadata.withField("resourceVersion", nil)),
		Decoded: nested.withField("metadata", metadata),
	}
}

// compileNestedMask returns the mask of a value at any depth, which is also the mask of its members and elements.
func compileNestedMask() *Mask {
	m := &Mask{}
	m.include([]string{ContainersOfCustomKinds})
	m.shape = anyShape
	m.others = m
	for _, name := range OmittedFromCustomKinds() {
		m.fields[name] = nil
	}
	for _, name := range []string{"labels", "matchLabels", "selector"} {
		m.fields[name] = everything // A label can have the name of an omitted field, such as "env".
	}
	return m
}

// withField returns a mask for an object that differs from m in one member.
func (m *Mask) withField(name string, field *Mask) *Mask {
	result := &Mask{shape: objectShape, fields: maps.Clone(m.fields), others: m.others}
	result.fields[name] = field
	return result
}

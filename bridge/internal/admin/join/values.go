package join

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	yamlv3 "go.yaml.in/yaml/v3"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	strictjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/base/podfields"
	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/textfile"
)

// supportedValues lists the fields of Values for error messages.
const supportedValues = "resources, nodeSelector, tolerations, affinity, priorityClassName, podLabels, " +
	"podAnnotations, rbac.level, rbac.namespaces and rbac.extraRules"

// Values holds the values of the Helm chart that every install method supports. The zero value means the defaults.
type Values struct {
	scheduling

	// Resources is a merge patch for the container's default resources, which is how Helm merges values.
	Resources      json.RawMessage   `json:"resources,omitempty"`
	PodLabels      map[string]string `json:"podLabels,omitempty"`
	PodAnnotations map[string]string `json:"podAnnotations,omitempty"`
	RBAC           RBACValues        `json:"rbac,omitzero"`
}

// scheduling holds the values that are copied to the pod's field of the same name.
type scheduling struct {
	NodeSelector      map[string]string   `json:"nodeSelector,omitempty"`
	Tolerations       []corev1.Toleration `json:"tolerations,omitempty"`
	Affinity          corev1.Affinity     `json:"affinity,omitzero"`
	PriorityClassName string              `json:"priorityClassName,omitempty"`
}

// RBACValues is the rbac section of Values.
type RBACValues struct {
	// Level is empty or equal to Agent.RBACLevel.
	Level string `json:"level,omitempty"`
	// Namespaces limits both the agent's permissions and the account. It is nil unless the values have a list.
	Namespaces []string            `json:"namespaces,omitempty"`
	ExtraRules []rbacv1.PolicyRule `json:"extraRules,omitempty"`
}

// ParseValues parses and validates a Helm values file. file is used only in errors, which have type *FieldError.
func ParseValues(file string, content []byte) (v Values, err error) {
	root, err := textfile.ParseYAMLDocument(file, content)
	if err != nil {
		return Values{}, newFieldError("values", "%v", err)
	}
	if err = v.decode(root); err == nil {
		err = v.validate()
	}
	if err != nil {
		return Values{}, newFieldError("values", "%s: %v", file, err)
	}
	return v, nil
}

func (v *Values) decode(root *yamlv3.Node) error {
	// An empty file can come from a failed command, and would grant access to the whole cluster.
	if root == nil || root.Kind != yamlv3.MappingNode {
		return errors.New(`expected Helm values, such as "nodeSelector: {pool: system}"`)
	}
	// Decoding reports duplicate keys with their lines.
	if err := root.Decode(new(any)); err != nil {
		return err
	}
	text, err := yamlv3.Marshal(root)
	if err != nil {
		return err
	}
	// Helm uses this library, which reads YAML 1.1.
	if text, err = safeyaml.ToJSON(text); err != nil {
		return err
	}
	return decodeStrict(text, v)
}

// decodeStrict decodes JSON, and explains unknown fields and wrong types in terms of YAML.
func decodeStrict(text []byte, into any) error {
	unknown, err := strictjson.UnmarshalStrict(text, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		wrong.Field = strings.TrimPrefix(wrong.Field, "scheduling.")
		return podfields.ExplainType(wrong)
	}
	if len(unknown) == 0 {
		return err
	}
	var paths []string
	for _, problem := range unknown {
		if field, ok := errors.AsType[strictjson.FieldError](problem); ok {
			paths = append(paths, fmt.Sprintf("%q", field.FieldPath()))
		}
	}
	return fmt.Errorf("unknown or unsupported value %s; the supported values are %s. For other values of the chart, "+
		"install the agent with Helm", strings.Join(paths, ", "), supportedValues)
}

// mergeResources returns the container's resources as JSON, and the smallest patch that produces them.
func (v *Values) mergeResources() (merged, patch json.RawMessage, err error) {
	embedded, err := loadEmbeddedResources("base/deployment.yaml")
	if err != nil {
		return nil, nil, err
	}
	var resources map[string]any
	if err := embedded["Deployment"].find(containerPath + "/resources").Decode(&resources); err != nil {
		return nil, nil, err
	}
	defaults, err := json.Marshal(resources)
	switch {
	case err != nil || v.Resources == nil:
		return defaults, nil, err
	case string(v.Resources) == "null":
		return json.RawMessage("{}"), v.Resources, nil
	}
	if merged, err = jsonpatch.MergePatch(defaults, v.Resources); err != nil {
		return nil, nil, err
	}
	patch, err = jsonpatch.CreateMergePatch(defaults, merged)
	return merged, patch, err
}

// applyToDeployment sets the values in the agent's Deployment.
func (v *Values) applyToDeployment(d *yamlDocument) error {
	if v.Resources != nil {
		merged, _, err := v.mergeResources()
		if err != nil {
			return err
		}
		d.set(containerPath, "resources", d.toFields(merged))
	}
	for path, values := range map[string]any{podPath: v.scheduling, "spec/template/metadata/labels": v.PodLabels,
		"spec/template/metadata/annotations": v.PodAnnotations} {
		fields := d.toFields(values)
		for _, key := range slices.Sorted(maps.Keys(fields)) {
			d.set(path, key, fields[key])
		}
	}
	return nil
}

// renderForHelm returns the values as YAML, or "" if none is set. Only the fixed top-level keys are not indented, so
// no line can end a shell here-document.
func (v *Values) renderForHelm() (_ string, err error) {
	values := *v
	// Helm would render a null that removes no default, and Kubernetes would read it as a limit of zero.
	if _, values.Resources, err = v.mergeResources(); err != nil {
		return "", err
	}
	text, err := yaml.Marshal(values)
	return strings.TrimPrefix(string(text), "{}\n"), err
}

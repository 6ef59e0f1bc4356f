// Package extras defines the variables, mounts and resources that a user adds to the bridge's container. They come
// from a file or from the installed bridge. Errors and summaries never quote the value of a variable.
package extras

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	kubernetesjson "sigs.k8s.io/json"

	"github.com/fairlead/fairlead/bridge/internal/base/podfields"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/safeyaml"
)

// Extras is the content of the file for --bridge-extras.
type Extras struct {
	Env          []corev1.EnvVar        `json:"env,omitempty"`
	EnvFrom      []corev1.EnvFromSource `json:"envFrom,omitempty"`
	VolumeMounts []corev1.VolumeMount   `json:"volumeMounts,omitempty"`
	Volumes      []corev1.Volume        `json:"volumes,omitempty"`
	// Resources replaces the default requests and limits as a whole.
	Resources *corev1.ResourceRequirements `json:"resources,omitempty"`
}

// Parse parses and validates a file, which may be empty.
func Parse(name string, content []byte) (e Extras, err error) {
	documents, err := yamledit.ParseUserFile(name, content)
	if err != nil || len(documents) == 0 {
		return e, err
	}
	if len(documents) > 1 {
		return e, fmt.Errorf("%s has several YAML documents; combine them into one", name)
	}
	root := yamledit.Root(documents[0])
	for _, variable := range yamledit.Items(yamledit.Get(root, "env")) {
		if value := yamledit.Get(variable, "value"); value != nil && value.Kind == yaml.ScalarNode {
			// Keep the text of an unquoted number or boolean.
			yamledit.Set(variable, "value", yamledit.Quoted(yamledit.GetString(value)))
		}
	}
	for section, quantities := range yamledit.Entries(yamledit.Get(root, "resources")) {
		for key, value := range yamledit.Entries(quantities) {
			if err := podfields.ValidateQuantity(section, key, value.Value); err != nil {
				return e, fmt.Errorf("%s:%d: %w", name, value.Line, err)
			}
		}
	}
	if content, err = yamledit.Encode(documents, false); err != nil {
		return e, err
	}
	content, err = safeyaml.ToJSONStrict(content)
	if safeyaml.IsRejection(err) {
		return e, fmt.Errorf("%s: %w", name, err)
	}
	if err != nil {
		return e, fmt.Errorf("%s has a duplicate or invalid key; use each key once in a mapping", name)
	}
	unknown, err := kubernetesjson.UnmarshalStrict(content, &e)
	if err = cmp.Or(podfields.ExplainType(err), cmp.Or(unknown...)); err != nil {
		return e, fmt.Errorf("%s: %w; use env, envFrom, volumeMounts, volumes and resources, as in a Kubernetes pod", name, err)
	}
	if err := e.validate(); err != nil {
		return e, fmt.Errorf("%s: %w", name, err)
	}
	return e, nil
}

func (e Extras) validate() error {
	for i, v := range e.Env {
		switch {
		case len(validation.IsEnvVarName(v.Name)) > 0:
			return fmt.Errorf("env[%d].name is missing or invalid; use a name such as HTTPS_PROXY", i)
		case v.Value != "" && v.ValueFrom != nil:
			return fmt.Errorf("env: %s has both value and valueFrom; remove one", v.Name)
		}
	}
	for i, m := range e.VolumeMounts {
		if !path.IsAbs(m.MountPath) || IsGeneratedPath(m.MountPath) {
			return fmt.Errorf("volumeMounts[%d].mountPath: %q is relative or is used by Fairlead; use a path such as /etc/agents-ca", i, m.MountPath)
		}
	}
	for i, v := range e.Volumes {
		switch {
		case len(validation.IsDNS1123Label(v.Name)) > 0 || IsGeneratedVolume(v.Name):
			return fmt.Errorf("volumes[%d].name: %q is invalid or is used by Fairlead; use a name such as agents-ca", i, v.Name)
		case v.VolumeSource == corev1.VolumeSource{}, v.Secret != nil && v.Secret.SecretName == "",
			v.ConfigMap != nil && v.ConfigMap.Name == "":
			return fmt.Errorf("volumes: %s has no source; add one, such as secret.secretName", v.Name)
		case !slices.ContainsFunc(e.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name }):
			return fmt.Errorf("volumes: %s is not mounted; add it to volumeMounts", v.Name)
		}
	}
	if r := e.Resources; r != nil {
		for name, limit := range r.Limits {
			if request := r.Requests[name]; request.Cmp(limit) > 0 {
				return fmt.Errorf("resources.requests.%s: %s exceeds the limit of %s; raise the limit", name, &request, &limit)
			}
		}
	}
	return cmp.Or(checkUnique("env", e.Env, variableName), checkUnique("volumeMounts", e.VolumeMounts, mountPath),
		checkUnique("volumes", e.Volumes, volumeName))
}

func variableName(v corev1.EnvVar) string   { return v.Name }
func mountPath(m corev1.VolumeMount) string { return path.Clean(m.MountPath) }
func volumeName(v corev1.Volume) string     { return v.Name }

func checkUnique[T any](field string, items []T, key func(T) string) error {
	seen := map[string]bool{}
	for _, item := range items {
		if seen[key(item)] {
			return fmt.Errorf("%s: %s is listed twice; remove one entry", field, key(item))
		}
		seen[key(item)] = true
	}
	return nil
}

// Merge adds the entries of other, which take precedence.
func (e *Extras) Merge(other Extras) {
	e.Env = mergeByKey(e.Env, other.Env, variableName)
	e.EnvFrom = mergeByKey(e.EnvFrom, other.EnvFrom, func(s corev1.EnvFromSource) string { return s.String() })
	e.VolumeMounts = mergeByKey(e.VolumeMounts, other.VolumeMounts, mountPath)
	e.Volumes = mergeByKey(e.Volumes, other.Volumes, volumeName)
	e.Resources = cmp.Or(other.Resources, e.Resources)
}

func mergeByKey[T any](into, from []T, key func(T) string) []T {
	for _, item := range from {
		if i := slices.IndexFunc(into, func(other T) bool { return key(other) == key(item) }); i >= 0 {
			into[i] = item
		} else {
			into = append(into, item)
		}
	}
	return into
}

// Names lists the entries, without their values.
func (e Extras) Names() (names []string) {
	for _, v := range e.Env {
		names = append(names, v.Name)
	}
	for _, s := range e.EnvFrom {
		names = append(names, "envFrom "+cmp.Or(s.SecretRef, &corev1.SecretEnvSource{}).Name+
			cmp.Or(s.ConfigMapRef, &corev1.ConfigMapEnvSource{}).Name)
	}
	for _, m := range e.VolumeMounts {
		names = append(names, mountPath(m))
	}
	if e.Resources != nil {
		names = append(names, "resources")
	}
	return names
}

// FindVolume returns the volume with a name, or nil.
func FindVolume(volumes []corev1.Volume, name string) *corev1.Volume {
	if i := slices.IndexFunc(volumes, func(v corev1.Volume) bool { return v.Name == name }); i >= 0 {
		return &volumes[i]
	}
	return nil
}

var credentialPattern = regexp.MustCompile(`(?i)^[^=]*(PASSWORD|SECRET|TOKEN|KEY)=.|:[^/@]+@`)

// CredentialVariables returns the names of the variables whose literal values appear to hold credentials.
func (e Extras) CredentialVariables() (names []string) {
	for _, v := range e.Env {
		if credentialPattern.MatchString(v.Name + "=" + v.Value) {
			names = append(names, v.Name)
		}
	}
	return names
}

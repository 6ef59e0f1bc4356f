package spinnaker

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/report"
)

// ReadDeploymentConfig returns the configuration that a Clouddriver Deployment gets from its volumes and variables.
func ReadDeploymentConfig(d *appsv1.Deployment, read SecretOrConfigMapReader) (*SpringConfig, error) {
	files, err := MountedProfiles(d, read)
	if err != nil {
		return nil, err
	}
	env, err := readContainerEnv(MainContainer(d), read)
	if err != nil {
		return nil, err
	}
	return newSpringConfig(files, env, read)
}

// volumeSource is a Secret or ConfigMap that supplies files to a volume.
type volumeSource struct {
	ref      ObjectRef
	items    []corev1.KeyToPath
	optional *bool
}

func volumeSources(d *appsv1.Deployment, volume string) (sources []volumeSource) {
	i := VolumeIndex(d, volume)
	if i < 0 {
		return nil
	}
	switch v := d.Spec.Template.Spec.Volumes[i]; {
	case v.Secret != nil:
		return []volumeSource{{ObjectRef{SecretKind, v.Secret.SecretName}, v.Secret.Items, v.Secret.Optional}}
	case v.ConfigMap != nil:
		return []volumeSource{{ObjectRef{ConfigMapKind, v.ConfigMap.Name}, v.ConfigMap.Items, v.ConfigMap.Optional}}
	case v.Projected != nil:
		for _, p := range v.Projected.Sources {
			if s := p.Secret; s != nil {
				sources = append(sources, volumeSource{ObjectRef{SecretKind, s.Name}, s.Items, s.Optional})
			}
			if m := p.ConfigMap; m != nil {
				sources = append(sources, volumeSource{ObjectRef{ConfigMapKind, m.Name}, m.Items, m.Optional})
			}
		}
	}
	return sources
}

func VolumeIndex(d *appsv1.Deployment, name string) int {
	return slices.IndexFunc(d.Spec.Template.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == name })
}

// VolumeMountedAt returns the name of the volume that the main container mounts at a directory, or "" if there is none.
func VolumeMountedAt(d *appsv1.Deployment, directory string) string {
	for _, mount := range MainContainer(d).VolumeMounts {
		if path.Clean(mount.MountPath) == directory {
			return mount.Name
		}
	}
	return ""
}

// MountedProfiles returns the files in the main container's configuration directory.
func MountedProfiles(d *appsv1.Deployment, read SecretOrConfigMapReader) (map[string]ProfileFile, error) {
	files := map[string]ProfileFile{}
	for _, mount := range MainContainer(d).VolumeMounts {
		if !strings.HasPrefix(path.Clean(mount.MountPath)+"/", ConfigDirectory+"/") {
			continue
		}
		for _, source := range volumeSources(d, mount.Name) {
			data, err := read(source.ref)
			if err != nil {
				return nil, err
			}
			if data == nil && (source.optional == nil || !*source.optional) {
				return nil, report.Errorf(report.NotFound, "cannot read Clouddriver's configuration: Deployment %s mounts %s, which "+
					"was not found; create it, or run without --offline if it exists only in the cluster", d.Name, source.ref)
			}
			items := source.items
			if len(items) == 0 {
				for key := range data {
					items = append(items, corev1.KeyToPath{Key: key, Path: key})
				}
			}
			for _, item := range items {
				if below, ok := strings.CutPrefix(item.Path, mount.SubPath); ok &&
					(mount.SubPath == "" || below == "" || below[0] == '/') {
					name := strings.TrimPrefix(path.Join(mount.MountPath, below), ConfigDirectory+"/")
					files[name] = ProfileFile{data[item.Key], item.Key + " in " + source.ref.String(), source.ref.Name}
				}
			}
		}
	}
	return files, nil
}

// variableReferencePattern matches the $(NAME) syntax, which the kubelet replaces with the value of an earlier
// variable.
var variableReferencePattern = regexp.MustCompile(`\$\(([\w.-]+)\)`)

// readContainerEnv returns the environment variables of a container, including those from Secrets and ConfigMaps.
func readContainerEnv(c *corev1.Container, read SecretOrConfigMapReader) (map[string]SpringProperty, error) {
	env := map[string]SpringProperty{}
	for _, from := range c.EnvFrom {
		var ref ObjectRef
		switch {
		case from.SecretRef != nil:
			ref = ObjectRef{SecretKind, from.SecretRef.Name}
		case from.ConfigMapRef != nil:
			ref = ObjectRef{ConfigMapKind, from.ConfigMapRef.Name}
		default:
			continue
		}
		data, err := read(ref)
		if err != nil {
			return nil, err
		}
		for key, value := range data {
			variable := SpringProperty{Origin: fmt.Sprintf("variable %s%s", from.Prefix, key)}
			if ref.Kind == SecretKind {
				variable.Secret = &SecretKeyRef{ref.Name, key}
			} else {
				variable.Text = string(value)
			}
			env[from.Prefix+key] = variable
		}
	}
	for _, e := range c.Env {
		variable := SpringProperty{Origin: "variable " + e.Name}
		switch from := cmp.Or(e.ValueFrom, &corev1.EnvVarSource{}); {
		case from.SecretKeyRef != nil:
			variable.Secret = &SecretKeyRef{from.SecretKeyRef.Name, from.SecretKeyRef.Key}
		case from.ConfigMapKeyRef != nil:
			data, err := read(ObjectRef{ConfigMapKind, from.ConfigMapKeyRef.Name})
			if err != nil {
				return nil, err
			}
			value, ok := data[from.ConfigMapKeyRef.Key]
			if !ok {
				continue
			}
			variable.Text = string(value)
		case e.ValueFrom != nil:
			continue // Skip pod field references, which the kubelet resolves at run time.
		default:
			variable.Text = variableReferencePattern.ReplaceAllStringFunc(e.Value, func(reference string) string {
				name := reference[2 : len(reference)-1]
				if _, defined := env[name]; defined && name != e.Name {
					return "${" + name + "}"
				}
				return reference
			})
		}
		env[e.Name] = variable
	}
	return env, nil
}

// LiteralEnvValue returns the literal value of a container's variable.
func LiteralEnvValue(c *corev1.Container, name string) string {
	for _, e := range slices.Backward(c.Env) {
		if e.Name == name {
			return e.Value
		}
	}
	return ""
}

// MountedSecretKey returns the Secret key that is mounted at the path file in a container, or nil if no Secret provides
// the file.
func MountedSecretKey(d *appsv1.Deployment, c *corev1.Container, file string) *SecretKeyRef {
	directory, name := path.Split(file)
	for _, mount := range c.VolumeMounts {
		if path.Clean(mount.MountPath) != path.Clean(directory) {
			continue
		}
		for _, source := range volumeSources(d, mount.Name) {
			if source.ref.Kind != SecretKind {
				continue
			}
			if len(source.items) == 0 {
				return &SecretKeyRef{source.ref.Name, name}
			}
			for _, item := range source.items {
				if item.Path == name {
					return &SecretKeyRef{source.ref.Name, item.Key}
				}
			}
		}
	}
	return nil
}

package spinnaker

import (
	"cmp"
	"maps"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/safeyaml"
)

// DeclaredPod returns what the base itself says about the pod of a service. With Halyard or an operator, the result
// has only the IDs, the volumes and the containers of the service settings and the patches. A container can then be
// listed several times, and later entries take precedence.
func (b *Base) DeclaredPod(service string) (pod corev1.PodSpec) {
	if b.Spinnaker != nil {
		if found := b.Spinnaker.ServiceDeployments(service); len(found) > 0 {
			pod = found[0].Spec.Template.Spec
		}
	}
	pod.SecurityContext = cmp.Or(pod.SecurityContext, &corev1.PodSecurityContext{})
	if b.Halyard == nil {
		return pod
	}
	// The operator adds the settings named "spinnaker" to every service.
	parts := []corev1.PodSpec{settingsPod(service, b.Halyard.ServiceSettings["spinnaker"]),
		settingsPod(service, b.Halyard.ServiceSettings[service])}
	for _, kind := range []string{"patches", "patchesStrategicMerge"} {
		for _, patch := range yamledit.Items(yamledit.Get(b.Halyard.patches, service, "deployment", kind)) {
			var d appsv1.Deployment
			_ = safeyaml.UnmarshalObject([]byte(yamledit.GetString(patch)), &d) // The operator validates patches.
			parts = append(parts, d.Spec.Template.Spec)
		}
	}
	for _, part := range parts {
		pod.Containers, pod.Volumes = append(pod.Containers, part.Containers...), append(pod.Volumes, part.Volumes...)
		pod.TopologySpreadConstraints = append(pod.TopologySpreadConstraints, part.TopologySpreadConstraints...)
		if from, into := part.SecurityContext, pod.SecurityContext; from != nil {
			into.RunAsUser, into.FSGroup = cmp.Or(from.RunAsUser, into.RunAsUser), cmp.Or(from.FSGroup, into.FSGroup)
		}
	}
	return pod
}

// settingsPod converts Halyard's service settings. The volumes have only their names.
func settingsPod(service string, settings *yaml.Node) corev1.PodSpec {
	settings = yamledit.Root(settings)
	id := func(field string) *int64 {
		id, err := strconv.ParseInt(yamledit.GetString(settings, "kubernetes", "securityContext", field), 10, 64)
		if err != nil {
			return nil
		}
		return &id
	}
	pod := corev1.PodSpec{
		SecurityContext: &corev1.PodSecurityContext{RunAsUser: id("runAsUser"), FSGroup: id("fsGroup")},
		Containers: []corev1.Container{
			{Name: service, Image: yamledit.GetString(settings, "artifactId"), Env: halyardVariables(settings)}},
	}
	for _, v := range yamledit.Items(yamledit.Get(settings, "kubernetes", "volumes")) {
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: yamledit.ItemName(v)})
	}
	return pod
}

// halyardVariables returns the variables of service settings or of a sidecar. Halyard pastes each value between
// double quotes, so escape sequences are resolved.
func halyardVariables(n *yaml.Node) (env []corev1.EnvVar) {
	for name, value := range yamledit.Entries(yamledit.Get(n, "env")) {
		text := yamledit.GetString(value)
		if unquoted, err := strconv.Unquote(`"` + text + `"`); err == nil {
			text = unquoted
		}
		env = append(env, corev1.EnvVar{Name: name, Value: text})
	}
	return env
}

// SharedHalyardKey is the entry of a section, such as "sidecars", for every Clouddriver service that has no entry.
const SharedHalyardKey = "clouddriver"

// HalyardContainer returns a container of a service from a section of a deploymentEnvironment, or nil.
func HalyardContainer(environment *yaml.Node, section, service, name string) *yaml.Node {
	list := yamledit.Get(environment, section, "spin-"+service)
	if len(yamledit.Items(list)) == 0 {
		list = yamledit.Get(environment, section, SharedHalyardKey)
	}
	return yamledit.FindItem(list, name)
}

// HalyardBridge returns a Deployment with only Fairlead's containers, as Halyard generates them for a service. It
// returns nil if the service has no bridge.
func HalyardBridge(environment *yaml.Node, service string) *appsv1.Deployment {
	sidecar := HalyardContainer(environment, "sidecars", service, BridgeContainerName)
	if sidecar == nil {
		return nil
	}
	d := &appsv1.Deployment{}
	d.Name = "spin-" + service
	pod := &d.Spec.Template.Spec
	c := corev1.Container{Name: BridgeContainerName, Image: yamledit.GetString(sidecar, "dockerImage"),
		Env: halyardVariables(sidecar)}
	mount := func(name string, n *yaml.Node, source corev1.VolumeSource) {
		c.VolumeMounts = append(c.VolumeMounts,
			corev1.VolumeMount{Name: name, MountPath: yamledit.GetString(n, "mountPath")})
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name, VolumeSource: source})
	}
	if yamledit.GetString(sidecar, "mountPath") != "" {
		mount(c.Name, sidecar, corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}})
	}
	for _, n := range yamledit.Items(yamledit.Get(sidecar, "secretVolumeMounts")) {
		name := yamledit.GetString(n, "secretName")
		mount(name, n, corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: name}})
	}
	for _, n := range yamledit.Items(yamledit.Get(sidecar, "configMapVolumeMounts")) {
		ref := corev1.LocalObjectReference{Name: yamledit.GetString(n, "configMapName")}
		mount(ref.Name, n, corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: ref}})
	}
	// Halyard validates these fields, which have Kubernetes' names.
	var fields corev1.Container
	shared := yamledit.Clone(sidecar)
	yamledit.RemoveKeys(shared, "env")
	_ = decodeObject(shared, &fields)
	c.Args, c.Command, c.SecurityContext = fields.Args, fields.Command, fields.SecurityContext
	if port, err := strconv.ParseInt(yamledit.GetString(sidecar, "port"), 10, 32); err == nil {
		c.Ports = []corev1.ContainerPort{{ContainerPort: int32(port)}}
	}
	if plugin := HalyardContainer(environment, "initContainers", service, PluginContainerName); plugin != nil {
		pod.InitContainers = make([]corev1.Container, 1)
		_ = decodeObject(yamledit.Clone(plugin), &pod.InitContainers[0])
	}
	pod.Containers = []corev1.Container{c}
	return d
}

// PendingConfig returns the configuration that a deployed Clouddriver will have once a base for Halyard or an operator
// is applied. Only the cluster has the profiles that Halyard generates, and only the base has the user's latest edits.
func (b *Base) PendingConfig(d *appsv1.Deployment, read SecretOrConfigMapReader) (*SpringConfig, error) {
	files, err := MountedProfiles(d, read)
	if err != nil {
		return nil, err
	}
	// A profile that Halyard staged and that the base no longer has will be removed.
	maps.DeleteFunc(files, func(name string, f ProfileFile) bool {
		return strings.HasSuffix(name, "-local.yml") && strings.HasPrefix(f.object, d.Name+"-files-")
	})
	maps.Copy(files, b.Halyard.Profiles)
	main := MainContainer(d).DeepCopy()
	for _, c := range b.DeclaredPod(ServiceName(d)).Containers {
		if c.Name == main.Name {
			main.Env, main.EnvFrom = append(main.Env, c.Env...), append(main.EnvFrom, c.EnvFrom...)
		}
	}
	env, err := readContainerEnv(main, read)
	if err != nil {
		return nil, err
	}
	return newSpringConfig(files, env, read)
}

// PatchedPod is like DeclaredPod for only the patches of a SpinnakerService, which can be nil.
func PatchedPod(spinnakerService *yaml.Node, service string) corev1.PodSpec {
	b := Base{Halyard: &HalyardConfig{patches: yamledit.Get(spinnakerService, "spec", "kustomize")}}
	return b.DeclaredPod(service)
}

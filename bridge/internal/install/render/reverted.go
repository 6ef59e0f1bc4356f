package render

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/extras"
	"github.com/fairlead/fairlead/bridge/internal/install/halfiles"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/safeyaml"
)

// generatedBridge returns the Deployment, or the part of it, that defines the bridge in the output.
func (r *renderer) generatedBridge(files FileSet) (*appsv1.Deployment, error) {
	name := r.Clouddriver.Services[0] + ".yml"
	switch {
	case r.Standalone:
		name = "bridges.yml"
	case r.InstallMethod == spinnaker.Operator:
		name = "bridge.yml"
	case r.InstallMethod == spinnaker.Halyard:
		return spinnaker.HalyardBridge(r.halyardEnvironment, r.Clouddriver.Services[0]), nil
	}
	d := &appsv1.Deployment{}
	content, err := yaml.Marshal(files[componentDir+"/"+name].root())
	return d, cmp.Or(err, safeyaml.UnmarshalObject(content, d))
}

// warnAboutRevertedEdits compares the installed bridges with the output, and names every field that would be lost.
func (r *renderer) warnAboutRevertedEdits(generated *appsv1.Deployment) error {
	var reverted []string
	want, err := ownedFields(generated)
	if err != nil {
		return err
	}
	for _, installed := range r.InstalledBridges {
		reverted = slices.Concat(reverted, r.revertedVariables(installed, generated),
			r.revertedMounts(installed, generated))
		have, err := ownedFields(installed)
		if err != nil {
			return err
		}
		for field, value := range have {
			if want[field] != value && !ignoredFieldPattern.MatchString(field+"="+value) &&
				(r.PreviousBridge.IsStandalone() == r.Standalone || !layoutFieldPattern.MatchString(field)) {
				reverted = append(reverted, fieldNamePattern.FindString(strings.TrimPrefix(field, "template.spec.")))
			}
		}
	}
	if slices.Sort(reverted); len(reverted) > 0 {
		r.RequireReview("The installed bridge sets fields that the output changes or omits: %s. To keep them, see "+
			"docs/reference/installation.md#mounts-variables-and-resources.",
			strings.Join(slices.Compact(reverted), ", "))
	}
	return nil
}

var (
	// ignoredFieldPattern matches FIELD=VALUE for the API server's defaults, and for the fields that detection sets.
	ignoredFieldPattern = regexp.MustCompile(`(^|\.)(` + strings.Join([]string{
		`imagePullPolicy=IfNotPresent`, `terminationMessagePath=/dev/termination-log`, `terminationMessagePolicy=File`,
		`protocol=TCP`, `scheme=HTTP`, `successThreshold=1`, `failureThreshold=3`, `dnsPolicy=ClusterFirst`,
		`restartPolicy=Always`, `schedulerName=default-scheduler`, `revisionHistoryLimit=10`, `type=RollingUpdate`,
		`progressDeadlineSeconds=600`, `max(Surge|Unavailable)=25%`, `kubernetes\.io/restartedAt=.*`,
		`privileged=false`, `(runAsUser|runAsGroup|fsGroup)=\d+`, `containerPort=9[01]91`,
		`image=.*/(fairlead-bridge|clouddriver-plugin):[^@]*`,
	}, "|") + `)$`)
	// layoutFieldPattern matches the fields that differ between sidecars and standalone bridges.
	layoutFieldPattern = regexp.MustCompile(`^(replicas|selector)|\.(labels|initContainers|ports|securityContext|` +
		`topologySpreadConstraints|terminationGracePeriodSeconds|automountServiceAccountToken)\b`)
	// fieldNamePattern matches as much of a field's path as a user needs.
	fieldNamePattern = regexp.MustCompile(`^(template\.metadata\..*|\w+(\[fairlead[^]]*\]\.\w+|\[\D[^]]*\])?)`)
)

// ownedFields returns the fields of a Deployment that Fairlead generates, except for those that extras cover.
func ownedFields(d *appsv1.Deployment) (map[string]string, error) {
	d = d.DeepCopy()
	bridge := spinnaker.FindContainer(d, spinnaker.BridgeContainerName)
	bridge.Env, bridge.EnvFrom, bridge.VolumeMounts, bridge.Resources = nil, nil, nil, corev1.ResourceRequirements{}
	pod := &d.Spec.Template.Spec
	pod.Volumes = nil
	if d.Name != spinnaker.BridgeContainerName {
		plugin := slices.DeleteFunc(pod.InitContainers,
			func(c corev1.Container) bool { return c.Name != spinnaker.PluginContainerName })
		for i := range plugin {
			plugin[i].VolumeMounts = slices.DeleteFunc(plugin[i].VolumeMounts,
				func(m corev1.VolumeMount) bool { return m.MountPath == "/opt/plugin/target" })
		}
		d.Spec = appsv1.DeploymentSpec{Template: corev1.PodTemplateSpec{
			Spec: corev1.PodSpec{InitContainers: plugin, Containers: []corev1.Container{*bridge}}}}
	}
	n, err := yamledit.FromObject(d.Spec)
	return yamledit.Flatten(n), err
}

func (r *renderer) revertedVariables(installed, generated *appsv1.Deployment) (names []string) {
	have := spinnaker.FindContainer(installed, spinnaker.BridgeContainerName)
	want := spinnaker.FindContainer(generated, spinnaker.BridgeContainerName)
	for _, v := range have.Env {
		value, source := spinnaker.LiteralEnvValue(want, v.Name), detect.VariableSource(v.Name)
		switch {
		case extras.IsGeneratedVariable(v), r.Bridge.IsReplacedByConfig(v):
		case source == "":
			// The bridges of a split Clouddriver can disagree.
			if !r.Bridge.HasExtrasFile && value != v.Value {
				names = append(names, v.Name)
			}
		case v.ValueFrom == nil && (v.Value == value || r.isDetectedChange(installed, v, value)):
		default:
			names = append(names, v.Name+" (use "+source+")")
		}
	}
	return names
}

// isDetectedChange reports whether detection has seen the installed value of a variable, and replaced it on purpose.
func (r *renderer) isDetectedChange(installed *appsv1.Deployment, v corev1.EnvVar, value string) bool {
	switch bridge := spinnaker.FindContainer(installed, spinnaker.BridgeContainerName); {
	case v.Value != spinnaker.LiteralEnvValue(r.PreviousBridge.Container, v.Name):
		return false
	case v.Name == detect.PasswordFileEnvVar, v.Name == detect.CAFileEnvVar:
		return value != "" && spinnaker.MountedSecretKey(installed, bridge, v.Value) != nil
	}
	return value != "" || v.Name == detect.DatabaseUserEnvVar || v.Name == detect.CacheModeEnvVar
}

// revertedMounts returns the mounts that the output omits, or for which it has another source.
func (r *renderer) revertedMounts(installed, generated *appsv1.Deployment) (names []string) {
	source := func(d *appsv1.Deployment, m corev1.VolumeMount) (name string) {
		switch v := cmp.Or(extras.FindVolume(d.Spec.Template.Spec.Volumes, m.Name),
			extras.FindVolume(installed.Spec.Template.Spec.Volumes, m.Name), &corev1.Volume{}); {
		case v.Secret != nil:
			name, _ = r.Base.GeneratedName(spinnaker.ObjectRef{Kind: spinnaker.SecretKind, Name: v.Secret.SecretName})
		case v.ConfigMap != nil:
			name, _ = r.Base.GeneratedName(spinnaker.ObjectRef{Kind: spinnaker.ConfigMapKind, Name: v.ConfigMap.Name})
		case v.EmptyDir != nil:
			name = v.EmptyDir.String()
		}
		return name
	}
	have := spinnaker.FindContainer(installed, spinnaker.BridgeContainerName)
	want := spinnaker.FindContainer(generated, spinnaker.BridgeContainerName)
	for _, m := range have.VolumeMounts {
		isKept := slices.ContainsFunc(want.VolumeMounts, func(w corev1.VolumeMount) bool {
			return path.Clean(w.MountPath) == path.Clean(m.MountPath) && source(generated, w) == source(installed, m)
		})
		isReplaced := r.Bridge.HasExtrasFile && !extras.IsGeneratedPath(m.MountPath) ||
			detect.IsDatabaseMount(installed, m) && path.Dir(m.MountPath) == detect.SecretsDirectory
		if !isKept && !isReplaced {
			names = append(names, "the volume at "+m.MountPath)
		}
	}
	return names
}

// warnAboutRevertedSettings names the settings that were added to the profiles of an earlier output, and that neither
// the base nor the new output has. Halyard's profiles are merged instead.
func (r *renderer) warnAboutRevertedSettings(files FileSet) {
	if r.InstallMethod == spinnaker.Halyard || r.PreviousBridge.IsStandalone() != r.Standalone {
		return
	}
	var generated []halfiles.Setting
	for _, name := range []string{"clouddriver", "spinnaker"} {
		if r.InstallMethod == spinnaker.Kustomize {
			generated = append(generated, halfiles.Settings(files[componentDir+"/files/"+name+".yml"].root())...)
		} else {
			generated = append(generated, halfiles.Settings(yamledit.Get(files[componentDir+"/profile.yml"].root(),
				"spec", "spinnakerConfig", "profiles", name))...)
		}
	}
	var reverted []string
	for _, installed := range r.Clouddriver.SettingsOutsideBase {
		if !slices.ContainsFunc(generated, func(s halfiles.Setting) bool {
			return s.HasName(installed.Name) && s.Node.Value == installed.Node.Value
		}) {
			reverted = append(reverted, installed.Name)
		}
	}
	if len(reverted) > 0 {
		r.RequireReview("The deployed Clouddriver has settings that the output changes or omits: %s. To keep them, add "+
			"them to its profile in --base.", strings.Join(slices.Compact(reverted), ", "))
	}
}

// podEntryPattern matches the entries of Clouddriver's pod that users add with a patch.
var podEntryPattern = regexp.MustCompile(`^((containers|initContainers)\[[^]]*\]` +
	`(\.(env|volumeMounts)\[[^]]*\]|\.resources|\.envFrom)?|nodeSelector|tolerations|affinity|hostAliases|` +
	`serviceAccountName|priorityClassName)`)

// podEntries returns the entries of a pod that match podEntryPattern, except for Fairlead's own.
func podEntries(pod corev1.PodSpec) (map[string]bool, error) {
	n, err := yamledit.FromObject(pod)
	entries := map[string]bool{}
	for field := range yamledit.Flatten(n) {
		if entry := podEntryPattern.FindString(field); entry != "" && !strings.Contains(entry, "[fairlead") {
			entries[entry] = true
		}
	}
	return entries, err
}

// warnAboutRemovedPodFields names what was added to Clouddriver's pod in the patches of an earlier output.
func (r *renderer) warnAboutRemovedPodFields() error {
	if r.Base.Path == "" || r.InstallMethod == spinnaker.Halyard || r.PreviousBridge == nil {
		return nil
	}
	for _, d := range r.DeployedClouddrivers {
		if !slices.Contains(r.Clouddriver.Services, spinnaker.ServiceName(d)) {
			continue
		}
		removed, deployedErr := podEntries(d.Spec.Template.Spec)
		patched, patchedErr := podEntries(spinnaker.PatchedPod(r.Clouddriver.DeployedOwner, spinnaker.ServiceName(d)))
		declared, err := podEntries(r.Base.DeclaredPod(spinnaker.ServiceName(d)))
		if err = cmp.Or(deployedErr, patchedErr, err); err != nil {
			return err
		}
		maps.DeleteFunc(removed, func(entry string, _ bool) bool {
			return declared[entry] || !patched[entry] && r.mayComeFromOperator(entry)
		})
		if len(removed) > 0 {
			r.RequireReview("Deployment %s has fields that the output omits: %s. To keep them, add them to --base.", d.Name,
				strings.Join(slices.Sorted(maps.Keys(removed)), ", "))
		}
	}
	return nil
}

// mayComeFromOperator reports whether an operator may generate an entry of Clouddriver's pod from the base. Only
// Halyard knows the content of the containers.
func (r *renderer) mayComeFromOperator(entry string) bool {
	name := strings.TrimSuffix(entry[strings.Index(entry, "[")+1:], "]")
	return r.InstallMethod == spinnaker.Operator &&
		(strings.Contains(entry, "].") || name == "monitoring-daemon" || r.Base.Halyard.Mentions(name))
}

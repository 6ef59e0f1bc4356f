package install

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	kubernetesyaml "sigs.k8s.io/yaml"
)

// These types model the part of Halyard's configuration that the files in halyard/ use, with the field names of
// Halyard 2026.2.3. Like Halyard, the model rejects unknown fields.
type (
	// halConfig is a part of com.netflix.spinnaker.halyard.config.model.v1.node.DeploymentConfiguration.
	halConfig struct {
		DeploymentEnvironment halEnvironment `yaml:"deploymentEnvironment"`
		// MetricStores is keyed by the kind of store, such as prometheus.
		MetricStores map[string]struct {
			Enabled bool `yaml:"enabled"`
		} `yaml:"metricStores"`
	}

	// halEnvironment is a part of …config.model.v1.node.DeploymentEnvironment. Its maps are keyed by service name, such
	// as "spin-clouddriver-rw". The key "clouddriver" applies to every Clouddriver service without its own entry.
	halEnvironment struct {
		// InitContainers is a Map<String, List<Map>>, which Halyard passes to Kubernetes unchanged.
		InitContainers map[string][]map[string]any `yaml:"initContainers"`
		Sidecars       map[string][]halSidecar     `yaml:"sidecars"`
		Affinity       map[string]*halAffinity     `yaml:"affinity"`
	}

	// halAffinity is a part of …config.model.v1.node.AffinityConfig, which uses the Kubernetes field names. Halyard has
	// no equivalent for topologySpreadConstraints.
	halAffinity struct {
		PodAntiAffinity struct {
			Preferred []struct {
				Weight          int `yaml:"weight"`
				PodAffinityTerm struct {
					TopologyKey   string `yaml:"topologyKey"`
					LabelSelector struct {
						MatchExpressions []struct {
							Key      string   `yaml:"key"`
							Operator string   `yaml:"operator"`
							Values   []string `yaml:"values"`
						} `yaml:"matchExpressions"`
					} `yaml:"labelSelector"`
				} `yaml:"podAffinityTerm"`
			} `yaml:"preferredDuringSchedulingIgnoredDuringExecution"`
		} `yaml:"podAntiAffinity"`
	}

	// halSidecar is …config.model.v1.node.SidecarConfig.
	halSidecar struct {
		Name                  string              `yaml:"name"`
		DockerImage           string              `yaml:"dockerImage"`
		Port                  *int                `yaml:"port"`
		Env                   map[string]string   `yaml:"env"`
		Args                  []string            `yaml:"args"`
		Command               []string            `yaml:"command"`
		ConfigMapVolumeMounts []halConfigMapMount `yaml:"configMapVolumeMounts"`
		SecretVolumeMounts    []halSecretMount    `yaml:"secretVolumeMounts"`
		MountPath             string              `yaml:"mountPath"`
		SecurityContext       *halPrivileged      `yaml:"securityContext"`
	}

	// halConfigMapMount, halSecretMount and halPrivileged model the nested classes ConfigMapVolumeMount,
	// SecretVolumeMount and SecurityContext of SidecarConfig.
	halConfigMapMount struct {
		ConfigMapName string `yaml:"configMapName"`
		MountPath     string `yaml:"mountPath"`
	}
	halSecretMount struct {
		SecretName string `yaml:"secretName"`
		MountPath  string `yaml:"mountPath"`
	}
	halPrivileged struct {
		Privileged bool `yaml:"privileged"`
	}

	// halSettings is a part of com.netflix.spinnaker.halyard.deploy.spinnaker.v1.service.ServiceSettings, and
	// halKubernetes is a part of …service.KubernetesSettings.
	halSettings struct {
		Kubernetes halKubernetes     `yaml:"kubernetes"`
		Env        map[string]string `yaml:"env"`
		Monitored  *bool             `yaml:"monitored"`
	}
	halKubernetes struct {
		ImagePullSecrets   []string            `yaml:"imagePullSecrets"`
		Volumes            []halVolume         `yaml:"volumes"`
		SecurityContext    *halSecurityContext `yaml:"securityContext"`
		PodAnnotations     map[string]string   `yaml:"podAnnotations"`
		PodLabels          map[string]string   `yaml:"podLabels"`
		ServiceAccountName string              `yaml:"serviceAccountName"`
		UseExecHealthCheck *bool               `yaml:"useExecHealthCheck"`
	}

	// halVolume is …service.ConfigSource; Type is one of emptyDir, configMap, secret (the default),
	// persistentVolumeClaim.
	halVolume struct {
		ID        string `yaml:"id"`
		MountPath string `yaml:"mountPath"`
		Type      string `yaml:"type"`
	}

	// halSecurityContext is …service.KubernetesSecurityContext.
	halSecurityContext struct {
		RunAsUser *int64 `yaml:"runAsUser"`
		FSGroup   *int64 `yaml:"fsGroup"`
	}
)

func decodeStrict(file string, into any) error {
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	decoder := yaml.NewDecoder(bytes.NewReader(content))
	decoder.KnownFields(true)
	if err := decoder.Decode(into); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return nil
}

// halyardVersion is the Spinnaker version in the labels and images of HalyardDeployment.
const halyardVersion = "2026.2.3"

// HalyardProfile returns the plugin settings of the clouddriver.yml that Halyard generates for a Spinnaker version.
// Halyard writes none for builds of the main branch, because it knows that branch only by the name master.
func HalyardProfile(version string) string {
	if strings.HasPrefix(version, "main-") {
		return "{}"
	}
	return "spinnaker: {extensibility: {plugins-root-path: /opt/clouddriver/plugins, strict-plugin-loading: false}}"
}

// HalyardDeployment returns the Deployment that Halyard generates for service, which is spin-clouddriver or one of the
// split services. Halyard reads only the settings file that is named after the service.
//
// The result differs from Halyard's in three ways: the Secret with the profiles is always named spin-clouddriver-files
// (Halyard uses the service name and a hash), the monitoring daemon's own Secrets are omitted, and volumes and
// variables may be in a different order.
func HalyardDeployment(service, configFile, settingsFile string) (*appsv1.Deployment, error) {
	var config halConfig
	var settings halSettings
	if err := decodeStrict(configFile, &config); err != nil {
		return nil, err
	}
	if err := decodeStrict(settingsFile, &settings); err != nil {
		return nil, err
	}
	pod, err := halyardPod(service, config, settings)
	if err != nil {
		return nil, err
	}
	name := strings.TrimPrefix(service, "spin-")
	selector := map[string]string{"app": "spin", "cluster": service}
	labels := map[string]string{"app.kubernetes.io/name": name, "app.kubernetes.io/managed-by": "halyard",
		"app.kubernetes.io/part-of": "spinnaker", "app.kubernetes.io/version": halyardVersion}
	maps.Copy(labels, selector)
	podLabels := maps.Clone(labels)
	maps.Copy(podLabels, settings.Kubernetes.PodLabels)
	replicas := int32(1)
	return &appsv1.Deployment{
		TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "Deployment"},
		ObjectMeta: metav1.ObjectMeta{Name: service, Namespace: "spinnaker", Labels: labels,
			Annotations: map[string]string{
				"moniker.spinnaker.io/application": `"spin"`, "moniker.spinnaker.io/cluster": `"` + name + `"`,
			}},
		Spec: appsv1.DeploymentSpec{
			Replicas: &replicas,
			Selector: &metav1.LabelSelector{MatchLabels: selector},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: podLabels, Annotations: settings.Kubernetes.PodAnnotations},
				Spec:       *pod,
			},
		},
	}, nil
}

// halyardPod returns the pod of one Clouddriver service.
func halyardPod(service string, config halConfig, settings halSettings) (*corev1.PodSpec, error) {
	environment, kubernetes := config.DeploymentEnvironment, settings.Kubernetes
	graceSeconds := int64(720)
	pod := &corev1.PodSpec{
		TerminationGracePeriodSeconds: &graceSeconds, ServiceAccountName: kubernetes.ServiceAccountName,
		Affinity: &corev1.Affinity{},
	}
	for _, secret := range kubernetes.ImagePullSecrets {
		pod.ImagePullSecrets = append(pod.ImagePullSecrets, corev1.LocalObjectReference{Name: secret})
	}
	if s := kubernetes.SecurityContext; s != nil {
		pod.SecurityContext = &corev1.PodSecurityContext{RunAsUser: s.RunAsUser, FSGroup: s.FSGroup}
	}

	// Clouddriver and the monitoring daemon both mount the profiles and the mountPath of every sidecar.
	clouddriver := halyardClouddriver(strings.TrimPrefix(service, "spin-"), settings)
	addVolume(pod, secretVolume("spin-clouddriver-files"), "/opt/spinnaker/config", &clouddriver)
	var sidecars []corev1.Container
	for _, s := range entriesForService(environment.Sidecars, service) {
		sidecar, err := halyardSidecar(pod, s, &clouddriver)
		if err != nil {
			return nil, err
		}
		sidecars = append(sidecars, sidecar)
	}
	if config.hasMetricStore() && (settings.Monitored == nil || *settings.Monitored) {
		sidecars = slices.Insert(sidecars, 0, halyardMonitoringDaemon(clouddriver))
	}
	// Only Clouddriver mounts the volumes of its service settings.
	for _, v := range kubernetes.Volumes {
		volume, supported := map[string]func(string) corev1.Volume{
			"emptyDir": emptyDirVolume, "secret": secretVolume, "configMap": configMapVolume,
		}[cmp.Or(v.Type, "secret")]
		if !supported {
			return nil, fmt.Errorf("volume %s: unsupported type %q", v.ID, v.Type)
		}
		addVolume(pod, volume(v.ID), v.MountPath, &clouddriver)
	}
	pod.Containers = slices.Insert(sidecars, 0, clouddriver)

	for _, raw := range entriesForService(environment.InitContainers, service) {
		content, err := json.Marshal(raw)
		if err != nil {
			return nil, err
		}
		var c corev1.Container
		decoder := json.NewDecoder(bytes.NewReader(content))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(&c); err != nil {
			return nil, fmt.Errorf("init container %v: %w", raw["name"], err)
		}
		pod.InitContainers = append(pod.InitContainers, c)
	}
	if affinity := cmp.Or(environment.Affinity[service], environment.Affinity["clouddriver"]); affinity != nil {
		content, err := yaml.Marshal(affinity)
		if err != nil {
			return nil, err
		}
		if err := kubernetesyaml.UnmarshalStrict(content, pod.Affinity); err != nil {
			return nil, fmt.Errorf("affinity: %w", err)
		}
	}
	return pod, nil
}

func (c halConfig) hasMetricStore() bool {
	for _, store := range c.MetricStores {
		if store.Enabled {
			return true
		}
	}
	return false
}

// halyardClouddriver returns Clouddriver's container without its volume mounts.
func halyardClouddriver(name string, settings halSettings) corev1.Container {
	env := map[string]string{"JAVA_OPTS": "-XX:MaxRAMPercentage=50.0", "SPRING_PROFILES_ACTIVE": "local"}
	if role, split := strings.CutPrefix(name, "clouddriver-"); split {
		env["SPRING_PROFILES_ACTIVE"] = role + ",local," + role + "-local"
	}
	maps.Copy(env, settings.Env)
	probe := corev1.ProbeHandler{Exec: &corev1.ExecAction{
		Command: []string{"wget", "--no-check-certificate", "--spider", "-q", "http://localhost:7002/health"},
	}}
	if useExec := settings.Kubernetes.UseExecHealthCheck; useExec != nil && !*useExec {
		probe = corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{
			Path: "/health", Port: intstr.FromInt32(7002), Scheme: corev1.URISchemeHTTP,
		}}
	}
	return corev1.Container{
		Name: name, Image: "ghcr.io/spinnaker/clouddriver:" + halyardVersion, Env: sortedEnv(env),
		Ports:          []corev1.ContainerPort{{ContainerPort: 7002}},
		ReadinessProbe: &corev1.Probe{ProbeHandler: probe}, Lifecycle: &corev1.Lifecycle{},
	}
}

// halyardMonitoringDaemon returns the daemon's container, with the variables and current mounts of clouddriver.
func halyardMonitoringDaemon(clouddriver corev1.Container) corev1.Container {
	daemon := *clouddriver.DeepCopy()
	daemon.Name, daemon.Image = "monitoring-daemon", "ghcr.io/spinnaker/monitoring-daemon:"+halyardVersion
	daemon.Ports = []corev1.ContainerPort{{ContainerPort: 8008}}
	daemon.ReadinessProbe.ProbeHandler = corev1.ProbeHandler{
		TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(8008)},
	}
	return daemon
}

// halyardSidecar returns a sidecar's container, and adds its volumes to pod. A sidecar has no probes or resources.
func halyardSidecar(pod *corev1.PodSpec, s halSidecar, clouddriver *corev1.Container) (corev1.Container, error) {
	c := corev1.Container{Name: s.Name, Image: s.DockerImage, Command: s.Command, Args: s.Args, Env: sortedEnv(s.Env)}
	for _, e := range c.Env {
		if strings.ContainsAny(e.Value, `"\`) {
			return c, fmt.Errorf("sidecar %s: the value of %s contains a double quote or a backslash, "+
				"which Halyard does not escape", s.Name, e.Name)
		}
	}
	if s.Port != nil {
		c.Ports = []corev1.ContainerPort{{ContainerPort: int32(*s.Port)}}
	}
	if s.SecurityContext != nil {
		c.SecurityContext = &corev1.SecurityContext{Privileged: &s.SecurityContext.Privileged}
	}
	if s.MountPath != "" {
		addVolume(pod, emptyDirVolume(s.Name), s.MountPath, clouddriver, &c)
	}
	for _, m := range s.ConfigMapVolumeMounts {
		addVolume(pod, configMapVolume(m.ConfigMapName), m.MountPath, &c)
	}
	for _, m := range s.SecretVolumeMounts {
		addVolume(pod, secretVolume(m.SecretName), m.MountPath, &c)
	}
	return c, nil
}

// addVolume adds a volume to pod, even if pod has one with that name, and mounts it in the containers.
func addVolume(pod *corev1.PodSpec, volume corev1.Volume, path string, containers ...*corev1.Container) {
	pod.Volumes = append(pod.Volumes, volume)
	for _, c := range containers {
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: volume.Name, MountPath: path})
	}
}

func emptyDirVolume(name string) corev1.Volume {
	return corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}}
}

func secretVolume(name string) corev1.Volume {
	return corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{
		Secret: &corev1.SecretVolumeSource{SecretName: name},
	}}
}

func configMapVolume(name string) corev1.Volume {
	return corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{
		ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: name}},
	}}
}

func sortedEnv(values map[string]string) []corev1.EnvVar {
	var env []corev1.EnvVar
	for _, name := range slices.Sorted(maps.Keys(values)) {
		env = append(env, corev1.EnvVar{Name: name, Value: values[name]})
	}
	return env
}

// entriesForService returns the entries that Halyard uses for a service: the service's own, or else those under
// "clouddriver".
func entriesForService[T any](all map[string][]T, service string) []T {
	if own := all[service]; len(own) > 0 {
		return own
	}
	return all["clouddriver"]
}

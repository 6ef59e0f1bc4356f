package embedded

import (
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// defaultFileMode is the default mode of files in volumes.
const defaultFileMode int32 = 0o644

func setPodStructDefaults(part any) {
	switch part := part.(type) {
	case *corev1.PodSpec:
		setPodSpecDefaults(part)
	case *corev1.Pod:
		setPodDefaults(part)
	case *corev1.Container:
		setContainerDefaults(part)
	case *corev1.ContainerPort:
		setIfZero(&part.Protocol, corev1.ProtocolTCP)
	case *corev1.Probe:
		setIfZero(&part.TimeoutSeconds, 1)
		setIfZero(&part.PeriodSeconds, 10)
		setIfZero(&part.SuccessThreshold, 1)
		setIfZero(&part.FailureThreshold, 3)
	case *corev1.HTTPGetAction:
		setIfZero(&part.Path, "/")
		setIfZero(&part.Scheme, corev1.URISchemeHTTP)
	case *corev1.GRPCAction:
		setIfNil(&part.Service, "")
	case *corev1.ObjectFieldSelector:
		setIfZero(&part.APIVersion, "v1")
	case *corev1.Volume:
		if reflect.ValueOf(part.VolumeSource).IsZero() {
			part.EmptyDir = &corev1.EmptyDirVolumeSource{}
		}
	case *corev1.SecretVolumeSource:
		setIfNil(&part.DefaultMode, defaultFileMode)
	case *corev1.ConfigMapVolumeSource:
		setIfNil(&part.DefaultMode, defaultFileMode)
	case *corev1.DownwardAPIVolumeSource:
		setIfNil(&part.DefaultMode, defaultFileMode)
	case *corev1.ProjectedVolumeSource:
		setIfNil(&part.DefaultMode, defaultFileMode)
	case *corev1.ServiceAccountTokenProjection:
		setIfNil(&part.ExpirationSeconds, 3600)
	case *corev1.HostPathVolumeSource:
		setIfNil(&part.Type, corev1.HostPathUnset)
	}
}

func setPodSpecDefaults(spec *corev1.PodSpec) {
	setIfZero(&spec.ServiceAccountName, spec.DeprecatedServiceAccount)
	spec.DeprecatedServiceAccount = spec.ServiceAccountName
	setIfZero(&spec.DNSPolicy, corev1.DNSClusterFirst)
	setIfZero(&spec.RestartPolicy, corev1.RestartPolicyAlways)
	setIfZero(&spec.SchedulerName, corev1.DefaultSchedulerName)
	setIfNil(&spec.SecurityContext, corev1.PodSecurityContext{})
	setIfNil(&spec.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds)
	if spec.HostNetwork {
		for _, containers := range [][]corev1.Container{spec.InitContainers, spec.Containers} {
			for i := range containers {
				for j := range containers[i].Ports {
					setIfZero(&containers[i].Ports[j].HostPort, containers[i].Ports[j].ContainerPort)
				}
			}
		}
	}
}

// setPodDefaults sets the defaults that apply to pods but not to pod templates.
func setPodDefaults(pod *corev1.Pod) {
	setIfNil(&pod.Spec.EnableServiceLinks, corev1.DefaultEnableServiceLinks)
	for _, containers := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range containers {
			resources := &containers[i].Resources
			for name, limit := range resources.Limits {
				if resources.Requests == nil {
					resources.Requests = corev1.ResourceList{}
				}
				if _, ok := resources.Requests[name]; !ok {
					resources.Requests[name] = limit
				}
			}
		}
	}
}

func setContainerDefaults(container *corev1.Container) {
	setIfZero(&container.TerminationMessagePath, corev1.TerminationMessagePathDefault)
	setIfZero(&container.TerminationMessagePolicy, corev1.TerminationMessageReadFile)
	if container.ImagePullPolicy == "" {
		container.ImagePullPolicy = corev1.PullIfNotPresent
		if isLatest(container.Image) {
			container.ImagePullPolicy = corev1.PullAlways
		}
	}
}

// isLatest reports whether image has the tag "latest", or has neither a tag nor a digest.
func isLatest(image string) bool {
	if strings.Contains(image, "@") {
		return false
	}
	name := image[strings.LastIndex(image, "/")+1:]
	_, tag, tagged := strings.Cut(name, ":")
	return !tagged || tag == "latest"
}

// admitPod simulates admission of a new pod. It sets the service account, the priority, and the tolerations for unready
// and unreachable nodes.
func admitPod(pod *corev1.Pod) {
	setIfZero(&pod.Spec.ServiceAccountName, "default")
	pod.Spec.DeprecatedServiceAccount = pod.Spec.ServiceAccountName
	setIfNil(&pod.Spec.Priority, 0)
	setIfNil(&pod.Spec.PreemptionPolicy, corev1.PreemptLowerPriority)
	for _, taint := range []string{corev1.TaintNodeNotReady, corev1.TaintNodeUnreachable} {
		tolerated := false
		for _, toleration := range pod.Spec.Tolerations {
			keyMatches := toleration.Key == taint || toleration.Key == ""
			tolerated = tolerated || keyMatches && (toleration.Effect == corev1.TaintEffectNoExecute ||
				toleration.Effect == "")
		}
		if !tolerated {
			seconds := int64(300)
			pod.Spec.Tolerations = append(pod.Spec.Tolerations,
				corev1.Toleration{
					Key:               taint,
					Operator:          corev1.TolerationOpExists,
					Effect:            corev1.TaintEffectNoExecute,
					TolerationSeconds: &seconds,
				})
		}
	}
}

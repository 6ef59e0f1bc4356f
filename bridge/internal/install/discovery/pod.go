package discovery

import (
	"cmp"
	"fmt"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

const (
	// bridgeName is the name of the bridge's container, image and binary.
	bridgeName = "fairlead-bridge"
	// adminPortName is the name of the admin port in the shipped manifests.
	adminPortName    = "bridge-health"
	defaultAdminPort = 8082
)

// bridgePod is a pod with a bridge container.
type bridgePod struct {
	*corev1.Pod

	container       corev1.Container
	containerStatus corev1.ContainerStatus
}

// asBridgePod returns pod as a bridgePod, and reports whether the pod runs a bridge. The bridge may be a regular
// container or a sidecar (an init container with restartPolicy Always).
func asBridgePod(pod *corev1.Pod) (bridgePod, bool) {
	sidecars := slices.DeleteFunc(slices.Clone(pod.Spec.InitContainers), func(c corev1.Container) bool {
		return c.RestartPolicy == nil || *c.RestartPolicy != corev1.ContainerRestartPolicyAlways
	})
	containers := slices.Concat(pod.Spec.Containers, sidecars)
	i := slices.IndexFunc(containers, isBridgeContainer)
	if i < 0 {
		return bridgePod{}, false
	}
	found := bridgePod{Pod: pod.DeepCopy(), container: containers[i]}
	for _, status := range slices.Concat(pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses) {
		if status.Name == found.container.Name {
			found.containerStatus = status
		}
	}
	return found, true
}

// isBridgeContainer reports whether c runs a bridge. It checks the container name first. Because an installer may
// rename the container, it also accepts a container with the bridge's image, but only if the command starts the server.
// Jobs use the same image to run other commands.
func isBridgeContainer(c corev1.Container) bool {
	if c.Name == bridgeName {
		return true
	}
	image, _, _ := strings.Cut(c.Image, "@")
	image, _, _ = strings.Cut(path.Base(image), ":")
	args := c.Args
	if len(c.Command) > 0 {
		if path.Base(c.Command[0]) != bridgeName {
			return false
		}
		args = slices.Concat(c.Command[1:], args)
	}
	return image == bridgeName && (len(args) == 0 || strings.HasPrefix(args[0], "-"))
}

func (p bridgePod) isRunning() bool { return p.containerStatus.State.Running != nil }

func (p bridgePod) isReady() bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// comparePods orders pods from most to least suitable. The order is stable, so that consecutive commands use the
// same bridge.
func comparePods(a, b bridgePod) int {
	prefer := func(has func(bridgePod) bool) int {
		switch {
		case has(a) == has(b):
			return 0
		case has(a):
			return -1
		}
		return 1
	}
	return cmp.Or(
		prefer(bridgePod.isRunning),
		prefer(func(p bridgePod) bool { return p.DeletionTimestamp == nil }),
		prefer(func(p bridgePod) bool { return p.containerStatus.Ready }),
		prefer(bridgePod.isReady),
		// If Clouddriver is split into several services, prefer clouddriver-rw, which runs deployments.
		prefer(func(p bridgePod) bool { return strings.Contains(p.Name, "clouddriver-rw-") }),
		a.CreationTimestamp.Compare(b.CreationTimestamp.Time),
		cmp.Compare(a.Name, b.Name))
}

// notRunningReason describes a bridge container that is not running, and reports whether it has crashed.
func (p bridgePod) notRunningReason() (reason string, crashed bool) {
	reason = cmp.Or(string(p.Status.Phase), "Pending")
	if waiting := p.containerStatus.State.Waiting; waiting != nil && waiting.Reason != "" {
		reason = waiting.Reason
	}
	exit := cmp.Or(p.containerStatus.State.Terminated, p.containerStatus.LastTerminationState.Terminated)
	if exit == nil {
		return reason, false
	}
	if p.containerStatus.State.Waiting == nil {
		reason = "Terminated"
	}
	return fmt.Sprintf("%s; last exit: %s, code %d; restarts: %d", reason, cmp.Or(exit.Reason, "unknown"),
		exit.ExitCode, p.containerStatus.RestartCount), true
}

// envValue returns the value of an environment variable of the bridge container. It returns "" unless the pod spec sets
// a literal value.
func (p bridgePod) envValue(name string) (value string) {
	for _, variable := range p.container.Env {
		if variable.Name == name {
			value = variable.Value
		}
	}
	return value
}

// configFile returns the path of the bridge's configuration file, or "" if the pod spec has none.
func (p bridgePod) configFile() string {
	args := slices.Concat(p.container.Command, p.container.Args)
	for i, arg := range args {
		if file, found := strings.CutPrefix(arg, "--config="); found {
			return file
		}
		if arg == "--config" && i+1 < len(args) {
			return args[i+1]
		}
	}
	return p.envValue("FAIRLEAD_CONFIG")
}

// adminPort returns the port in address, which is the bridge's admin.address setting. If address has no port, adminPort
// returns the container port named adminPortName, or defaultAdminPort.
func (p bridgePod) adminPort(address string) int {
	if _, text, err := net.SplitHostPort(address); err == nil {
		if port, err := strconv.ParseUint(text, 10, 16); err == nil && port > 0 {
			return int(port)
		}
	}
	for _, port := range p.container.Ports {
		if port.Name == adminPortName {
			return int(port.ContainerPort)
		}
	}
	return defaultAdminPort
}

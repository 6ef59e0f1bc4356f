package extras

import (
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
)

// generatedVariables returns the variables that this release or the previous one generates with a fixed value. Any
// other value is the user's.
func generatedVariables() []string {
	return []string{
		"FAIRLEAD_KEY_FILE=/etc/fairlead/key", "FAIRLEAD_CONFIG=/etc/fairlead-bridge/fairlead-bridge.yml",
		"FAIRLEAD_PLUGIN_SECRET_FILE=/var/run/fairlead/secret", "FAIRLEAD_PLUGIN_SHUTDOWN_TIMEOUT=11m",
		"FAIRLEAD_PLUGIN_ADDRESS=:9092", "FAIRLEAD_PLUGIN_MUTUAL_TLS=true", "FAIRLEAD_AGENTS_ADDRESS=:9191",
		"FAIRLEAD_ADMIN_ADDRESS=:8082", "FAIRLEAD_ADMIN_TOKEN_FILE=/var/run/fairlead/admin-token",
		"FAIRLEAD_METRICS_ADDRESS=:9094",
		// Only the previous release generates these variables.
		"FAIRLEAD_PLUGIN_OUTLIVE=11m", "FAIRLEAD_METRICS_SUMMARIZE_AGENTS=true",
		"FAIRLEAD_ACCOUNTS_REQUIRE_MOVE_APPROVAL=true", "FAIRLEAD_ACCOUNTS_REQUIRE_NAMED_OWNERS=true",
	}
}

// IsGeneratedVariable reports whether a variable has the value that a release generates.
func IsGeneratedVariable(v corev1.EnvVar) bool {
	return slices.Contains(generatedVariables(), v.Name+"="+v.Value) || v.Name == "FAIRLEAD_PLUGIN_TLS_NAMES" &&
		pluginTLSNamesPattern.MatchString(v.Value)
}

var pluginTLSNamesPattern = regexp.MustCompile(`^fairlead-bridge,fairlead-bridge\.[a-z0-9-]+\.svc$`)

// IsGeneratedPath reports whether every bridge has a mount at a directory.
func IsGeneratedPath(directory string) bool {
	return slices.Contains([]string{"/etc/fairlead", "/etc/fairlead-bridge", "/var/run/fairlead"},
		path.Clean(directory))
}

// IsGeneratedVolume reports whether one of the install methods generates a volume with this name.
func IsGeneratedVolume(name string) bool {
	suffix, ok := strings.CutPrefix(name, "fairlead")
	return ok && slices.Contains([]string{"", "-keys", "-config", "-bridge", "-bridge-config", "-plugin", "-database",
		"-database-2", "-certificate", "-plugin-certificate", "-deck-plugin"}, suffix)
}

// DefaultResources returns the bridge's requests and limits in the embedded manifests.
func DefaultResources() corev1.ResourceRequirements {
	return corev1.ResourceRequirements{
		Requests: corev1.ResourceList{"cpu": resource.MustParse("100m"), "memory": resource.MustParse("128Mi")},
		Limits:   corev1.ResourceList{"memory": resource.MustParse("640Mi")},
	}
}

func areGeneratedResources(r corev1.ResourceRequirements) bool {
	return r.Size() == 0 || equality.Semantic.DeepEqual(r, DefaultResources())
}

// FromContainer returns what a bridge's container has in addition to the fixed parts of the manifests.
func FromContainer(c corev1.Container, volumes []corev1.Volume) Extras {
	e := Extras{Env: slices.DeleteFunc(slices.Clone(c.Env), IsGeneratedVariable), EnvFrom: c.EnvFrom}
	for _, m := range c.VolumeMounts {
		if IsGeneratedPath(m.MountPath) {
			continue
		}
		e.VolumeMounts = append(e.VolumeMounts, m)
		if v := FindVolume(volumes, m.Name); v != nil && !IsGeneratedVolume(v.Name) {
			e.Volumes = mergeByKey(e.Volumes, []corev1.Volume{*v}, volumeName)
		}
	}
	if !areGeneratedResources(c.Resources) {
		e.Resources = &c.Resources
	}
	return e
}

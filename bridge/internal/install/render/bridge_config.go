package render

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"
	"syscall"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/halfiles"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
)

// checkBridgeConfig validates the configuration with the container's variables, as the bridge does when it starts. A
// sidecar that cannot start does not stop a rolling update, which would replace all working bridges.
func (r *renderer) checkBridgeConfig(bridge *corev1.Container) error {
	file, isCertain := cmp.Or(r.Bridge.ConfigFile, detect.BridgeConfigFile), len(bridge.EnvFrom) == 0
	result := config.CheckContent(file, r.Bridge.Config, func(name string) (string, bool) {
		i := slices.IndexFunc(bridge.Env, func(v corev1.EnvVar) bool { return v.Name == name })
		if i < 0 {
			return "", false
		}
		v := bridge.Env[i]
		isLiteral := v.ValueFrom == nil && !strings.Contains(v.Value, "$(")
		isCertain = isCertain && isLiteral
		return v.Value, isLiteral
	})
	// The files that the configuration names exist only in the pod.
	problems := slices.DeleteFunc(result.Problems, func(err error) bool { return errors.As(err, new(syscall.Errno)) })
	switch err := errors.Join(problems...); {
	case err != nil && isCertain:
		return report.InvalidOptionf("the bridge would not start; correct --bridge-config or --bridge-extras:\n%v", err)
	case err != nil:
		r.RequireReview("The bridge may not start, depending on the variables that it gets from the cluster: %v.", err)
	}
	return nil
}

// warnAboutIgnoredVariables names the added variables that look like settings, and that the bridge does not read.
func (r *renderer) warnAboutIgnoredVariables() {
	for _, v := range r.Bridge.Extras.Env {
		if warning := config.ExplainIgnoredVariable(v.Name); warning != "" {
			r.Warn("Check %s: %s", detect.OutputExtrasFile, warning)
		}
	}
}

// warnAboutUnmountedFiles warns about files in the bridge configuration that no volume provides.
func (r *renderer) warnAboutUnmountedFiles(bridge *corev1.Container) {
	documents, _ := yamledit.ParseUserFile(detect.BridgeConfigFile, r.Bridge.Config) // The file is already validated.
	for _, s := range halfiles.Settings(documents...) {
		file := s.Node.Value
		isMounted := slices.ContainsFunc(bridge.VolumeMounts, func(m corev1.VolumeMount) bool {
			return strings.HasPrefix(file+"/", path.Clean(m.MountPath)+"/")
		})
		isOverridden := slices.ContainsFunc(bridge.Env, func(v corev1.EnvVar) bool {
			return s.HasName(strings.TrimPrefix(v.Name, "FAIRLEAD_"))
		})
		if strings.HasSuffix(s.Name, "File") && path.IsAbs(file) && !isMounted && !isOverridden &&
			!strings.HasPrefix(file, "/etc/ssl/") && !strings.HasPrefix(file, "/var/run/secrets/") {
			r.RequireReview("No volume provides the file in %s of the bridge configuration. Mount it with --bridge-extras.", s.Name)
		}
	}
}

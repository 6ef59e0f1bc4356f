package detect

import (
	"fmt"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/extras"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/textfile"
)

// VariableSource returns the flag or setting that controls a variable of the bridge, or "" if detection does not set
// the variable.
func VariableSource(name string) string {
	return map[string]string{
		DSNEnvVar: "--database-dsn", DatabaseUserEnvVar: "--database-user",
		PasswordFileEnvVar: "--database-password-secret", CAFileEnvVar: "--database-ca-secret",
		TableNamespaceEnvVar: "Clouddriver's sql.table-namespace", FiatURLEnvVar: "--fiat-url",
		AdvertiseAddressEnvVar: "--agent-address", AgentTLSNamesEnvVar: "--tls-name", RegistryEnvVar: "--registry",
		PullSecretEnvVar: "--image-pull-secret", HealthFailAfterEnvVar: "--fail-after", CacheModeEnvVar: "--cache-mode",
	}[name]
}

// resolveExtras takes the user's additions from --bridge-extras, or else from the installed bridges.
func (b *BridgeSettings) resolveExtras(s *sources, services []string) error {
	source := PreviousBridgeSource
	b.Extras = s.installedExtras(services)
	if b.HasExtrasFile = s.BridgeExtrasFile != ""; b.HasExtrasFile {
		installed := b.Extras.Names()
		if err := b.readExtras(s, services); err != nil {
			return report.InvalidOptionf("--bridge-extras: %v", err)
		}
		if err := s.checkReferences(b.Extras); err != nil {
			return err
		}
		source = "--bridge-extras"
		isKept := func(name string) bool { return slices.Contains(b.Extras.Names(), name) }
		if removed := slices.DeleteFunc(installed, isKept); len(removed) > 0 {
			s.Warn("The output removes these extras of the installed bridge, because %s omits them: %s.",
				s.BridgeExtrasFile, strings.Join(removed, ", "))
		}
	}
	if names := b.Extras.Names(); len(names) > 0 {
		s.RecordSetting("Bridge extras", strings.Join(names, ", "), source)
	} else if s.cluster == nil && s.PreviousBridge == nil && s.Recorded == nil && !b.HasExtrasFile {
		s.RecordDefault("Bridge extras", "none, replacing any installed ones", "--bridge-extras")
	}
	return nil
}

func (b *BridgeSettings) readExtras(s *sources, services []string) error {
	content, err := textfile.ReadBytes(s.BridgeExtrasFile)
	if err != nil {
		return err
	}
	if b.Extras, err = extras.Parse(s.BridgeExtrasFile, content); err != nil {
		return err
	}
	for _, v := range b.Extras.Env {
		if source := VariableSource(v.Name); source != "" {
			return fmt.Errorf("env: the command sets %s; use %s instead", v.Name, source)
		}
	}
	for _, m := range b.Extras.VolumeMounts {
		switch isListed := extras.FindVolume(b.Extras.Volumes, m.Name) != nil; {
		case isListed && s.isBaseVolume(services, m.Name):
			return fmt.Errorf("volumes: Clouddriver's pod already has the volume %s; rename yours, or remove it from "+
				"volumes to mount the existing one", m.Name)
		case !isListed && !s.isBaseVolume(services, m.Name) && !extras.IsGeneratedVolume(m.Name):
			return fmt.Errorf("volumeMounts: the volume %q for %s does not exist; add it to volumes", m.Name, m.MountPath)
		}
	}
	return nil
}

// isBaseVolume reports whether the base gives every pod with a bridge a volume that the bridge can mount.
func (s *sources) isBaseVolume(services []string, name string) bool {
	return !s.Standalone && s.InstallMethod != spinnaker.Halyard &&
		!slices.ContainsFunc(services, func(service string) bool {
			return extras.FindVolume(s.Base.DeclaredPod(service).Volumes, name) == nil
		})
}

// installedExtras combines the additions of all installed bridges. Whatever the base declares takes precedence, so
// that no copy hides a later change of the base.
func (s *sources) installedExtras(services []string) (all extras.Extras) {
	add := func(bridge corev1.Container, volumes []corev1.Volume) {
		bridge.Env = slices.DeleteFunc(slices.Clone(bridge.Env),
			func(v corev1.EnvVar) bool { return VariableSource(v.Name) != "" })
		all.Merge(extras.FromContainer(bridge, volumes))
	}
	for _, d := range slices.Backward(s.InstalledBridges) {
		bridge := spinnaker.FindContainer(d, spinnaker.BridgeContainerName).DeepCopy()
		bridge.VolumeMounts = slices.DeleteFunc(bridge.VolumeMounts, func(m corev1.VolumeMount) bool {
			// Halyard cannot mount a Secret twice, so the generated mount also replaces one at another path.
			return IsDatabaseMount(d, m) && (s.HasHalyardSidecar() || path.Dir(m.MountPath) == SecretsDirectory)
		})
		add(*bridge, d.Spec.Template.Spec.Volumes)
	}
	declared := s.Base.DeclaredPod(services[0])
	for _, c := range declared.Containers {
		if c.Name == spinnaker.BridgeContainerName {
			add(c, declared.Volumes)
		}
	}
	all.Volumes = slices.DeleteFunc(all.Volumes, func(v corev1.Volume) bool { return s.isBaseVolume(services, v.Name) })
	return all
}

// SecretsDirectory holds the generated mounts of the database's Secrets.
const SecretsDirectory = "/etc/fairlead-secrets"

// IsDatabaseMount reports whether a mount of an installed bridge is the Secret with its database password or CA.
func IsDatabaseMount(d *appsv1.Deployment, m corev1.VolumeMount) bool {
	b := PreviousBridge{deployment: d, Container: spinnaker.FindContainer(d, spinnaker.BridgeContainerName)}
	return slices.ContainsFunc([]string{PasswordFileEnvVar, CAFileEnvVar}, func(name string) bool {
		return b.secretKeyForFileVariable(name) != nil && path.Dir(b.envValue(name)) == path.Clean(m.MountPath)
	})
}

package detect

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

// sources holds the inputs of detection. Each part of a plan reads them, sets only its own fields, and reports where
// its values came from.
type sources struct {
	Options
	Target
	*report.Report
	// cluster and deployedSpinnaker are nil in offline mode.
	cluster               *clusterReader
	deployedSpinnaker     *spinnaker.Installation
	readSecretOrConfigMap spinnaker.SecretOrConfigMapReader
	// readDeployed ignores the base.
	readDeployed spinnaker.SecretOrConfigMapReader
	// clouddriverConfig is nil if --base is not set and the command runs offline.
	clouddriverConfig *spinnaker.SpringConfig
	configSource      string
	// deployedConfig is the running Clouddriver's configuration, or nil if it is unknown. A value that the installed
	// bridge shares with it was copied, and follows clouddriverConfig.
	deployedConfig *spinnaker.SpringConfig
	// recordedFlags are the flags whose values come from the record.
	recordedFlags []string
}

// checkBase checks that the flags fit the base, and finds the path from the output directory to the base.
func (s *sources) checkBase() error {
	if s.Base.Path == "" {
		return nil
	}
	if s.Method != "" && s.Method != spinnaker.Standalone && s.Method != s.Base.InstallMethod {
		return report.InvalidOptionf("--method %s does not match --base %s, which is for method %s; omit --method", s.Method, s.BasePath,
			s.Base.InstallMethod)
	}
	if s.ClusterSelection.Namespace != "" && s.Base.Namespace != "" &&
		s.ClusterSelection.Namespace != s.Base.Namespace {
		return report.InvalidOptionf("--namespace %s does not match --base %s, which installs Spinnaker in namespace %q; omit "+
			"--namespace", s.ClusterSelection.Namespace, s.BasePath, s.Base.Namespace)
	}
	output, err := ResolvePath(s.OutputDir)
	if err != nil {
		return report.InvalidOptionf("--output-dir: %v", err)
	}
	if s.Base.InstallMethod != spinnaker.Halyard && strings.HasPrefix(output, s.Base.Path+string(os.PathSeparator)) {
		return report.InvalidOptionf("--output-dir: %s is inside --base %s, and kustomize cannot include a parent directory; "+
			"specify a directory next to the base", s.OutputDir, s.BasePath)
	}
	if s.Base.InstallMethod != spinnaker.Halyard && s.Base.SpinnakerServiceYAML == nil {
		relative, err := filepath.Rel(output, s.Base.Path)
		if err != nil {
			return report.InvalidOptionf("--output-dir: %v; specify a directory on the same drive as --base", err)
		}
		s.RelativeBasePath = filepath.ToSlash(relative)
	}
	return nil
}

func (s *sources) resolveNamespace(ctx context.Context) (err error) {
	s.Namespace = cmp.Or(s.ClusterSelection.Namespace, s.Base.Namespace)
	source := "--namespace"
	if s.ClusterSelection.Namespace == "" {
		source = "--base"
	}
	if s.Cluster != nil {
		if s.cluster, err = newClusterReader(s.Cluster); err != nil {
			return err
		}
		selected := s.Namespace != ""
		if s.deployedSpinnaker, err = s.cluster.locateSpinnaker(ctx, cmp.Or(s.Namespace, s.Cluster.Namespace),
			selected); err != nil {
			return err
		}
		if !selected {
			s.Namespace, source = s.deployedSpinnaker.PrimaryClouddriver().Namespace, "Deployment "+
				s.deployedSpinnaker.PrimaryClouddriver().Name
		}
		s.Context = s.Cluster.Context
	}
	if s.Namespace == "" {
		s.Namespace = discovery.DefaultNamespace
		s.RecordDefault("Namespace", s.Namespace, "--namespace")
		return nil
	}
	s.RecordSetting("Namespace", s.Namespace, source)
	return nil
}

func (s *sources) resolveMethod() error {
	source := "--base"
	s.InstallMethod = s.Base.InstallMethod
	if s.Method != "" && s.Method != spinnaker.Standalone {
		s.InstallMethod, source = s.Method, "--method"
	}
	if s.deployedSpinnaker != nil {
		d := s.deployedSpinnaker.PrimaryClouddriver()
		detected := spinnaker.DetectInstallMethod(d)
		// Allow a kustomization as the base even if the Deployment has Halyard's labels, because the kustomization may
		// contain manifests that were exported from Halyard.
		exported := detected == spinnaker.Halyard && s.Base.InstallMethod == spinnaker.Kustomize
		if s.InstallMethod != "" && s.InstallMethod != detected && !exported {
			return report.InvalidOptionf("%s selects method %s, but Deployment %s in namespace %q needs method %s; correct %s or "+
				"--context, or pass --offline", source, s.InstallMethod, d.Name, s.Namespace, detected, source)
		}
		if s.InstallMethod == "" {
			s.InstallMethod, source = detected, "Deployment "+d.Name
		}
	}
	if s.InstallMethod == "" {
		s.InstallMethod = spinnaker.Kustomize
		flag := "--method"
		if s.Method == spinnaker.Standalone {
			flag = "--base"
		}
		s.RecordDefault("Method", string(s.InstallMethod), flag)
	} else {
		s.RecordSetting("Method", string(s.InstallMethod), source)
	}
	switch {
	case s.Method == spinnaker.Standalone:
		s.Standalone = true
		s.RecordSetting("Bridges", "standalone Deployment", "--method")
	case s.Method == "" && s.PreviousBridge.IsStandalone():
		s.Standalone = true
		s.RecordSetting("Bridges", "standalone Deployment", PreviousBridgeSource)
	}
	if s.PreviousBridge != nil && s.PreviousBridge.IsStandalone() != s.Standalone {
		s.RequireReview("The new bridges have a different Service from the installed ones. Point agents at the new Service, " +
			"and delete the resources of the installed bridges afterward.")
	}
	return nil
}

// readConfig reads Clouddriver's configuration. The base takes precedence over the cluster, because applying the output
// also applies the base.
func (s *sources) readConfig(ctx context.Context) (err error) {
	cache := map[spinnaker.ObjectRef]map[string][]byte{}
	s.readSecretOrConfigMap = func(ref spinnaker.ObjectRef) (data map[string][]byte, err error) {
		if data, ok := s.Base.SecretsAndConfigMaps[ref]; ok {
			return data, nil
		}
		return s.readDeployed(ref)
	}
	s.readDeployed = func(ref spinnaker.ObjectRef) (_ map[string][]byte, err error) {
		if s.cluster != nil && cache[ref] == nil {
			cache[ref], err = s.cluster.getData(ctx, s.Namespace, ref)
		}
		return cache[ref], err
	}
	s.Spinnaker, s.configSource = cmp.Or(s.Base.Spinnaker, s.deployedSpinnaker), s.BasePath
	if s.Spinnaker != nil && s.Spinnaker == s.deployedSpinnaker {
		s.configSource = fmt.Sprintf("namespace %q", s.Namespace)
	}
	if s.deployedSpinnaker != nil && s.PreviousBridge != nil {
		s.deployedConfig, err = spinnaker.ReadDeploymentConfig(s.deployedSpinnaker.PrimaryClouddriver(),
			s.readDeployed)
		// Other errors mean that the deployed configuration is invalid, which the base may fix.
		if report.HasReason(err, report.Unreachable) {
			return err
		}
	}
	switch {
	case s.Spinnaker != nil && s.Base.Halyard != nil:
		s.configSource = s.BasePath
		s.clouddriverConfig, err = s.Base.PendingConfig(s.Spinnaker.PrimaryClouddriver(), s.readSecretOrConfigMap)
	case s.Spinnaker != nil:
		s.clouddriverConfig, err = spinnaker.ReadDeploymentConfig(s.Spinnaker.PrimaryClouddriver(),
			s.readSecretOrConfigMap)
	case s.Base.Halyard != nil:
		s.clouddriverConfig, err = s.Base.Halyard.SpringConfig(s.readSecretOrConfigMap)
	}
	return err
}

// checkSpringConfigImport verifies that Clouddriver loads profiles from the subdirectories of its configuration
// directory, because Fairlead's profiles are mounted in a subdirectory.
func (s *sources) checkSpringConfigImport() error {
	const location = spinnaker.ConfigDirectory + "/*/"
	if s.clouddriverConfig == nil || s.InstallMethod != spinnaker.Kustomize {
		return nil
	}
	for _, key := range []string{"import", "additional-location", "location"} {
		for _, values := range []map[string]spinnaker.SpringProperty{s.clouddriverConfig.FileProperties,
			s.clouddriverConfig.Overrides} {
			if strings.Contains(values[spinnaker.NormalizeKey("spring.config."+key)].Text, location) {
				return nil
			}
		}
	}
	return fmt.Errorf("the Clouddriver in %s would not load the plugin's settings from a subdirectory; add "+
		`"spring.config.import: optional:file:%s" to spinnaker.yml, as spinnaker-kustomize does`, s.configSource, location)
}

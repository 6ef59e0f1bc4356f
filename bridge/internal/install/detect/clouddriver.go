package detect

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/halfiles"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
)

const pluginsPathSetting = "spinnaker.extensibility.plugins-root-path"

// ClouddriverSettings describes the Clouddriver services that load the plugin.
type ClouddriverSettings struct {
	Services []string
	// PluginsDirectory is Clouddriver's plugins-root-path after the install.
	PluginsDirectory string
	// CustomPluginsPath is the plugin directory that the user has configured, which Fairlead shares with other plugins.
	// It is empty if the user has configured none.
	CustomPluginsPath string
	// SetsPluginsPath is true if an operator's profile must set PluginsDirectory.
	SetsPluginsPath bool
	HasOtherPlugins bool
	// SettingsOutsideBase are the deployed settings that come from an earlier output.
	SettingsOutsideBase []halfiles.Setting
	// DeployedOwner is the SpinnakerService in the cluster. It is nil except in an upgrade with an operator.
	DeployedOwner *yaml.Node
}

func (c *ClouddriverSettings) resolveServices(s *sources) error {
	source := s.configSource
	switch {
	case s.Base.Halyard != nil:
		c.Services, source = s.Base.Halyard.ClouddriverServices(), "--base"
	case s.Spinnaker != nil:
		for _, d := range s.Spinnaker.Clouddrivers {
			c.Services = append(c.Services, spinnaker.ServiceName(d))
		}
	case s.SplitClouddriver == nil:
		c.Services = []string{"clouddriver"}
		// The operator's component works whether or not Clouddriver is split.
		if s.InstallMethod != spinnaker.Operator {
			s.RecordDefault("Clouddriver", "not split", "--split-clouddriver")
		}
		return nil
	case *s.SplitClouddriver:
		c.Services, source = spinnaker.SplitClouddriverServices(), "--split-clouddriver"
	default:
		c.Services, source = []string{"clouddriver"}, "--split-clouddriver"
	}
	isSplit := len(c.Services) > 1 || c.Services[0] != "clouddriver"
	if s.SplitClouddriver != nil && *s.SplitClouddriver != isSplit {
		return report.InvalidOptionf("--split-clouddriver=%t does not match %s, which has the services %s; omit the flag", *s.SplitClouddriver,
			source, strings.Join(c.Services, ", "))
	}
	s.RecordSetting("Clouddriver", strings.Join(c.Services, ", "), source)
	return nil
}

func (c *ClouddriverSettings) resolvePlugins(s *sources) error {
	plugins := spinnaker.SpringProperty{Text: s.PluginsRootPath, Origin: "--plugins-root-path"}
	if plugins.Text == "" && s.clouddriverConfig != nil {
		if plugins = s.clouddriverConfig.Get(pluginsPathSetting); s.clouddriverConfig.Err != nil {
			return fmt.Errorf("%w; pass --plugins-root-path", s.clouddriverConfig.Err)
		}
	}
	if c.PluginsDirectory = halyardPluginsPath; s.InstallMethod == spinnaker.Kustomize {
		c.PluginsDirectory = kustomizePluginsPath
	}
	if plugins.Text != "" {
		// Clouddriver's images have no working directory, so a relative path starts at the root.
		c.CustomPluginsPath = path.Join("/", plugins.Text)
		c.PluginsDirectory = c.CustomPluginsPath
		s.RecordSetting("Plugin directory", c.CustomPluginsPath, plugins.Origin)
	} else if s.clouddriverConfig == nil {
		s.RecordDefault("Plugin directory", c.PluginsDirectory, "--plugins-root-path")
	}
	c.SetsPluginsPath = plugins.Text != "" || s.cluster != nil || s.offlineRecord().Clouddriver.SetsPluginsRootPath
	c.warnAboutMovedPlugins(s)
	c.HasOtherPlugins = s.clouddriverConfig.EnablesOtherPlugins()
	return nil
}

// warnAboutMovedPlugins warns if the recorded plugin directory overrides another one in Clouddriver's configuration.
func (c *ClouddriverSettings) warnAboutMovedPlugins(s *sources) {
	if !slices.Contains(s.recordedFlags, "--plugins-root-path") || s.clouddriverConfig == nil {
		return
	}
	configured := s.clouddriverConfig.IgnoringErrors().Get(pluginsPathSetting).Text
	if configured != "" && path.Join("/", configured) != c.PluginsDirectory {
		s.Warn("The output keeps the plugin directory %s, which differs from Clouddriver's %s. To change it, pass --plugins-root-path.",
			c.PluginsDirectory, pluginsPathSetting)
	}
}

func (c *ClouddriverSettings) findSettingsOutsideBase(s *sources) error {
	if s.deployedConfig == nil {
		return nil
	}
	files, err := spinnaker.MountedProfiles(s.deployedSpinnaker.PrimaryClouddriver(), s.readDeployed)
	if err != nil {
		return err
	}
	names := map[spinnaker.Method][]string{
		spinnaker.Kustomize: {"fairlead/clouddriver.yml", "fairlead/spinnaker.yml"},
		spinnaker.Operator:  {"clouddriver-local.yml", "spinnaker-local.yml"},
	}
	for _, name := range names[s.InstallMethod] {
		documents, _ := yamledit.ParseUserFile(name, files[name].Content) // An invalid profile has no settings.
		for _, setting := range halfiles.Settings(documents...) {
			_, isInBase := s.clouddriverConfig.FileProperties[spinnaker.NormalizeKey(setting.Name)]
			// The operator adds Archaius settings to every profile.
			if !isInBase && !strings.HasPrefix(setting.Name, "archaius.") {
				c.SettingsOutsideBase = append(c.SettingsOutsideBase, setting)
			}
		}
	}
	return nil
}

// readDeployedOwner reads the SpinnakerService. Only its patches distinguish a user's edits of Clouddriver's container
// from what Halyard generates. The install does not depend on them, so it does not require the permission.
func (c *ClouddriverSettings) readDeployedOwner(ctx context.Context, s *sources) error {
	if s.InstallMethod != spinnaker.Operator || s.PreviousBridge == nil || s.deployedSpinnaker == nil {
		return nil
	}
	owner := metav1.GetControllerOf(s.deployedSpinnaker.PrimaryClouddriver())
	if owner == nil {
		return nil
	}
	var object map[string]any
	request := s.cluster.client.Get().AbsPath("/apis", owner.APIVersion).Namespace(s.Namespace).
		Resource("spinnakerservices").Name(owner.Name)
	found, err := s.cluster.doRequest(ctx, request, "get spinnakerservices/"+owner.Name, &object)
	switch {
	case found:
		c.DeployedOwner, err = yamledit.FromObject(object)
	case err == nil || report.HasReason(err, report.Denied):
		s.RequireReview("Cannot read SpinnakerService %s, so the output may revert edits of Clouddriver's container. "+
			"Check the diff, or ask for permission to get spinnakerservices.", owner.Name)
		return nil
	}
	return err
}

// Package detect builds the Plan of an install from the options, the base and the cluster, and modifies none of them.
//
// A failed request to the cluster is an error and never causes a fallback to a default. The report lists every default
// that was used.
package detect

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/shell"
)

const (
	BridgeConfigFile = "fairlead-bridge.yml"

	halyardPluginsPath   = "/opt/clouddriver/plugins"
	kustomizePluginsPath = "/opt/clouddriver/lib/plugins"

	// DefaultClouddriverUID is the user ID that Clouddriver's images run as.
	DefaultClouddriverUID = 10111
)

// Plan is the result of detection, from which the output files are generated. It holds only data, and must not be
// modified.
type Plan struct {
	Target
	// Registry, OutputDir and BasePath are the values of the flags.
	Registry, OutputDir, BasePath string

	Clouddriver   ClouddriverSettings
	Bridge        BridgeSettings
	Security      SecurityContext
	EncryptionKey EncryptionKey
	Cache         CacheSettings
	Database      DatabaseSettings
	AgentAccess   AgentAccess
	Istio         IstioSettings
	DeckPlugin    bool
	// LacksGate is true if Spinnaker is known to have no Gate Deployment.
	LacksGate bool
	// SpreadsPods is true if the record asks for a constraint that spreads Clouddriver's pods across nodes.
	SpreadsPods bool
}

// Target is the Spinnaker to which Fairlead is added.
type Target struct {
	selection discovery.ClusterSelection
	Namespace string
	Base      spinnaker.Base
	// RelativeBasePath leads from the output directory to the base. It is set only if the base is a kustomization.
	RelativeBasePath string
	// InstallMethod is the tool that installed Spinnaker. It is never Standalone, which has its own field.
	InstallMethod spinnaker.Method
	Standalone    bool
	// Spinnaker holds Spinnaker's Deployments. They come from the base if it has any, and otherwise from the cluster.
	// The field is nil if neither has Deployments.
	Spinnaker *spinnaker.Installation
	// PreviousBridge is the bridge that is already installed. It is nil if neither the cluster nor Halyard's
	// configuration has one.
	PreviousBridge *PreviousBridge
	// DeployedClouddrivers are the Deployments in the cluster. There are none in offline mode.
	DeployedClouddrivers []*appsv1.Deployment
	// InstalledBridges are the Deployments whose bridges the output replaces.
	InstalledBridges []*appsv1.Deployment
	// Recorded is the record of the earlier output that this run updates, or nil.
	Recorded *Record
}

// Run detects the settings for valid options. It adds their sources, warnings and prerequisites to result.
func Run(ctx context.Context, options Options, result *report.Report) (Plan, error) {
	base, err := spinnaker.LoadBase(ctx, options.BasePath)
	if err != nil {
		return Plan{}, err
	}
	s := &sources{Options: options, Target: Target{selection: options.ClusterSelection, Base: base}, Report: result}
	if err := s.applyRecord(); err != nil {
		return Plan{}, err
	}
	p := Plan{Registry: s.Registry, OutputDir: s.OutputDir, BasePath: s.BasePath}
	for _, step := range []func() error{
		s.checkBase,
		func() error { return s.resolveNamespace(ctx) },
		s.findInstalledBridges,
		s.resolveMethod,
		func() error { return s.readConfig(ctx) },
		func() error { return p.Clouddriver.resolveServices(s) },
		func() error { return p.EncryptionKey.resolve(ctx, s) },
		func() error { return p.Bridge.readConfig(s) },
		func() error { return p.Cache.resolve(s, p.Bridge.Config) },
		func() error { return p.Database.resolve(s, p.Cache, p.EncryptionKey.AlreadyExists) },
		func() error { return p.Security.resolve(ctx, s, p.Clouddriver.Services[0]) },
		func() error { return p.Bridge.resolveFiatURL(s) },
		func() error { return p.Clouddriver.resolvePlugins(s) },
		func() error { return p.Bridge.resolvePullSecrets(ctx, s) },
		func() error {
			p.Bridge.resolveHealthFailAfter(s)
			return p.AgentAccess.resolve(ctx, s, p.Bridge.Config)
		},
		func() (err error) {
			p.DeckPlugin, err = s.resolveDeckPlugin()
			return err
		},
		func() error { return p.Istio.resolve(ctx, s, &p) },
		func() error { return p.Bridge.resolveExtras(s, p.Clouddriver.Services) },
		func() error { return p.Bridge.resolveCPULimit(ctx, s, p.Clouddriver.Services[0]) },
		func() error { return p.Clouddriver.findSettingsOutsideBase(s) },
		func() error { return p.Clouddriver.readDeployedOwner(ctx, s) },
		s.checkSpringConfigImport,
	} {
		if err := step(); err != nil {
			return Plan{}, err
		}
		if s.clouddriverConfig != nil && s.clouddriverConfig.Err != nil {
			return Plan{}, s.clouddriverConfig.Err
		}
	}
	s.reportRecordedFlags()
	p.Target, p.LacksGate = s.Target, s.lacksGate()
	p.SpreadsPods = s.Recorded != nil && s.Recorded.Clouddriver.SpreadsPods
	return p, nil
}

// OmitsNamespace reports whether the resources in the base have no namespace, so that kubectl supplies it. The
// generated resources must then also omit the namespace, because kustomize resolves references only within one
// namespace.
func (t Target) OmitsNamespace() bool {
	return t.Base.Path != "" && t.InstallMethod != spinnaker.Halyard && t.Base.Namespace == ""
}

// HasHalyardSidecar reports whether Halyard deploys the bridge.
func (t Target) HasHalyardSidecar() bool {
	return t.InstallMethod == spinnaker.Halyard && !t.Standalone
}

// ClusterArgs returns the arguments that select the same cluster as this run. prefix starts the name of each flag.
func (t Target) ClusterArgs(prefix string) (args []string) {
	if t.selection.KubeconfigPath != "" {
		args = append(args, "--"+prefix+"kubeconfig", t.selection.KubeconfigPath)
	}
	if t.selection.Context != "" {
		args = append(args, "--"+prefix+"context", t.selection.Context)
	}
	return args
}

// WithContext returns a copy that selects a context, even if the kubeconfig's current context changes.
func (t Target) WithContext(name string) Target {
	t.selection.Context = name
	return t
}

// clusterFlags returns ClusterArgs for a shell, each with a leading space.
func (t Target) clusterFlags(prefix string) (flags string) {
	for _, arg := range t.ClusterArgs(prefix) {
		flags += " " + shell.Quote(arg)
	}
	return flags
}

// KubectlCommand returns the "kubectl" command with the flags that select the cluster, and optionally the namespace.
func (t Target) KubectlCommand(namespaced bool) string {
	if namespaced {
		return "kubectl" + t.clusterFlags("") + " -n " + t.Namespace
	}
	return "kubectl" + t.clusterFlags("")
}

// CLIPrefix returns the "fairlead" command with the flags that select the new bridges. It uses the --bridge- form of
// the flags, because "agent join" has its own --namespace flag.
func (t Target) CLIPrefix() string {
	if t.Namespace != discovery.DefaultNamespace {
		return "fairlead" + t.clusterFlags("bridge-") + " --bridge-namespace " + t.Namespace
	}
	return "fairlead" + t.clusterFlags("bridge-")
}

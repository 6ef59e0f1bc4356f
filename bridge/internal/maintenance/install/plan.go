package install

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/maintenance/discovery"
)

const (
	bridgeConfigMap  = "fairlead-bridge-config"
	bridgeConfigFile = "fairlead-bridge.yml"

	halyardPluginsPath   = "/opt/clouddriver/plugins"
	kustomizePluginsPath = "/opt/clouddriver/lib/plugins"

	// defaultClouddriverUID is the user ID that Clouddriver's images run as.
	defaultClouddriverUID = 10111
)

// plan holds the options and the detected settings from which the output files are generated.
type plan struct {
	Options
	base baseConfig
	// cluster and deployedSpinnaker are nil in offline mode.
	cluster           *clusterReader
	deployedSpinnaker *spinnakerInstallation
	// previousBridge is the bridge that is already installed. It is nil on a first install and in offline mode.
	previousBridge        *previousBridge
	readSecretOrConfigMap secretOrConfigMapReader

	// installMethod is the tool that installed Spinnaker. It is never Standalone; the standalone field records that
	// choice.
	installMethod Method
	standalone    bool
	namespace     string
	// spinnaker holds Spinnaker's Deployments. They come from the base if it has any, and otherwise from the cluster.
	// The field is nil if neither has Deployments. clouddriverConfig is nil if --base is not set and the command runs
	// offline.
	spinnaker         *spinnakerInstallation
	clouddriverConfig *springConfig
	configSource      string

	clouddriverServices []string
	// customPluginsPath is the plugin directory that the user has configured, which Fairlead shares with other plugins.
	// It is empty if the user has configured none.
	customPluginsPath string
	openShift         bool
	// runAsUser, runAsGroup and fsGroup are copied from Clouddriver's security context. Each is nil if Clouddriver does
	// not set it.
	runAsUser, runAsGroup, fsGroup *int64
	fiatURL, pullSecret            string
	// healthFailAfter is the value of healthFailAfterEnvVar. It is empty if the output does not set the variable.
	healthFailAfter string
	// bridgeConfig is the content of the bridge configuration file to install. It is nil if the default configuration
	// is installed.
	bridgeConfig  []byte
	encryptionKey encryptionKey
	cache         cacheSettings
	database      databaseSettings
	agentAccess   agentAccess

	result Result
	// prerequisites are the steps that the user must complete before applying the output.
	prerequisites []Step
}

func newPlan(ctx context.Context, options Options) (p *plan, err error) {
	p = &plan{Options: options}
	if p.base, err = loadBase(p.BasePath); err != nil {
		return nil, err
	}
	for _, step := range []func() error{
		p.checkBase,
		func() error { return p.resolveNamespace(ctx) },
		p.resolveMethod,
		func() error { return p.readConfig(ctx) },
		p.resolveClouddriverServices,
		func() error { return p.resolveKey(ctx) },
		p.readBridgeConfig,
		p.resolveCacheMode,
		p.resolveDatabase,
		func() error { return p.resolveUserAndGroupIDs(ctx) },
		p.resolveRemainingSettings,
		p.resolveHealthFailAfter,
		func() error { return p.resolveAgentAccess(ctx) },
	} {
		if err := step(); err != nil {
			return nil, err
		}
		if p.clouddriverConfig != nil && p.clouddriverConfig.err != nil {
			return nil, p.clouddriverConfig.err
		}
	}
	return p, nil
}

// recordSetting records a setting and where its value came from.
func (p *plan) recordSetting(setting, value, source string) {
	p.result.Settings = append(p.result.Settings, Setting{Name: setting, Value: value, Source: source})
}

// recordDefault records a default and the flag that overrides it.
func (p *plan) recordDefault(setting, value, flag string) {
	p.result.Settings = append(p.result.Settings,
		Setting{Name: setting, Value: value, Source: "assumed; override with " + flag, IsDefault: true})
}

func (p *plan) warn(format string, args ...any) {
	p.result.Warnings = append(p.result.Warnings, fmt.Sprintf(format, args...))
}

func (p *plan) checkBase() error {
	if p.base.path == "" {
		return nil
	}
	if p.Method != "" && p.Method != Standalone && p.Method != p.base.installMethod {
		return invalidOptionf("--method %s does not match --base %s, which is for method %s; omit --method", p.Method, p.BasePath,
			p.base.installMethod)
	}
	if p.ClusterSelection.Namespace != "" && p.base.namespace != "" &&
		p.ClusterSelection.Namespace != p.base.namespace {
		return invalidOptionf("--namespace %s does not match --base %s, which installs Spinnaker in namespace %q; omit "+
			"--namespace", p.ClusterSelection.Namespace, p.BasePath, p.base.namespace)
	}
	output, err := resolvePath(p.OutputDir)
	if err != nil {
		return invalidOptionf("--output-dir: %v", err)
	}
	if p.base.installMethod != Halyard && strings.HasPrefix(output, p.base.path+string(os.PathSeparator)) {
		return invalidOptionf("--output-dir: %s is inside --base %s, and kustomize cannot include a parent directory; "+
			"specify a directory next to the base", p.OutputDir, p.BasePath)
	}
	return nil
}

func (p *plan) resolveNamespace(ctx context.Context) (err error) {
	p.namespace = cmp.Or(p.ClusterSelection.Namespace, p.base.namespace)
	source := "--namespace"
	if p.ClusterSelection.Namespace == "" {
		source = "--base"
	}
	if p.Cluster != nil {
		if p.cluster, err = newClusterReader(p.Cluster); err != nil {
			return err
		}
		selected := p.namespace != ""
		if p.deployedSpinnaker, err = p.cluster.locateSpinnaker(ctx, cmp.Or(p.namespace, p.Cluster.Namespace),
			selected); err != nil {
			return err
		}
		if !selected {
			p.namespace, source = p.deployedSpinnaker.primaryClouddriver().Namespace, "Deployment "+
				p.deployedSpinnaker.primaryClouddriver().Name
		}
		p.previousBridge = findPreviousBridge(p.deployedSpinnaker)
		p.result.Context = p.Cluster.Context
	}
	if p.namespace == "" {
		p.namespace = discovery.DefaultNamespace
		p.recordDefault("Namespace", p.namespace, "--namespace")
		return nil
	}
	p.recordSetting("Namespace", p.namespace, source)
	return nil
}

func (p *plan) resolveMethod() error {
	source := "--base"
	p.installMethod = p.base.installMethod
	if p.Method != "" && p.Method != Standalone {
		p.installMethod, source = p.Method, "--method"
	}
	if p.deployedSpinnaker != nil {
		d := p.deployedSpinnaker.primaryClouddriver()
		detected := detectInstallMethod(d)
		// Allow a kustomization as the base even if the Deployment has Halyard's labels, because the kustomization may
		// contain manifests that were exported from Halyard.
		exported := detected == Halyard && p.base.installMethod == Kustomize
		if p.installMethod != "" && p.installMethod != detected && !exported {
			return invalidOptionf("%s selects method %s, but Deployment %s in namespace %q needs method %s; correct %s or "+
				"--context, or pass --offline", source, p.installMethod, d.Name, p.namespace, detected, source)
		}
		if p.installMethod == "" {
			p.installMethod, source = detected, "Deployment "+d.Name
		}
	}
	if p.installMethod == "" {
		p.installMethod = Kustomize
		flag := "--method"
		if p.Method == Standalone {
			flag = "--base"
		}
		p.recordDefault("Method", string(p.installMethod), flag)
	} else {
		p.recordSetting("Method", string(p.installMethod), source)
	}
	switch {
	case p.Method == Standalone:
		p.standalone = true
		p.recordSetting("Bridges", "standalone Deployment", "--method")
	case p.Method == "" && p.previousBridge.isStandalone():
		p.standalone = true
		p.recordSetting("Bridges", "standalone Deployment", previousBridgeSource)
	}
	if p.previousBridge != nil && p.previousBridge.isStandalone() != p.standalone {
		p.warn("The new bridges have a different Service from the installed ones. Point agents at the new Service, " +
			"and delete the resources of the installed bridges afterward.")
	}
	return nil
}

// readConfig reads Clouddriver's configuration. If the base is a kustomization, it takes precedence over the cluster,
// because applying the output also applies the base. With Halyard or an operator, the cluster takes precedence, because
// only the cluster has the profiles that Halyard generates.
func (p *plan) readConfig(ctx context.Context) (err error) {
	cache := map[objectRef]map[string][]byte{}
	p.readSecretOrConfigMap = func(ref objectRef) (data map[string][]byte, err error) {
		if data, ok := p.base.secretsAndConfigMaps[ref]; ok || p.cluster == nil {
			return data, nil
		}
		if cache[ref] == nil {
			cache[ref], err = p.cluster.getData(ctx, p.namespace, ref)
		}
		return cache[ref], err
	}
	p.spinnaker, p.configSource = cmp.Or(p.base.spinnaker, p.deployedSpinnaker), p.BasePath
	if p.spinnaker != nil && p.spinnaker == p.deployedSpinnaker {
		p.configSource = fmt.Sprintf("namespace %q", p.namespace)
	}
	switch {
	case p.spinnaker != nil:
		p.clouddriverConfig, err = readDeploymentConfig(p.spinnaker.primaryClouddriver(), p.readSecretOrConfigMap)
	case p.base.halyard != nil:
		p.clouddriverConfig, err = p.base.halyard.springConfig(p.readSecretOrConfigMap)
	}
	return err
}

func (p *plan) resolveClouddriverServices() error {
	source := p.configSource
	switch {
	case p.base.halyard != nil:
		p.clouddriverServices, source = p.base.halyard.clouddriverServices(), "--base"
	case p.spinnaker != nil:
		for _, d := range p.spinnaker.clouddrivers {
			p.clouddriverServices = append(p.clouddriverServices, serviceName(d))
		}
	case p.SplitClouddriver == nil:
		p.clouddriverServices = []string{"clouddriver"}
		if p.installMethod != Operator { // The operator's component works whether or not Clouddriver is split.
			p.recordDefault("Clouddriver", "not split", "--split-clouddriver")
		}
		return nil
	case *p.SplitClouddriver:
		p.clouddriverServices, source = splitClouddriverServices(), "--split-clouddriver"
	default:
		p.clouddriverServices, source = []string{"clouddriver"}, "--split-clouddriver"
	}
	if p.SplitClouddriver != nil && *p.SplitClouddriver != p.isClouddriverSplit() {
		return invalidOptionf("--split-clouddriver=%t does not match %s, which has the services %s; omit the flag", *p.SplitClouddriver,
			source, strings.Join(p.clouddriverServices, ", "))
	}
	p.recordSetting("Clouddriver", strings.Join(p.clouddriverServices, ", "), source)
	return nil
}

func (p *plan) isClouddriverSplit() bool {
	return len(p.clouddriverServices) > 1 || p.clouddriverServices[0] != "clouddriver"
}

func (p *plan) resolveUserAndGroupIDs(ctx context.Context) (err error) {
	const setting = "User ID"
	source := "--openshift"
	if p.OpenShift != nil {
		p.openShift = *p.OpenShift
	} else if p.cluster != nil {
		if p.openShift, err = p.cluster.isOpenShift(ctx); err != nil {
			return err
		}
		source = "API group security.openshift.io"
	}
	if p.openShift {
		p.recordSetting(setting, "assigned by OpenShift", source)
		return nil
	}
	switch {
	case p.spinnaker != nil:
		d := p.spinnaker.primaryClouddriver()
		pod := cmp.Or(d.Spec.Template.Spec.SecurityContext, &corev1.PodSecurityContext{})
		container := cmp.Or(mainContainer(d).SecurityContext, &corev1.SecurityContext{})
		p.runAsUser, p.runAsGroup = cmp.Or(container.RunAsUser, pod.RunAsUser), cmp.Or(container.RunAsGroup,
			pod.RunAsGroup)
		p.fsGroup, source = pod.FSGroup, "Deployment "+d.Name
	case p.base.halyard != nil:
		settings := nodeAt(rootNode(p.base.halyard.serviceSettings[p.clouddriverServices[0]]), "kubernetes",
			"securityContext")
		p.runAsUser, p.fsGroup = parseID(scalarAt(settings, "runAsUser")), parseID(scalarAt(settings, "fsGroup"))
		source = "service settings in --base"
	}
	switch {
	case p.runAsUser != nil && *p.runAsUser != 0:
		p.recordSetting(setting, strconv.FormatInt(*p.runAsUser, 10), source)
	case p.runAsUser != nil:
		// Clouddriver runs as root. Use the default user, because Fairlead's containers never run as root. Clouddriver
		// can still read their files.
		p.runAsUser, p.runAsGroup = nil, nil
		p.recordSetting(setting, strconv.Itoa(defaultClouddriverUID), "Clouddriver runs as root")
	case p.cluster != nil || p.OpenShift != nil:
		p.recordSetting(setting, strconv.Itoa(defaultClouddriverUID), "the default of Clouddriver's images")
	default:
		p.recordDefault(setting, strconv.Itoa(defaultClouddriverUID), "--openshift")
	}
	return nil
}

func parseID(text string) *int64 {
	id, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return nil
	}
	return &id
}

// resolveRemainingSettings resolves Fiat's URL, the plugin directory and the pull secret.
func (p *plan) resolveRemainingSettings() error {
	fiat := springProperty{text: p.FiatURL, origin: "--fiat-url"}
	if fiat.text == "" {
		fiat = springProperty{text: p.previousBridge.envValue(fiatURLEnvVar), origin: previousBridgeSource}
	}
	if fiat.text == "" && p.clouddriverConfig != nil {
		if fiat = p.clouddriverConfig.get("services.fiat.baseUrl"); p.clouddriverConfig.err != nil {
			return fmt.Errorf("%w; pass --fiat-url", p.clouddriverConfig.err)
		}
	}
	if p.fiatURL = fiat.text; p.fiatURL != "" {
		p.recordSetting("Fiat", p.fiatURL, fiat.origin)
	} else {
		if p.fiatURL = "http://spin-fiat:7003"; p.installMethod == Kustomize {
			p.fiatURL = "http://fiat:7003"
		}
		p.recordDefault("Fiat", p.fiatURL, "--fiat-url")
	}

	plugins := springProperty{text: p.PluginsRootPath, origin: "--plugins-root-path"}
	if plugins.text == "" && p.clouddriverConfig != nil {
		if plugins = p.clouddriverConfig.get("spinnaker.extensibility.plugins-root-path"); p.clouddriverConfig.err != nil {
			return fmt.Errorf("%w; pass --plugins-root-path", p.clouddriverConfig.err)
		}
	}
	if plugins.text != "" {
		// Clouddriver's images have no working directory, so a relative path starts at the root.
		p.customPluginsPath = path.Join("/", plugins.text)
		p.recordSetting("Plugin directory", p.customPluginsPath, plugins.origin)
	} else if p.clouddriverConfig == nil {
		p.recordDefault("Plugin directory", p.pluginsDirectory(), "--plugins-root-path")
	}

	if p.pullSecret = p.ImagePullSecret; p.pullSecret != "" {
		p.recordSetting("Image pull secret", p.pullSecret, "--image-pull-secret")
	} else if p.pullSecret = p.previousBridge.envValue(pullSecretEnvVar); p.pullSecret != "" {
		p.recordSetting("Image pull secret", p.pullSecret, previousBridgeSource)
	}
	return nil
}

// pluginsDirectory returns Clouddriver's plugins-root-path after the install.
func (p *plan) pluginsDirectory() string {
	if p.installMethod == Kustomize {
		return cmp.Or(p.customPluginsPath, kustomizePluginsPath)
	}
	return cmp.Or(p.customPluginsPath, halyardPluginsPath)
}

// warnAboutHiddenPlugins adds a warning if Clouddriver has other plugins enabled. It is called when the output mounts
// an empty volume at the plugin directory, which hides any plugins in Clouddriver's image.
func (p *plan) warnAboutHiddenPlugins() {
	if p.clouddriverConfig == nil {
		return
	}
	for _, key := range p.clouddriverConfig.keysWithPrefix("spinnaker.extensibility.plugins") {
		if strings.HasSuffix(key, "enabled") && !strings.Contains(key, normalizeKey("Fairlead.Bridge")) &&
			p.clouddriverConfig.ignoringErrors().isTrue(key) {
			p.warn("Clouddriver has other plugins, and will load plugins from a new volume at %s. Plugins that it "+
				"downloads keep working. Plugins in its image must be copied there by an init container.",
				p.pluginsDirectory())
			return
		}
	}
}

func (p *plan) readBridgeConfig() (err error) {
	const setting = "Bridge configuration"
	if p.BridgeConfigFile != "" {
		if p.bridgeConfig, err = os.ReadFile(p.BridgeConfigFile); err == nil {
			_, err = parseUserYAML(p.BridgeConfigFile, p.bridgeConfig)
		}
		if err != nil {
			return invalidOptionf("--bridge-config: %v; specify a %s file", err, bridgeConfigFile)
		}
		p.recordSetting(setting, p.BridgeConfigFile, "--bridge-config")
		return nil
	}
	data, err := p.readSecretOrConfigMap(objectRef{configMapKind, bridgeConfigMap})
	if p.bridgeConfig = data[bridgeConfigFile]; p.bridgeConfig != nil {
		p.recordSetting(setting, "copied unchanged", "ConfigMap "+bridgeConfigMap)
	} else if p.cluster == nil {
		p.recordDefault(setting, "default, replacing any installed one", "--bridge-config")
	}
	return err
}

package install

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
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

// plan is the result of detection, from which the output files are generated. It holds only data, and must not be
// modified.
type plan struct {
	target
	// Registry, OutputDir and BasePath are the values of the flags.
	Registry, OutputDir, BasePath string
	isOffline                     bool

	clouddriver   clouddriverSettings
	bridge        bridgeSettings
	security      securityContext
	encryptionKey encryptionKey
	cache         cacheSettings
	database      databaseSettings
	agentAccess   agentAccess
}

// target is the Spinnaker to which Fairlead is added.
type target struct {
	selection discovery.ClusterSelection
	namespace string
	base      baseConfig
	// relativeBasePath leads from the output directory to the base. It is set only if the base is a kustomization.
	relativeBasePath string
	// installMethod is the tool that installed Spinnaker. It is never Standalone, which has its own field.
	installMethod Method
	standalone    bool
	// spinnaker holds Spinnaker's Deployments. They come from the base if it has any, and otherwise from the cluster.
	// The field is nil if neither has Deployments.
	spinnaker *spinnakerInstallation
	// previousBridge is the bridge that is already installed. It is nil on a first install and in offline mode.
	previousBridge *previousBridge
}

// sources holds the inputs of detection. Each part of a plan reads them, sets only its own fields, and reports where
// its values came from.
type sources struct {
	Options
	target
	*Result
	// cluster and deployedSpinnaker are nil in offline mode.
	cluster               *clusterReader
	deployedSpinnaker     *spinnakerInstallation
	readSecretOrConfigMap secretOrConfigMapReader
	// clouddriverConfig is nil if --base is not set and the command runs offline.
	clouddriverConfig *springConfig
	configSource      string
}

// clouddriverSettings describes the Clouddriver services that load the plugin.
type clouddriverSettings struct {
	services []string
	// pluginsDirectory is Clouddriver's plugins-root-path after the install.
	pluginsDirectory string
	// customPluginsPath is the plugin directory that the user has configured, which Fairlead shares with other plugins.
	// It is empty if the user has configured none.
	customPluginsPath string
	hasOtherPlugins   bool
}

// bridgeSettings holds the bridge's configuration file, and the settings that need only one variable.
type bridgeSettings struct {
	// config is the content of the configuration file to install. It is nil if the default configuration is installed.
	config              []byte
	fiatURL, pullSecret string
	// healthFailAfter is the value of healthFailAfterEnvVar. It is empty if the output does not set the variable.
	healthFailAfter string
}

// securityContext holds the user and group IDs of Fairlead's containers.
type securityContext struct {
	openShift bool
	// runAsUser, runAsGroup and fsGroup are copied from Clouddriver's security context. Each is nil if Clouddriver does
	// not set it.
	runAsUser, runAsGroup, fsGroup *int64
}

// newPlan detects the settings for valid options. It adds their sources, warnings and prerequisites to result.
func newPlan(ctx context.Context, options Options, result *Result) (plan, error) {
	base, err := loadBase(options.BasePath)
	if err != nil {
		return plan{}, err
	}
	s := &sources{Options: options, target: target{selection: options.ClusterSelection, base: base}, Result: result}
	p := plan{Registry: s.Registry, OutputDir: s.OutputDir, BasePath: s.BasePath, isOffline: s.Cluster == nil}
	for _, step := range []func() error{
		s.checkBase,
		func() error { return s.resolveNamespace(ctx) },
		s.resolveMethod,
		func() error { return s.readConfig(ctx) },
		func() error { return p.clouddriver.resolveServices(s) },
		func() error { return p.encryptionKey.resolve(ctx, s) },
		func() error { return p.bridge.readConfig(s) },
		func() error { return p.cache.resolve(s, p.bridge.config) },
		func() error { return p.database.resolve(s, p.cache, p.encryptionKey.alreadyExists) },
		func() error { return p.security.resolve(ctx, s, p.clouddriver.services[0]) },
		func() error { return p.bridge.resolveFiatURL(s) },
		func() error { return p.clouddriver.resolvePlugins(s) },
		func() error {
			p.bridge.resolvePullSecret(s)
			p.bridge.resolveHealthFailAfter(s, p.encryptionKey.alreadyExists)
			return p.agentAccess.resolve(ctx, s, p.bridge.config)
		},
		s.checkSpringConfigImport,
	} {
		if err := step(); err != nil {
			return plan{}, err
		}
		if s.clouddriverConfig != nil && s.clouddriverConfig.err != nil {
			return plan{}, s.clouddriverConfig.err
		}
	}
	p.target = s.target
	return p, nil
}

// recordSetting records a setting and where its value came from.
func (r *Result) recordSetting(setting, value, source string) {
	r.Settings = append(r.Settings, Setting{Name: setting, Value: value, Source: source})
}

// recordDefault records a default and the flag that overrides it.
func (r *Result) recordDefault(setting, value, flag string) {
	r.Settings = append(r.Settings,
		Setting{Name: setting, Value: value, Source: "assumed; override with " + flag, IsDefault: true})
}

// addStep adds an action that the user must take after the earlier ones.
func (r *Result) addStep(description string, commands ...string) {
	r.Steps = append(r.Steps, Step{description, commands})
}

// warn adds a warning.
func (r *Result) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// checkBase checks that the flags fit the base, and finds the path from the output directory to the base.
func (s *sources) checkBase() error {
	if s.base.path == "" {
		return nil
	}
	if s.Method != "" && s.Method != Standalone && s.Method != s.base.installMethod {
		return invalidOptionf("--method %s does not match --base %s, which is for method %s; omit --method", s.Method, s.BasePath,
			s.base.installMethod)
	}
	if s.ClusterSelection.Namespace != "" && s.base.namespace != "" &&
		s.ClusterSelection.Namespace != s.base.namespace {
		return invalidOptionf("--namespace %s does not match --base %s, which installs Spinnaker in namespace %q; omit "+
			"--namespace", s.ClusterSelection.Namespace, s.BasePath, s.base.namespace)
	}
	output, err := resolvePath(s.OutputDir)
	if err != nil {
		return invalidOptionf("--output-dir: %v", err)
	}
	if s.base.installMethod != Halyard && strings.HasPrefix(output, s.base.path+string(os.PathSeparator)) {
		return invalidOptionf("--output-dir: %s is inside --base %s, and kustomize cannot include a parent directory; "+
			"specify a directory next to the base", s.OutputDir, s.BasePath)
	}
	if s.base.installMethod != Halyard && s.base.spinnakerServiceYAML == nil {
		relative, err := filepath.Rel(output, s.base.path)
		if err != nil {
			return invalidOptionf("--output-dir: %v; specify a directory on the same drive as --base", err)
		}
		s.relativeBasePath = filepath.ToSlash(relative)
	}
	return nil
}

func (s *sources) resolveNamespace(ctx context.Context) (err error) {
	s.namespace = cmp.Or(s.ClusterSelection.Namespace, s.base.namespace)
	source := "--namespace"
	if s.ClusterSelection.Namespace == "" {
		source = "--base"
	}
	if s.Cluster != nil {
		if s.cluster, err = newClusterReader(s.Cluster); err != nil {
			return err
		}
		selected := s.namespace != ""
		if s.deployedSpinnaker, err = s.cluster.locateSpinnaker(ctx, cmp.Or(s.namespace, s.Cluster.Namespace),
			selected); err != nil {
			return err
		}
		if !selected {
			s.namespace, source = s.deployedSpinnaker.primaryClouddriver().Namespace, "Deployment "+
				s.deployedSpinnaker.primaryClouddriver().Name
		}
		s.previousBridge = findPreviousBridge(s.deployedSpinnaker)
		s.Context = s.Cluster.Context
	}
	if s.namespace == "" {
		s.namespace = discovery.DefaultNamespace
		s.recordDefault("Namespace", s.namespace, "--namespace")
		return nil
	}
	s.recordSetting("Namespace", s.namespace, source)
	return nil
}

func (s *sources) resolveMethod() error {
	source := "--base"
	s.installMethod = s.base.installMethod
	if s.Method != "" && s.Method != Standalone {
		s.installMethod, source = s.Method, "--method"
	}
	if s.deployedSpinnaker != nil {
		d := s.deployedSpinnaker.primaryClouddriver()
		detected := detectInstallMethod(d)
		// Allow a kustomization as the base even if the Deployment has Halyard's labels, because the kustomization may
		// contain manifests that were exported from Halyard.
		exported := detected == Halyard && s.base.installMethod == Kustomize
		if s.installMethod != "" && s.installMethod != detected && !exported {
			return invalidOptionf("%s selects method %s, but Deployment %s in namespace %q needs method %s; correct %s or "+
				"--context, or pass --offline", source, s.installMethod, d.Name, s.namespace, detected, source)
		}
		if s.installMethod == "" {
			s.installMethod, source = detected, "Deployment "+d.Name
		}
	}
	if s.installMethod == "" {
		s.installMethod = Kustomize
		flag := "--method"
		if s.Method == Standalone {
			flag = "--base"
		}
		s.recordDefault("Method", string(s.installMethod), flag)
	} else {
		s.recordSetting("Method", string(s.installMethod), source)
	}
	switch {
	case s.Method == Standalone:
		s.standalone = true
		s.recordSetting("Bridges", "standalone Deployment", "--method")
	case s.Method == "" && s.previousBridge.isStandalone():
		s.standalone = true
		s.recordSetting("Bridges", "standalone Deployment", previousBridgeSource)
	}
	if s.previousBridge != nil && s.previousBridge.isStandalone() != s.standalone {
		s.warn("The new bridges have a different Service from the installed ones. Point agents at the new Service, " +
			"and delete the resources of the installed bridges afterward.")
	}
	return nil
}

// readConfig reads Clouddriver's configuration. If the base is a kustomization, it takes precedence over the cluster,
// because applying the output also applies the base. With Halyard or an operator, the cluster takes precedence, because
// only the cluster has the profiles that Halyard generates.
func (s *sources) readConfig(ctx context.Context) (err error) {
	cache := map[objectRef]map[string][]byte{}
	s.readSecretOrConfigMap = func(ref objectRef) (data map[string][]byte, err error) {
		if data, ok := s.base.secretsAndConfigMaps[ref]; ok || s.cluster == nil {
			return data, nil
		}
		if cache[ref] == nil {
			cache[ref], err = s.cluster.getData(ctx, s.namespace, ref)
		}
		return cache[ref], err
	}
	s.spinnaker, s.configSource = cmp.Or(s.base.spinnaker, s.deployedSpinnaker), s.BasePath
	if s.spinnaker != nil && s.spinnaker == s.deployedSpinnaker {
		s.configSource = fmt.Sprintf("namespace %q", s.namespace)
	}
	switch {
	case s.spinnaker != nil:
		s.clouddriverConfig, err = readDeploymentConfig(s.spinnaker.primaryClouddriver(), s.readSecretOrConfigMap)
	case s.base.halyard != nil:
		s.clouddriverConfig, err = s.base.halyard.springConfig(s.readSecretOrConfigMap)
	}
	return err
}

func (c *clouddriverSettings) resolveServices(s *sources) error {
	source := s.configSource
	switch {
	case s.base.halyard != nil:
		c.services, source = s.base.halyard.clouddriverServices(), "--base"
	case s.spinnaker != nil:
		for _, d := range s.spinnaker.clouddrivers {
			c.services = append(c.services, serviceName(d))
		}
	case s.SplitClouddriver == nil:
		c.services = []string{"clouddriver"}
		if s.installMethod != Operator { // The operator's component works whether or not Clouddriver is split.
			s.recordDefault("Clouddriver", "not split", "--split-clouddriver")
		}
		return nil
	case *s.SplitClouddriver:
		c.services, source = splitClouddriverServices(), "--split-clouddriver"
	default:
		c.services, source = []string{"clouddriver"}, "--split-clouddriver"
	}
	isSplit := len(c.services) > 1 || c.services[0] != "clouddriver"
	if s.SplitClouddriver != nil && *s.SplitClouddriver != isSplit {
		return invalidOptionf("--split-clouddriver=%t does not match %s, which has the services %s; omit the flag", *s.SplitClouddriver,
			source, strings.Join(c.services, ", "))
	}
	s.recordSetting("Clouddriver", strings.Join(c.services, ", "), source)
	return nil
}

func (c *securityContext) resolve(ctx context.Context, s *sources, service string) (err error) {
	const setting = "User ID"
	source := "--openshift"
	if s.OpenShift != nil {
		c.openShift = *s.OpenShift
	} else if s.cluster != nil {
		if c.openShift, err = s.cluster.isOpenShift(ctx); err != nil {
			return err
		}
		source = "API group security.openshift.io"
	}
	if c.openShift {
		s.recordSetting(setting, "assigned by OpenShift", source)
		return nil
	}
	switch {
	case s.spinnaker != nil:
		d := s.spinnaker.primaryClouddriver()
		pod := cmp.Or(d.Spec.Template.Spec.SecurityContext, &corev1.PodSecurityContext{})
		container := cmp.Or(mainContainer(d).SecurityContext, &corev1.SecurityContext{})
		c.runAsUser, c.runAsGroup = cmp.Or(container.RunAsUser, pod.RunAsUser), cmp.Or(container.RunAsGroup,
			pod.RunAsGroup)
		c.fsGroup, source = pod.FSGroup, "Deployment "+d.Name
	case s.base.halyard != nil:
		settings := nodeAt(rootNode(s.base.halyard.serviceSettings[service]), "kubernetes",
			"securityContext")
		c.runAsUser, c.fsGroup = parseID(scalarAt(settings, "runAsUser")), parseID(scalarAt(settings, "fsGroup"))
		source = "service settings in --base"
	}
	switch {
	case c.runAsUser != nil && *c.runAsUser != 0:
		s.recordSetting(setting, strconv.FormatInt(*c.runAsUser, 10), source)
	case c.runAsUser != nil:
		// Clouddriver runs as root. Use the default user, because Fairlead's containers never run as root. Clouddriver
		// can still read their files.
		c.runAsUser, c.runAsGroup = nil, nil
		s.recordSetting(setting, strconv.Itoa(defaultClouddriverUID), "Clouddriver runs as root")
	case s.cluster != nil || s.OpenShift != nil:
		s.recordSetting(setting, strconv.Itoa(defaultClouddriverUID), "the default of Clouddriver's images")
	default:
		s.recordDefault(setting, strconv.Itoa(defaultClouddriverUID), "--openshift")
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

func (b *bridgeSettings) resolveFiatURL(s *sources) error {
	fiat := springProperty{text: s.FiatURL, origin: "--fiat-url"}
	if fiat.text == "" {
		fiat = springProperty{text: s.previousBridge.envValue(fiatURLEnvVar), origin: previousBridgeSource}
	}
	if fiat.text == "" && s.clouddriverConfig != nil {
		if fiat = s.clouddriverConfig.get("services.fiat.baseUrl"); s.clouddriverConfig.err != nil {
			return fmt.Errorf("%w; pass --fiat-url", s.clouddriverConfig.err)
		}
	}
	if b.fiatURL = fiat.text; b.fiatURL != "" {
		s.recordSetting("Fiat", b.fiatURL, fiat.origin)
	} else {
		if b.fiatURL = "http://spin-fiat:7003"; s.installMethod == Kustomize {
			b.fiatURL = "http://fiat:7003"
		}
		s.recordDefault("Fiat", b.fiatURL, "--fiat-url")
	}
	return nil
}

func (c *clouddriverSettings) resolvePlugins(s *sources) error {
	plugins := springProperty{text: s.PluginsRootPath, origin: "--plugins-root-path"}
	if plugins.text == "" && s.clouddriverConfig != nil {
		if plugins = s.clouddriverConfig.get("spinnaker.extensibility.plugins-root-path"); s.clouddriverConfig.err != nil {
			return fmt.Errorf("%w; pass --plugins-root-path", s.clouddriverConfig.err)
		}
	}
	if c.pluginsDirectory = halyardPluginsPath; s.installMethod == Kustomize {
		c.pluginsDirectory = kustomizePluginsPath
	}
	if plugins.text != "" {
		// Clouddriver's images have no working directory, so a relative path starts at the root.
		c.customPluginsPath = path.Join("/", plugins.text)
		c.pluginsDirectory = c.customPluginsPath
		s.recordSetting("Plugin directory", c.customPluginsPath, plugins.origin)
	} else if s.clouddriverConfig == nil {
		s.recordDefault("Plugin directory", c.pluginsDirectory, "--plugins-root-path")
	}
	c.hasOtherPlugins = s.clouddriverConfig.enablesOtherPlugins()
	return nil
}

// enablesOtherPlugins reports whether a plugin other than Fairlead's is enabled. It accepts a nil receiver.
func (c *springConfig) enablesOtherPlugins() bool {
	return c != nil && slices.ContainsFunc(c.keysWithPrefix("spinnaker.extensibility.plugins"), func(key string) bool {
		return strings.HasSuffix(key, "enabled") && !strings.Contains(key, normalizeKey("Fairlead.Bridge")) &&
			c.ignoringErrors().isTrue(key)
	})
}

func (b *bridgeSettings) resolvePullSecret(s *sources) {
	if b.pullSecret = s.ImagePullSecret; b.pullSecret != "" {
		s.recordSetting("Image pull secret", b.pullSecret, "--image-pull-secret")
	} else if b.pullSecret = s.previousBridge.envValue(pullSecretEnvVar); b.pullSecret != "" {
		s.recordSetting("Image pull secret", b.pullSecret, previousBridgeSource)
	}
}

// warnAboutHiddenPlugins adds a warning if Clouddriver has other plugins enabled. It is called when the output mounts
// an empty volume at the plugin directory, which hides any plugins in Clouddriver's image.
func (r *renderer) warnAboutHiddenPlugins() {
	if r.clouddriver.hasOtherPlugins {
		r.warn("Clouddriver has other plugins, and will load plugins from a new volume at %s. Plugins that it "+
			"downloads keep working. Plugins in its image must be copied there by an init container.",
			r.clouddriver.pluginsDirectory)
	}
}

func (b *bridgeSettings) readConfig(s *sources) (err error) {
	const setting = "Bridge configuration"
	if s.BridgeConfigFile != "" {
		if b.config, err = os.ReadFile(s.BridgeConfigFile); err == nil {
			_, err = parseUserYAML(s.BridgeConfigFile, b.config)
		}
		if err != nil {
			return invalidOptionf("--bridge-config: %v; specify a %s file", err, bridgeConfigFile)
		}
		s.recordSetting(setting, s.BridgeConfigFile, "--bridge-config")
		return nil
	}
	data, err := s.readSecretOrConfigMap(objectRef{kind: configMapKind, name: bridgeConfigMap})
	if b.config = data[bridgeConfigFile]; b.config != nil {
		s.recordSetting(setting, "copied unchanged", "ConfigMap "+bridgeConfigMap)
	} else if s.cluster == nil {
		s.recordDefault(setting, "default, replacing any installed one", "--bridge-config")
	}
	return err
}

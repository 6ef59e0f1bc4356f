package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	_ "k8s.io/client-go/plugin/pkg/client/auth/oidc" // Accept the same kubeconfigs as kubectl.
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/netproxy"
)

// DefaultNamespace is the namespace that Spinnaker's installers use by default.
const DefaultNamespace = "spinnaker"

// inClusterContext is the placeholder for the context name when the CLI uses a pod's service account instead of a
// kubeconfig.
const inClusterContext = "in-cluster"

// maxNamesInError is the maximum number of names that an error message lists.
const maxNamesInError = 10

// ErrNoKubeconfig reports that the user selected no cluster, and that the machine has no default cluster.
var ErrNoKubeconfig = errors.New("no kubeconfig found")

// ClusterSelection is the kubeconfig, context and namespace that the user selected. Empty fields have the same defaults
// as in kubectl.
type ClusterSelection struct {
	KubeconfigPath, Context, Namespace string
	// UsesStandardFlags is true if errors should suggest --context and --kubeconfig instead of the flags with the
	// prefix "bridge-", which work on every command.
	UsesStandardFlags bool
}

// Cluster is the Kubernetes cluster that runs Spinnaker.
type Cluster struct {
	Config *rest.Config
	// KubeconfigPath is the file that the user selected, or "" for the default.
	KubeconfigPath string
	// Context is the name of the kubeconfig context, or "in-cluster" for a pod's service account.
	Context string
	// Namespace is the namespace that the user selected. It defaults to the context's namespace, and then to
	// DefaultNamespace.
	Namespace string
	// IsNamespaceExplicit is true if the user selected Namespace explicitly. In that case, no other namespace is
	// searched.
	IsNamespaceExplicit bool
}

// LoadCluster reads the kubeconfig and returns the selected cluster. It sends no request.
func LoadCluster(s ClusterSelection, getenv func(string) string) (*Cluster, error) {
	if s.Namespace != "" && len(validation.IsDNS1123Label(s.Namespace)) > 0 {
		return nil, fmt.Errorf("invalid namespace %q; use at most 63 lowercase letters, digits, and hyphens",
			s.Namespace)
	}
	flagPrefix := "--bridge-"
	if s.UsesStandardFlags {
		flagPrefix = "--"
	}
	rules := loadingRules(s.KubeconfigPath, getenv)
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules,
		&clientcmd.ConfigOverrides{CurrentContext: s.Context})
	files := strings.Join(rules.GetLoadingPrecedence(), ", ")
	raw, err := loader.RawConfig()
	if err != nil {
		return nil, fmt.Errorf("cannot read the kubeconfig: %w", err)
	}
	name := cmp.Or(s.Context, raw.CurrentContext)
	context, contexts := raw.Contexts[name], joinTruncated(slices.Sorted(maps.Keys(raw.Contexts)))
	switch {
	case context != nil:
	case len(raw.Contexts) > 0 && name == "":
		return nil, fmt.Errorf("kubeconfig %s has no current context; use %scontext to select one of: %s",
			files, flagPrefix, contexts)
	case len(raw.Contexts) > 0:
		return nil, fmt.Errorf("context %q not found in kubeconfig %s; use %scontext to select one of: %s",
			name, files, flagPrefix, contexts)
	case name != "":
		return nil, fmt.Errorf("context %q not found: kubeconfig %s is missing or has no contexts; "+
			"specify another file with %skubeconfig", name, files, flagPrefix)
	case s.KubeconfigPath != "":
		return nil, fmt.Errorf("kubeconfig %s has no contexts; specify another file with %skubeconfig", files,
			flagPrefix)
	}
	if context != nil && raw.Clusters[context.Cluster] != nil {
		if err := netproxy.ValidateKubeconfigURL(raw.Clusters[context.Cluster].ProxyURL); err != nil {
			return nil, fmt.Errorf("cannot use context %q in kubeconfig %s: %w", name, files, err)
		}
	}
	config, err := loader.ClientConfig()
	if context == nil && clientcmd.IsEmptyConfig(err) {
		return nil, fmt.Errorf("%w at %s", ErrNoKubeconfig, files)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use context %q in kubeconfig %s: %w", name, files, err)
	}
	if err := validateEnvironmentProxy(config, getenv); err != nil {
		return nil, err
	}
	config.WarningHandler = rest.NoWarnings{}
	cluster := &Cluster{
		Config:              config,
		KubeconfigPath:      s.KubeconfigPath,
		Context:             cmp.Or(name, inClusterContext),
		IsNamespaceExplicit: s.Namespace != "",
	}
	var namespace string
	if context != nil {
		namespace = context.Namespace
	} else if namespace, _, err = loader.Namespace(); err != nil {
		return nil, fmt.Errorf("cannot read the namespace of the pod's service account: %w", err)
	}
	cluster.Namespace = cmp.Or(s.Namespace, namespace, DefaultNamespace)
	return cluster, nil
}

// validateEnvironmentProxy returns an error if the proxy variable for config's API server is invalid. client-go would
// ignore the variable and connect directly.
func validateEnvironmentProxy(config *rest.Config, getenv func(string) string) error {
	if config.Proxy != nil {
		return nil // The kubeconfig's proxy-url takes precedence.
	}
	server, _, err := rest.DefaultServerUrlFor(config)
	if err == nil {
		_, err = netproxy.FromEnvironment(getenv).ForURL(server)
	}
	return err
}

// joinTruncated joins the first maxNamesInError names with commas, and appends the number of names that it omitted.
func joinTruncated(names []string) string {
	if len(names) > maxNamesInError {
		return fmt.Sprintf("%s, and %d more", strings.Join(names[:maxNamesInError], ", "), len(names)-maxNamesInError)
	}
	return strings.Join(names, ", ")
}

// ListContexts returns the sorted context names of a kubeconfig file, or of the default kubeconfig if file is empty.
func ListContexts(file string, getenv func(string) string) ([]string, error) {
	config, err := loadingRules(file, getenv).Load()
	if err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(config.Contexts)), nil
}

// loadingRules returns kubectl's rules for finding the kubeconfig. It disables kubectl's migration of old kubeconfig
// files, so that loading never moves or creates a file.
func loadingRules(file string, getenv func(string) string) kubeconfigLoader {
	rules := clientcmd.NewDefaultClientConfigLoadingRules() //nolint:forbidigo // kubeconfigLoader reads the files
	rules.ExplicitPath, rules.MigrationRules, rules.WarnIfAllMissing = file, nil, false

	var files []string
	for _, path := range filepath.SplitList(getenv(clientcmd.RecommendedConfigPathEnvVar)) {
		if !slices.Contains(files, path) {
			files = append(files, path)
		}
	}
	if len(files) > 0 {
		rules.Precedence = files
	}
	return kubeconfigLoader{rules}
}

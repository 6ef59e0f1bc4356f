package cmdutil

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
)

// KubeFlags select the cluster and the namespace that run Spinnaker and the bridge.
type KubeFlags struct {
	// StandardFlags holds the global flags --kubeconfig, --context and --namespace. A command can shadow these flags by
	// defining its own flag with the same name.
	StandardFlags discovery.ClusterSelection
	// bridgeFlags holds --bridge-kubeconfig, --bridge-context and --bridge-namespace, which no command shadows.
	bridgeFlags discovery.ClusterSelection
	pod         string
	port        uint16
}

func (k *KubeFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&k.StandardFlags.KubeconfigPath, "kubeconfig", "",
		"kubeconfig file for Spinnaker's cluster (default: $KUBECONFIG or ~/.kube/config)")
	flags.StringVar(&k.StandardFlags.Context, "context", "",
		"kubeconfig context of Spinnaker's cluster (default: the current context)")
	flags.StringVarP(&k.StandardFlags.Namespace, "namespace", "n", "",
		"namespace of Spinnaker and the bridge (default: detected)")
	flags.StringVar(&k.bridgeFlags.KubeconfigPath, "bridge-kubeconfig", "",
		"kubeconfig file for finding the bridge, on any command (env FAIRLEAD_BRIDGE_KUBECONFIG)")
	flags.StringVar(&k.bridgeFlags.Context, "bridge-context", "",
		"kubeconfig context of the bridge, on any command (env FAIRLEAD_BRIDGE_CONTEXT)")
	flags.StringVar(&k.bridgeFlags.Namespace, "bridge-namespace", "",
		"namespace of the bridge, on any command (env FAIRLEAD_BRIDGE_NAMESPACE)")
	flags.StringVar(&k.pod, "bridge-pod", "", "name of the bridge's pod (default: one whose bridge has started)")
	flags.Uint16Var(&k.port, "bridge-port", 0, "admin port in the bridge's pod (default: detected)")
}

// isSet reports whether the command line selects a bridge in Kubernetes.
func (k *KubeFlags) isSet() bool { return *k != KubeFlags{} }

// ValidateContextFlag returns an error if the global --context flag is combined with a command's own --kubeconfig flag.
// A user would expect --context to select a context in that kubeconfig, but the command always uses the kubeconfig's
// current context.
func (k *KubeFlags) ValidateContextFlag(c *cobra.Command) error {
	if k.StandardFlags.Context != "" && ShadowsGlobalFlag(c, "kubeconfig") && c.Flags().Changed("kubeconfig") {
		return UsageErrorf("--context is ambiguous with this command's --kubeconfig, whose current context is always used; " +
			"to select the bridge's context, use --bridge-context")
	}
	return nil
}

// ShadowsGlobalFlag reports whether a command defines its own flag with the same name as a global flag.
func ShadowsGlobalFlag(c *cobra.Command, name string) bool {
	return c.Flag(name) != c.Root().PersistentFlags().Lookup(name)
}

// ClusterSelection returns the kubeconfig, context and namespace that the flags and environment variables select. Flags
// take precedence.
func (k *KubeFlags) ClusterSelection(env Environment) (discovery.ClusterSelection, error) {
	var conflict error
	merge := func(name, short, prefixed, variable string) string {
		if short != "" && prefixed != "" && short != prefixed {
			conflict = UsageErrorf("--%s %q conflicts with --bridge-%s %q; specify only one", name, short, name, prefixed)
		}
		return cmp.Or(prefixed, short, env.Get(variable))
	}
	selection := discovery.ClusterSelection{
		KubeconfigPath: merge("kubeconfig", k.StandardFlags.KubeconfigPath, k.bridgeFlags.KubeconfigPath, "FAIRLEAD_BRIDGE_KUBECONFIG"),
		Context:        merge("context", k.StandardFlags.Context, k.bridgeFlags.Context, "FAIRLEAD_BRIDGE_CONTEXT"),
		Namespace:      merge("namespace", k.StandardFlags.Namespace, k.bridgeFlags.Namespace, "FAIRLEAD_BRIDGE_NAMESPACE"),
	}
	// Errors suggest the flags that the user chose.
	selection.UsesStandardFlags = k.StandardFlags.Context+k.StandardFlags.KubeconfigPath != "" &&
		k.bridgeFlags.Context+k.bridgeFlags.KubeconfigPath == ""
	return selection, conflict
}

// Cluster returns the REST config, context and namespace that the global flags select. It sends no request.
// The error matches discovery.ErrNoKubeconfig if no cluster is configured; any other error is a usage error.
func (o *Options) Cluster() (*discovery.Cluster, error) {
	selection, err := o.KubeFlags.ClusterSelection(o.Env)
	if err != nil {
		return nil, err
	}
	cluster, err := discovery.LoadCluster(selection, o.Env.Get)
	if err != nil && !errors.Is(err, discovery.ErrNoKubeconfig) {
		return nil, UsageErrorf("%v", err)
	}
	return cluster, err
}

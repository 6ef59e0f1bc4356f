package main

import (
	"cmp"
	"errors"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/bridge/internal/maintenance/discovery"
)

// kubeFlags select the cluster and the namespace that run Spinnaker and the bridge.
type kubeFlags struct {
	// short holds --kubeconfig, --context and --namespace. A command's own flag of the same name hides the global flag.
	short discovery.Selection
	// prefixed holds --bridge-kubeconfig, --bridge-context and --bridge-namespace, which work on every command.
	prefixed discovery.Selection
	pod      string
	port     uint16
}

func (k *kubeFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&k.short.Kubeconfig, "kubeconfig", "",
		"kubeconfig file for Spinnaker's cluster (default: $KUBECONFIG or ~/.kube/config)")
	flags.StringVar(&k.short.Context, "context", "",
		"kubeconfig context of Spinnaker's cluster (default: the current context)")
	flags.StringVarP(&k.short.Namespace, "namespace", "n", "",
		"namespace of Spinnaker and the bridge (default: detected)")
	flags.StringVar(&k.prefixed.Kubeconfig, "bridge-kubeconfig", "",
		"kubeconfig file for finding the bridge, on any command (env FAIRLEAD_BRIDGE_KUBECONFIG)")
	flags.StringVar(&k.prefixed.Context, "bridge-context", "",
		"kubeconfig context of the bridge, on any command (env FAIRLEAD_BRIDGE_CONTEXT)")
	flags.StringVar(&k.prefixed.Namespace, "bridge-namespace", "",
		"namespace of the bridge, on any command (env FAIRLEAD_BRIDGE_NAMESPACE)")
	flags.StringVar(&k.pod, "bridge-pod", "", "name of the bridge's pod (default: a ready pod)")
	flags.Uint16Var(&k.port, "bridge-port", 0, "admin port in the bridge's pod (default: detected)")
}

// isSet reports whether the command line selects a bridge in Kubernetes.
func (k *kubeFlags) isSet() bool { return *k != kubeFlags{} }

// checkShadowed rejects --context next to a command's own --kubeconfig. The pair looks as if it selected a context in
// that file, but the command would use the file's current context.
func (k *kubeFlags) checkShadowed(c *cobra.Command) error {
	if k.short.Context != "" && hasOwnFlag(c, "kubeconfig") && c.Flags().Changed("kubeconfig") {
		return usage("--context is ambiguous with this command's --kubeconfig, whose current context is always used; " +
			"to select the bridge's context, use --bridge-context")
	}
	return nil
}

// hasOwnFlag reports whether a command hides a global flag with its own flag.
func hasOwnFlag(c *cobra.Command, name string) bool {
	return c.Flag(name) != c.Root().PersistentFlags().Lookup(name)
}

// selection merges the flags and the environment variables. Flags take precedence.
func (k *kubeFlags) selection() (discovery.Selection, error) {
	var conflict error
	merge := func(name, short, prefixed, variable string) string {
		if short != "" && prefixed != "" && short != prefixed {
			conflict = usage("--%s %q conflicts with --bridge-%s %q; specify only one", name, short, name, prefixed)
		}
		return cmp.Or(prefixed, short, os.Getenv(variable))
	}
	selection := discovery.Selection{
		Kubeconfig: merge("kubeconfig", k.short.Kubeconfig, k.prefixed.Kubeconfig, "FAIRLEAD_BRIDGE_KUBECONFIG"),
		Context:    merge("context", k.short.Context, k.prefixed.Context, "FAIRLEAD_BRIDGE_CONTEXT"),
		Namespace:  merge("namespace", k.short.Namespace, k.prefixed.Namespace, "FAIRLEAD_BRIDGE_NAMESPACE"),
	}
	return selection, conflict
}

// cluster returns the REST config, context and namespace that the global flags select. It sends no request.
// The error matches discovery.ErrNoKubeconfig if no cluster is configured; any other error is a usage error.
func (o *options) cluster() (*discovery.Cluster, error) {
	selection, err := o.kube.selection()
	if err != nil {
		return nil, err
	}
	cluster, err := discovery.Load(selection)
	if err != nil && !errors.Is(err, discovery.ErrNoKubeconfig) {
		return nil, usage("%v", err)
	}
	return cluster, err
}

// Package installcmd implements "fairlead install", which generates the configuration that adds Fairlead to Spinnaker.
package installcmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/install"
	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

// NewCommand returns the "install" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	var settings detect.Options
	var apply, offline, split, openShift, besideArmory, deckPlugin bool
	c := &cobra.Command{
		Use:   "install",
		Short: "Write the files that install the plugin and the bridge",
		Long: `Write the files that add the Fairlead plugin and the bridge to Spinnaker, or that upgrade them.

Without --apply, the command changes nothing in the cluster or in --base. It reads both to detect
the method, the namespace, the cache mode, the database, and Clouddriver's layout, and shows each
value with its source. Flags take precedence. With --offline, or without a kubeconfig, it reads only
--base and lists the defaults that it assumed.

With --apply, it then dry-runs Clouddriver's new pod, runs "kubectl apply", and waits for
Clouddriver. For Halyard, it also backs up and updates the files in --base, and runs
"hal deploy apply".

A first install includes a new encryption key. An upgrade keeps the installed key, cache mode,
database settings, agent address, load balancer, bridge configuration, --bridge-extras, and
--deck-plugin.

The output records its choices in fairlead-install.yml. If --output-dir has that file, the command
repeats those choices and updates the directory, also with --offline. Flags override them.

Methods:
  kustomize    A sidecar, for spinnaker-kustomize
  operator     A sidecar, for the Spinnaker Operator or the Armory Operator
  halyard      A sidecar, for Halyard
  standalone   Bridges in a separate Deployment, for any of these tools

Cache modes:
  sql          Agents watch their clusters, and bridges write Clouddriver's SQL cache
  polling      Clouddriver polls through the agents. Works with Redis, and needs a small MySQL,
               MariaDB, or PostgreSQL database for the bridges`,
		Example: `  # Install into a Spinnaker that runs from spinnaker-kustomize
  fairlead install --registry registry.example.com/fairlead --base ../spinnaker-kustomize \
    --output-dir ../fairlead-install
  kubectl apply -k ../fairlead-install

  # Accept agents from other clusters through an internal load balancer on GKE
  fairlead install --registry registry.example.com/fairlead --base spinnakerservice.yml \
    --output-dir fairlead-install --agent-address bridges.example.com \
    --load-balancer-source-range 10.0.0.0/8 \
    --service-annotation networking.gke.io/load-balancer-type=Internal

  # Install into a Spinnaker that keeps its cache in Redis
  fairlead install --registry registry.example.com/fairlead --base ~/.hal \
    --output-dir fairlead-install --database-dsn postgres://fairlead@postgres:5432/fairlead \
    --database-password-file password

  # Write merged copies of Halyard's files, without access to the cluster
  fairlead install --registry registry.example.com/fairlead --base ~/.hal --offline \
    --output-dir fairlead-install

  # Update an earlier output in CI, with its recorded choices
  fairlead install --offline --base spinnaker-kustomize --output-dir fairlead-install`,
		Args: cmdutil.RangeArgs(0, 0),
		RunE: func(c *cobra.Command, _ []string) (err error) {
			ifChanged := func(flag string, value *bool) *bool {
				if c.Flags().Changed(flag) {
					return value
				}
				return nil
			}
			settings.SplitClouddriver = ifChanged("split-clouddriver", &split)
			settings.OpenShift = ifChanged("openshift", &openShift)
			settings.CoexistWithArmory = ifChanged("beside-armory", &besideArmory)
			settings.DeckPlugin = ifChanged("deck-plugin", &deckPlugin)
			if settings.ClusterSelection, err = o.KubeFlags.ClusterSelection(o.Env); err != nil {
				return err
			}
			// Validate the flags before loading the kubeconfig, so that flag errors are reported first.
			if err := settings.Validate(); err != nil {
				return withExitCode(err)
			}
			offlineReason := "--offline"
			if !offline {
				selection := settings.ClusterSelection
				selection.UsesStandardFlags = true // There is no bridge to select yet.
				settings.Cluster, err = discovery.LoadCluster(selection, o.Env.Get)
				if errors.Is(err, discovery.ErrNoKubeconfig) {
					offlineReason = err.Error()
				} else if err != nil {
					return cmdutil.UsageErrorf("%v; or pass --offline to use flags and defaults instead", err)
				}
			}
			if apply && (settings.Cluster == nil || settings.BasePath == "") {
				return cmdutil.UsageErrorf("--apply requires --base and access to Spinnaker's cluster; specify --base and a kubeconfig, without --offline")
			}
			done := o.StartProgress(c.ErrOrStderr(), "reading Spinnaker's configuration")
			result, err := install.Run(c.Context(), settings)
			done()
			if err != nil {
				return withExitCode(err)
			}
			err = printSettings(o, c.OutOrStdout(), result.Report, settings.OutputDir, offlineReason, apply)
			if err != nil {
				return err
			}
			if apply {
				var cli string
				if cli, err = os.Executable(); err == nil {
					fmt.Fprintln(c.ErrOrStderr())
					err = result.Apply(c.Context(), cli, c.ErrOrStderr())
				}
			}
			return cmp.Or(err, printResult(o, c.OutOrStdout(), result.Report))
		},
	}
	flags := c.Flags()
	flags.SortFlags = false
	flags.StringVar(&settings.Registry, "registry", "",
		"registry that has Fairlead's images and chart (required for a new output)")
	flags.StringVar(&settings.OutputDir, "output-dir", "",
		"new or empty directory, or an earlier output (required)")
	flags.StringVar(&settings.BasePath, "base", "",
		"your kustomization directory, SpinnakerService file, or Halyard directory")
	flags.StringVar((*string)(&settings.Method), "method", "",
		"kustomize, operator, halyard, or standalone (default: detected)")
	flags.BoolVar(&apply, "apply", false, "also apply the files with kubectl and hal, and wait for Clouddriver")
	flags.BoolVar(&offline, "offline", false, "do not read the cluster")
	flags.StringVar(&settings.ImagePullSecret, "image-pull-secret", "",
		"name of the Secret for pulling images, for bridges and agents")
	flags.StringVar(&settings.AgentAddress, "agent-address", "",
		"HOST[:PORT] that agents connect to (default: the Service's name in the cluster)")
	flags.StringSliceVar(&settings.TLSNames, "tls-name", nil,
		"additional name for the certificate that agents verify (repeatable)")
	flags.StringSliceVar(&settings.LoadBalancerSourceRanges, "load-balancer-source-range", nil,
		"create a load balancer that accepts agents from this CIDR (repeatable)")
	flags.StringArrayVar(&settings.ServiceAnnotations, "service-annotation", nil,
		"KEY=VALUE for the Service that agents connect to (repeatable)")
	flags.StringVar(&settings.CacheMode, "cache-mode", "", "sql or polling (default: the installed mode, or detected)")
	flags.StringVar(&settings.DatabaseDSN, "database-dsn", "",
		"JDBC URL, postgres:// URL, or USER@tcp(HOST:3306)/DATABASE, without a password (default: detected)")
	flags.StringVar(&settings.DatabaseUser, "database-user", "", "database user (default: detected)")
	flags.StringVar(&settings.DatabasePasswordFile, "database-password-file", "",
		"file that contains the database password (default: detected)")
	flags.StringVar(&settings.DatabasePasswordSecret, "database-password-secret", "",
		"SECRET/KEY of an existing Secret with the database password")
	flags.StringVar(&settings.DatabaseCAFile, "database-ca-file", "", "PEM file with the database's CA; enables TLS")
	flags.StringVar(&settings.DatabaseCASecret, "database-ca-secret", "",
		"SECRET/KEY of an existing Secret with the database's CA")
	flags.BoolVar(&settings.UseExistingKey, "existing-key", false,
		"omit the encryption key, because Secret fairlead-keys exists or you manage it")
	flags.StringVar(&settings.BridgeConfigFile, "bridge-config", "",
		"bridge configuration file to install (default: the installed one)")
	flags.StringVar(&settings.BridgeExtrasFile, "bridge-extras", "",
		"file with your env, envFrom, volumeMounts, volumes, and resources for the bridge (default: the installed ones)")
	flags.StringVar(&settings.HealthFailAfter, "fail-after", "",
		"how long a cause such as a crash loop may last before a stage fails; 0s means never (default: the installed value, or 5m)")
	flags.StringVar(&settings.FiatURL, "fiat-url", "", "URL of Fiat (default: detected)")
	flags.StringVar(&settings.PluginsRootPath, "plugins-root-path", "",
		"Clouddriver's existing plugin directory (default: detected)")
	flags.BoolVar(&split, "split-clouddriver", false,
		"Clouddriver runs as -rw, -ro, and -caching services (default: detected)")
	flags.BoolVar(&openShift, "openshift", false, "let OpenShift assign user and group IDs (default: detected)")
	flags.BoolVar(&besideArmory, "beside-armory", false,
		"leave port 9091 and its Service to the Armory Scale Agent (default: detected)")
	flags.BoolVar(&deckPlugin, "deck-plugin", true,
		"add the Deck plugin to Gate; --deck-plugin=false omits or removes it")
	c.MarkFlagsMutuallyExclusive("database-password-file", "database-password-secret")
	c.MarkFlagsMutuallyExclusive("database-ca-file", "database-ca-secret")
	// Ignore the errors, which occur only if a flag does not exist.
	_ = c.RegisterFlagCompletionFunc("cache-mode",
		cobra.FixedCompletions(detect.CacheModes(), cobra.ShellCompDirectiveNoFileComp))
	_ = c.RegisterFlagCompletionFunc("method",
		cobra.FixedCompletions(spinnaker.MethodNames(), cobra.ShellCompDirectiveNoFileComp))
	return c
}

// withExitCode adds the matching exit code to an error from package install.
func withExitCode(err error) error {
	var installErr *report.Error
	if !errors.As(err, &installErr) {
		return err
	}
	return &cmdutil.ExitError{Message: err.Error(), Code: map[report.ErrorReason]int{
		report.InvalidOption: cmdutil.ExitUsage, report.Unreachable: cmdutil.ExitUnreachable,
		report.Denied: cmdutil.ExitDenied, report.NotFound: cmdutil.ExitNotFound,
	}[installErr.Reason]}
}

package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
)

// rootExample takes the core commands in order.
const rootExample = `  # Add the plugin and the bridge to Spinnaker
  fairlead install --registry registry.example.com/fairlead --base ../spinnaker-kustomize \
    --output-dir ../fairlead-install --agent-address bridges.example.com --apply

  # Install an agent in the cluster of the account "prod"
  fairlead agent join --account prod --enroll-within 1h --export | kubectl --context prod apply -f -

  # Compare the agent with the built-in account, and then move the account
  fairlead adopt --accounts prod
  fairlead adopt --apply --accounts prod

  # Check the installation and the account
  fairlead status
  fairlead account show prod`

// coreGroupID is the group of the top-level commands that only the list of core commands shows.
const coreGroupID = "core"

const exitCodesHelp = `Exit codes:
  0    Success
  1    The command failed. "fairlead kubectl" returns the exit code of the kubectl command.
  2    Invalid flags or arguments
  3    The bridge is unreachable or not ready
  4    The token is invalid, or its role does not allow the command
  5    The account, group, operation or token was not found
  6    A check found an error, a setting that needs a decision, or a blocked account
  130  Interrupted

Exit code 6 is used by "doctor", "config check", "upgrade check", "adopt" and
"migrate armory --plan". "uninstall --check" exits with 2 if Fairlead data remains in the database.

Like "kubectl diff", "diff" and "group drift" exit with 1 only if they find differences. They exit
with 6 if they fail or cannot compare everything.`

const connectingHelp = `Most commands call the admin API of a bridge. By default, the CLI finds the bridge's
pod with your kubeconfig, reads the admin token from the pod, and connects through the Kubernetes
API server. Use --context and --namespace to select an installation, or "fairlead login URL" for
single sign-on.

The CLI reaches a bridge in the first of these ways that applies:

  1. --bridge: connect to that URL.
  2. --context, --namespace, --kubeconfig or a --bridge-* flag: find the bridge's pod.
  3. FAIRLEAD_BRIDGE: connect to that URL.
  4. FAIRLEAD_BRIDGE_CONTEXT, FAIRLEAD_BRIDGE_NAMESPACE or FAIRLEAD_BRIDGE_KUBECONFIG: find the pod.
  5. --token-file or FAIRLEAD_ADMIN_TOKEN_FILE: connect to ` + cmdutil.DefaultBridgeURL + `.
  6. After "fairlead login": connect to the URL of the last login.
  7. Otherwise, find the pod in the current context.

The CLI sends the token in --token-file or FAIRLEAD_ADMIN_TOKEN_FILE if you set one. Otherwise, it
uses your login for that URL, or the admin token of the pod. An expired login is an error: the CLI
does not fall back to the admin token. "fairlead whoami" shows the bridge and credentials in use.

Unless you select a namespace, the CLI searches the context's namespace, then "spinnaker", then all
namespaces. It needs these RBAC permissions in the bridge's namespace:

  list pods                 to find the bridge
  create pods/portforward   to connect to the admin API
  create pods/exec          to read the admin token; not needed with --token-file

A few commands have their own --namespace or --kubeconfig flag. On those commands, select the
bridge with --bridge-namespace, --bridge-context and --bridge-kubeconfig.`

// globalFlagsSummary replaces the list of global flags in the help of each subcommand.
const globalFlagsSummary = `  -o, --output string   table, wide, json or yaml; most list commands also support "name"
  Run "fairlead help connecting" for the flags that select a cluster, a bridge or a token.`

// describeCoreCommands lists the commands of the default path in the order of their use. Cobra's own lists are
// alphabetical, and cannot contain a subcommand.
func describeCoreCommands(root *cobra.Command) string {
	summaries := map[string]string{}
	walkCommands(root, func(c *cobra.Command) { summaries[c.CommandPath()] = c.Short })

	lines := []string{"Core Commands:"}
	for _, name := range []string{"install", "agent join", "adopt", "status", "account show"} {
		lines = append(lines, fmt.Sprintf("  %-14s %s", name, summaries[root.Name()+" "+name]))
	}
	return strings.Join(lines, "\n")
}

// configureHelp groups the top-level commands by purpose, adds the help topics and wraps flag descriptions.
func configureHelp(root *cobra.Command) {
	root.Long = root.Short + ".\n\n" + describeCoreCommands(root)
	cmdutil.GroupCommands(root, coreGroupID, "", "install", "adopt", "status")
	cmdutil.GroupCommands(root, "clusters", "Cluster Commands:", "account", "agent", "application", "console", "search")
	cmdutil.GroupCommands(root, "deploy", "Deployment Commands:", "diff", "freeze", "unfreeze", "kubectl", "operations")
	cmdutil.GroupCommands(root, "troubleshoot", "Troubleshooting Commands:", "doctor", "log-level", "support-bundle")
	cmdutil.GroupCommands(root, "security", "Security Commands:",
		"login", "logout", "whoami", "token", "ca", "key", "plugin", "audit", "receipt")
	cmdutil.GroupCommands(root, "maintenance", "Maintenance Commands:", "migrate", "config", "upgrade", "uninstall")
	cmdutil.GroupCommands(root, "groups", "Group Commands (optional):", "group")
	cmdutil.GroupCommands(root, "other", "Other Commands:", "version")
	root.SetHelpCommandGroupID("other")
	root.SetCompletionCommandGroupID("other")
	root.InitDefaultHelpCmd()
	for _, c := range root.Commands() {
		if c.Name() == "help" {
			c.Short, c.Example = "Show help for a command or topic", "  fairlead help account list\n  fairlead help exit-codes"
		}
	}
	root.AddCommand(&cobra.Command{Use: "exit-codes", Short: "Show the exit codes of the CLI", Long: exitCodesHelp})
	root.AddCommand(&cobra.Command{Use: "connecting", Short: "Show how the CLI finds a bridge",
		Long: connectingHelp + "\n\nGlobal Flags:\n" + root.PersistentFlags().FlagUsagesWrapped(output.MaxWidth)})
	root.SetUsageTemplate(strings.NewReplacer(
		"{{range $group := .Groups}}", `{{range $group := .Groups}}{{if eq .ID "`+coreGroupID+`"}}{{continue}}{{end}}`,
		"{{.InheritedFlags.FlagUsages | trimTrailingWhitespaces}}", globalFlagsSummary,
		".FlagUsages ", fmt.Sprintf(".FlagUsagesWrapped %d ", output.MaxWidth),
	).Replace(root.UsageTemplate()))
}

// showHelp is the action of a command that only has subcommands.
func showHelp(c *cobra.Command, _ []string) error { return c.Help() }

package agentcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/bridge/internal/admin/join"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/humantime"
	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/textfile"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// joinFlags are the flags of "agent join".
type joinFlags struct {
	agent            join.Agent
	labels           []string
	manifestOnly     bool
	createsNamespace bool
	valuesFiles      []string
}

func joinCommand(o *cmdutil.Options) *cobra.Command {
	f := &joinFlags{}
	command := &cobra.Command{
		Use:   "join --account ACCOUNT",
		Short: "Add a cluster by printing the manifests that install its agent",
		Long: `Create an enrollment token for one account and print what installs an agent in the account's
cluster.

With --export, the output is a manifest for "kubectl apply". Its resources are named
fairlead-agent-ACCOUNT, so several accounts can share a namespace. Otherwise, the output is one
script each for Helm, kustomize and kubectl. The scripts name the resources fairlead-agent, and stop
if the namespace already has an agent for other accounts. They use the kubeconfig context in
$AGENT_CONTEXT, or else the only context, or else the context with the account's name.

With --enroll-within, the token is bound to the first agent that enrolls in that time, so a later
copy of the output is useless. The agent stores its key in a Secret, and keeps its access until you
revoke the token. Without the flag, anyone who has the token can reuse it.

--values takes a file with these values of the Helm chart, and applies them to every install method:
resources, nodeSelector, tolerations, affinity, priorityClassName, podLabels, podAnnotations,
rbac.level, rbac.namespaces and rbac.extraRules. The default RBAC level cannot deploy Namespaces,
roles, CRDs or custom resources.

If Clouddriver has a built-in account with the name, the agent inherits its settings and
permissions, and waits for "fairlead adopt". Otherwise, every Spinnaker user can deploy to the
account unless you set --read and --write.

The output contains the token. Do not paste it into a chat or a ticket.`,
		Example: `  # Install an agent with kubectl
  fairlead agent join --account prod-eu --enroll-within 1h --export |
    kubectl --context prod-eu apply -f -

  # Restrict the account to roles, if Spinnaker uses Fiat
  fairlead agent join --account prod-eu --enroll-within 1h --read dev,ops --write ops --export |
    kubectl --context prod-eu apply -f -

  # Set resources, tolerations or RBAC rules, and save a manifest for an existing namespace
  fairlead agent join --account prod-eu --enroll-within 1h --values values.yaml \
    --create-namespace=false --export >agent.yaml

  # Print scripts for Helm, kustomize and kubectl
  fairlead agent join --account prod-eu --enroll-within 1h --labels env=prod --rbac view

  # Allow a day to install the agent, and print the result as JSON
  fairlead agent join --account prod-eu --enroll-within 1d -o json`,
		Args: cmdutil.RangeArgs(0, 0),
		RunE: func(c *cobra.Command, _ []string) error { return asUsageError(f.run(c, o)) },
	}
	a, flags := &f.agent, command.Flags()
	flags.StringVar(&a.Account, "account", "", "name of the account for the cluster that the agent runs in (required)")
	flags.BoolVar(&f.manifestOnly, "export", false, "print only a Kubernetes manifest")
	flags.StringSliceVar(&a.ReadRoles, "read", nil, "allow only these roles to view the account (permissions.READ)")
	flags.StringSliceVar(&a.WriteRoles, "write", nil, "allow only these roles to deploy to the account (permissions.WRITE)")
	flags.StringSliceVar(&f.labels, "labels", nil, "labels that groups can select, such as env=prod,region=eu")
	flags.StringVar(&a.BridgeAddress, "agent-address", "",
		"HOST:PORT that the agent connects to (default: the bridge's agents.advertise setting)")
	flags.BoolVar(&a.BehindTLSProxy, "proxied", false,
		"connect through a proxy or load balancer that terminates TLS; requires agents.proxied on the bridges")
	flags.StringVar(&a.Registry, "registry", "",
		"registry with the agent image and chart (default: the bridge's agents.registry setting)")
	flags.StringVar(&a.ImagePullSecret, "image-pull-secret", "",
		"image pull Secret in the agent's namespace (default: the bridge's agents.imagePullSecret setting)")
	flags.StringVar(&a.Namespace, "namespace", join.DefaultNamespace, "namespace to install the agent in")
	flags.BoolVar(&f.createsNamespace, "create-namespace", true,
		`create the namespace; if false, "kubectl delete -f" on the manifest deletes only this agent`)
	flags.StringArrayVar(&f.valuesFiles, "values", nil, "`file` with Helm values, such as resources and tolerations")
	flags.BoolVar(&a.OpenShift, "openshift", false, "omit the fixed user and group IDs, which OpenShift assigns")
	flags.StringVar(&a.RBACLevel, "rbac", join.DefaultRBAC, `permission level for the agent: "view" (read-only), `+
		`"deploy" (write access to workloads and related resources), or "admin" (full access)`)
	flags.DurationVar(&a.EnrollWithin, "enroll-within", 0,
		"bind the token to the first agent that enrolls within this time, such as 1h (recommended)")
	flags.DurationVar(&a.TokenTTL, "ttl", 0,
		"how long a reusable token grants access, such as 30d (default: never expires)")
	return command
}

// completeAndValidate validates the flags and sets the remaining fields of f.agent.
func (f *joinFlags) completeAndValidate(c *cobra.Command, o *cmdutil.Options) (err error) {
	if f.agent.Account == "" {
		return cmdutil.UsageErrorf("--account is required; specify the Spinnaker account name for the cluster, such as --account prod-eu")
	}
	if f.manifestOnly && o.IsMachineReadable() {
		return cmdutil.UsageErrorf("--export cannot be combined with --output %s; omit --output to print the manifest", o.OutputFormat)
	}
	// Reject an empty role list. It can come from an unset shell variable, and it would open the account to every user.
	for flag, roles := range map[string][]string{"read": f.agent.ReadRoles, "write": f.agent.WriteRoles} {
		if c.Flags().Changed(flag) && len(roles) == 0 {
			return cmdutil.UsageErrorf("--%s: the value is empty; specify roles, such as --%[1]s dev,ops", flag)
		}
	}
	if c.Flags().Changed("enroll-within") && f.agent.EnrollWithin == 0 {
		return cmdutil.UsageErrorf("--enroll-within: must be at least 1s, got 0s; use a duration such as 1h")
	}
	f.agent.OmitsNamespace = !f.createsNamespace
	if f.agent.Values, err = readValues(f.valuesFiles); err != nil {
		return err
	}
	f.agent.IsRBACLevelExplicit = c.Flags().Changed("rbac")
	if !f.agent.IsRBACLevelExplicit {
		f.agent.RBACLevel = f.agent.Values.RBAC.Level
	}
	f.agent.RBACLevel = cmp.Or(f.agent.RBACLevel, join.DefaultRBAC)
	if f.agent.Labels, err = join.ParseLabels(f.labels); err != nil {
		return err
	}
	return f.agent.Validate()
}

// readValues reads the file of --values. Helm merges several files, so a second file must not replace the first.
func readValues(files []string) (join.Values, error) {
	switch {
	case len(files) == 0:
		return join.Values{}, nil
	case len(files) > 1:
		return join.Values{}, cmdutil.UsageErrorf("--values: got %d files; merge them into one", len(files))
	case files[0] == "" || files[0] == "-":
		return join.Values{}, cmdutil.UsageErrorf("--values: got %q; specify a file, such as values.yaml", files[0])
	}
	content, err := textfile.ReadBytes(files[0])
	if err != nil {
		return join.Values{}, cmdutil.UsageErrorf("--values: %v", err)
	}
	values, err := join.ParseValues(files[0], content)
	if err != nil {
		return join.Values{}, err
	}
	if len(values.RBAC.Namespaces) > 0 {
		return values, nil
	}
	return values, rejectNamespacesKey(files[0], content)
}

// rejectNamespacesKey returns an error if a values file has the key rbac.namespaces without a namespace. Such a key can
// come from a failed template, and would grant access to the whole cluster.
func rejectNamespacesKey(file string, content []byte) error {
	var keys struct {
		RBAC map[string]any `yaml:"rbac"`
	}
	if err := safeyaml.Unmarshal(content, &keys); err != nil {
		return cmdutil.UsageErrorf("--values: %s: %v", file, err)
	}
	if _, isSet := keys.RBAC["namespaces"]; isSet {
		return cmdutil.UsageErrorf("--values: %s: rbac.namespaces is empty; list the namespaces, or remove the key "+
			"to grant access to the whole cluster", file)
	}
	return nil
}

func isRegularFile(w io.Writer) bool {
	file, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular()
}

func (f *joinFlags) run(c *cobra.Command, o *cmdutil.Options) error {
	if err := f.completeAndValidate(c, o); err != nil {
		return err
	}
	client, err := o.Client()
	if err != nil {
		return err
	}
	plan, err := join.Prepare(c.Context(), client, f.agent)
	if err != nil {
		return err
	}
	installation, err := plan.Enroll(c.Context(), client)
	if err != nil {
		return err
	}
	for _, warning := range installation.Warnings {
		cmdutil.Warnf(c, "%s", warning)
	}
	if installation.EnrollWithin == 0 {
		cmdutil.Warnf(c, "anyone who has this output can reuse its token; to bind the token to one agent, "+
			"add --enroll-within 1h")
	}
	warnAboutUnusedTokens(c, client, installation)
	switch {
	case f.manifestOnly:
		for _, warning := range installation.ManifestWarnings(isRegularFile(c.OutOrStdout())) {
			cmdutil.Warnf(c, "%s", warning)
		}
		fmt.Fprintln(c.ErrOrStderr(), describeToken(installation))
		_, err := io.WriteString(c.OutOrStdout(), installation.Manifest)
		return err
	case o.IsMachineReadable():
		document, err := installationToStruct(installation)
		if err != nil {
			return err
		}
		return o.Print(c.OutOrStdout(), document, nil)
	}
	return printScripts(c.OutOrStdout(), installation)
}

// warnAboutUnusedTokens lists the account's other valid tokens that no agent has used. Each join whose output was not
// applied leaves such a token, and by default it never expires.
func warnAboutUnusedTokens(c *cobra.Command, client cmdutil.AdminClient, in *join.Installation) {
	list, err := client.ListTokens(c.Context(), &adminv1.ListTokensRequest{})
	if err != nil {
		return // The new token already exists, so the command must still print it.
	}
	var unused []string
	for _, token := range list.GetTokens() {
		expired := token.GetExpires() != nil && token.GetExpires().AsTime().Before(time.Now())
		if token.GetId() != in.TokenID && slices.Equal(token.GetAccounts(), []string{in.Account}) &&
			token.GetLastUsed() == nil && !token.GetRevoked() && !expired {
			unused = append(unused, token.GetId())
		}
	}
	if len(unused) > 0 {
		cmdutil.Warnf(c, `account %q has other valid tokens that were never used (%s); unless you still need them, `+
			`run "fairlead token revoke ID" for each`, in.Account, strings.Join(unused, ", "))
	}
}

// asUsageError converts a join.FieldError to a usage error that names the invalid flag. It returns other errors
// unchanged.
func asUsageError(err error) error {
	if invalid := (*join.FieldError)(nil); errors.As(err, &invalid) {
		flag := map[string]string{"address": "agent-address", "label": "labels"}[invalid.Field]
		return cmdutil.UsageErrorf("--%s: %s", cmp.Or(flag, invalid.Field), invalid.Message)
	}
	return err
}

// installationToStruct returns the result of "agent join" for JSON and YAML output.
func installationToStruct(in *join.Installation) (*structpb.Struct, error) {
	var methods []any
	for _, script := range in.Scripts {
		methods = append(methods, map[string]any{"name": script.Name, "note": script.Note, "script": script.Text})
	}
	labels := map[string]any{}
	for key, value := range in.Labels {
		labels[key] = value
	}
	return structpb.NewStruct(map[string]any{
		"account": in.Account, "namespace": in.Namespace, "rbac": in.RBACLevel, "address": in.BridgeAddress,
		"caPin":       in.CAPin,
		"labels":      labels,
		"permissions": map[string]any{"READ": output.ToList(in.ReadRoles), "WRITE": output.ToList(in.WriteRoles)},
		"image":       in.Image(), "imagePullSecret": in.ImagePullSecret, "tokenId": in.TokenID, "token": in.Token,
		"manifest": in.Manifest, "installMethods": methods, "warnings": output.ToList(in.Warnings),
	})
}

func describeToken(in *join.Installation) string {
	text := fmt.Sprintf("Created token %s for account %s.", in.TokenID, in.Account)
	if in.EnrollWithin != 0 {
		text += " The agent must enroll within " + humantime.Format(in.EnrollWithin) + "."
	}
	if !in.IsTakeover() {
		return text
	}
	text += fmt.Sprintf("\nThe agent inherits the account's settings (%s).",
		strings.Join(in.InheritedSettingNames(), ", "))
	if in.InheritsRBAC {
		text += fmt.Sprintf("\nFor what Spinnaker has deployed and shows, it gets %s. "+
			"The plan lists any access that it lacks.", in.DescribeRBAC())
	}
	if in.Conflict != "" {
		return text + "\nRepeat any --rbac and --values of the previous agent."
	}
	text += fmt.Sprintf("\nAfter you install it, run \"fairlead adopt --accounts %s\".", shell.Quote(in.Account))
	return text
}

func printScripts(out io.Writer, in *join.Installation) error {
	var text strings.Builder
	fmt.Fprintf(&text, "%s Set AGENT_CONTEXT to the target cluster's context, and run one of the following blocks.\n",
		describeToken(in))
	for _, script := range in.Scripts {
		heading := script.Name
		if script.Note != "" {
			heading += ": " + script.Note
		}
		fmt.Fprintf(&text, "\n# --- %s\n%s", heading, script.Text)
	}
	fmt.Fprintf(&text, "\n# The agent appears in \"fairlead agent list\" within seconds.\n"+
		"# To revoke its access, run \"fairlead token revoke %s\".\n", in.TokenID)
	_, err := io.WriteString(out, text.String())
	return err
}

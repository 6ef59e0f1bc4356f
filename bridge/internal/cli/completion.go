package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/admin/join"
	"github.com/fairlead/fairlead/bridge/internal/cli/accountcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/groupcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/operationscmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// completer returns the candidates for an argument or flag. args are the arguments that were already typed.
type completer func(ctx context.Context, args []string) ([]cobra.Completion, error)

// completionProvider looks up completion candidates in the bridge and the kubeconfig.
type completionProvider struct{ *cmdutil.Options }

// registerCompletions adds shell completion for the arguments and flags of a command.
func (o completionProvider) registerCompletions(c *cobra.Command) {
	path := strings.TrimPrefix(c.CommandPath(), "fairlead ")
	if complete := o.argumentCompleter(path); complete != nil {
		c.ValidArgsFunction = completionFunc(complete, false)
	}
	// Ignore registration errors. They occur only if the flag does not exist or already has a completion.
	c.Flags().VisitAll(func(f *pflag.Flag) {
		kind := f.Value.Type()
		if complete := o.flagCompleter(path, f.Name); complete != nil && kind != "bool" && kind != "stringToString" {
			_ = c.RegisterFlagCompletionFunc(f.Name, completionFunc(complete, kind == "stringSlice"))
		}
	})
	if !c.HasParent() {
		for _, flag := range []string{"context", "bridge-context"} {
			_ = c.RegisterFlagCompletionFunc(flag, completionFunc(o.completeContexts, false))
		}
		_ = c.RegisterFlagCompletionFunc("output",
			func(c *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
				return cmdutil.OutputFormats(c), cobra.ShellCompDirectiveNoFileComp
			})
	}
}

func (o completionProvider) argumentCompleter(path string) completer {
	switch path {
	case "account show", "account pause", "account release", "account resync", "account allow-replacement",
		"account acknowledge":
		return positionalCompleter(o.completeAccounts)
	case "account list", "account remove", "account resume", "agent upgrade", "freeze", "uninstall":
		return variadicCompleter(o.completeAccounts)
	case "account activate", "account deactivate", "account seal", "account unseal",
		"account dynamic":
		return variadicCompleter(o.completeDynamicAccounts)
	case "account add":
		return positionalCompleter(o.completeDynamicAccounts)
	case "group show", "group status", "group abort", "group rollback":
		return positionalCompleter(o.completeGroups, o.completeRollouts)
	case "group sync", "group set", "group delete", "group drift", "group edit":
		return positionalCompleter(o.completeGroups)
	case "kubectl", "diff":
		return positionalCompleter(o.completeAccountsAndGroups)
	case "operations show":
		return positionalCompleter(o.completeOperations)
	case "operations mode":
		return positionalCompleter(o.completeAccounts, staticCompleter("failover", "distributed", "default"))
	case "token revoke":
		return positionalCompleter(o.completeTokens)
	case "unfreeze":
		return variadicCompleter(o.completeFreezes)
	}
	return nil
}

func (o completionProvider) flagCompleter(path, flag string) completer {
	switch flag {
	case "account", "accounts", "except":
		return o.completeAccounts
	case "zone", "zones":
		return o.completeZones
	case "rollout":
		return o.completeRollouts
	case "kind":
		return o.completeKinds
	case "role":
		return staticCompleter(strings.Split(identity.RoleNames, ", ")...)
	case "rbac", "rights":
		return staticCompleter(join.RBACLevels...)
	case "outcome":
		return staticCompleter(operationscmd.OutcomeFilterValues()...)
	case "verb":
		return staticCompleter(operationVerbs()...)
	case "state":
		if path == "account dynamic" {
			return staticCompleter(accountcmd.DynamicAccountStates()...)
		}
		return staticCompleter(accountcmd.StateFilterValues()...)
	}
	return nil
}

// completionFunc adapts a completer to cobra. If isList is true, the flag takes a comma-separated list, and the
// function completes the last item.
func completionFunc(complete completer, isList bool) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if isList {
			typed = typed[:strings.LastIndex(typed, ",")+1]
		} else {
			typed = ""
		}
		candidates, err := complete(c.Context(), args)
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		var completions []cobra.Completion
		for _, candidate := range excludeCandidates(candidates, strings.Split(typed, ",")) {
			completions = append(completions, typed+candidate)
		}
		return completions, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	}
}

func excludeCandidates(candidates []cobra.Completion, names []string) []cobra.Completion {
	return slices.DeleteFunc(slices.Clone(candidates), func(candidate cobra.Completion) bool {
		name, _, _ := strings.Cut(candidate, "\t")
		return slices.Contains(names, name)
	})
}

// positionalCompleter returns a completer that uses the first of completers for the first argument, the second for the
// second argument, and so on.
func positionalCompleter(completers ...completer) completer {
	return func(ctx context.Context, args []string) ([]cobra.Completion, error) {
		if len(args) >= len(completers) {
			return nil, nil
		}
		return completers[len(args)](ctx, args)
	}
}

// variadicCompleter returns a completer for any number of arguments. It omits the candidates that were already typed.
func variadicCompleter(complete completer) completer {
	return func(ctx context.Context, args []string) ([]cobra.Completion, error) {
		candidates, err := complete(ctx, args)
		return excludeCandidates(candidates, args), err
	}
}

func staticCompleter(values ...string) completer {
	return func(context.Context, []string) ([]cobra.Completion, error) { return values, nil }
}

// candidateWithDescription returns a completion candidate. It sanitizes the name and the description, because both can
// contain text from an agent or a cluster.
func candidateWithDescription(name, description string) cobra.Completion {
	return cobra.CompletionWithDesc(output.OneLine(name), output.OneLine(description))
}

func (o completionProvider) completeContexts(context.Context, []string) ([]cobra.Completion, error) {
	selection, err := o.KubeFlags.ClusterSelection(o.Env)
	if err != nil {
		return nil, err
	}
	return discovery.ListContexts(selection.KubeconfigPath, o.Env.Get)
}

func (o completionProvider) completeAccounts(ctx context.Context, _ []string) ([]cobra.Completion, error) {
	response, err := cmdutil.CallWithShortTimeout(ctx, o.Options, cmdutil.AdminClient.ListAccounts,
		&adminv1.ListAccountsRequest{})
	return output.Names(response.GetAccounts(), func(a *adminv1.Account) string {
		return candidateWithDescription(a.GetName(), accounthealth.ForAccount(a).String())
	}), err
}

func (o completionProvider) completeDynamicAccounts(ctx context.Context, _ []string) ([]cobra.Completion, error) {
	response, err := cmdutil.CallWithShortTimeout(ctx, o.Options, cmdutil.AdminClient.ListDynamicAccounts,
		&adminv1.ListDynamicAccountsRequest{})
	return output.Names(response.GetAccounts(), func(a *adminv1.DynamicAccount) string {
		return candidateWithDescription(a.GetName(), a.GetState())
	}), err
}

// completeGroups completes the names of all groups, including unavailable groups.
func (o completionProvider) completeGroups(ctx context.Context, _ []string) ([]cobra.Completion, error) {
	response, err := cmdutil.CallWithShortTimeout(ctx, o.Options, cmdutil.AdminClient.ListGroups,
		&adminv1.ListGroupsRequest{})
	return output.Names(response.GetGroups(), (*adminv1.Group).GetName), err
}

// completeAccountsAndGroups completes the names of accounts and of available groups.
func (o completionProvider) completeAccountsAndGroups(ctx context.Context, args []string) ([]cobra.Completion, error) {
	names, err := o.completeAccounts(ctx, args)
	if err != nil {
		return nil, err
	}
	for _, group := range o.TryListGroups(ctx) {
		if group.GetProblem() == "" {
			names = append(names, candidateWithDescription(group.GetName(), "group"))
		}
	}
	return names, nil
}

// completeRollouts completes the rollouts of the group in the first argument.
func (o completionProvider) completeRollouts(ctx context.Context, args []string) ([]cobra.Completion, error) {
	if len(args) == 0 {
		return nil, nil
	}
	response, err := cmdutil.CallWithShortTimeout(ctx, o.Options, cmdutil.AdminClient.ListRollouts,
		&adminv1.ListRolloutsRequest{Group: args[0], Limit: groupcmd.MaxRollouts})
	return output.Names(response.GetRollouts(), func(r *adminv1.Rollout) string {
		return candidateWithDescription(r.GetId(), r.GetState()+": "+rolloutview.DescribeChange(r))
	}), err
}

// completeKinds completes the kinds of the account in the first argument.
func (o completionProvider) completeKinds(ctx context.Context, args []string) ([]cobra.Completion, error) {
	if len(args) == 0 {
		return nil, nil
	}
	response, err := cmdutil.CallWithShortTimeout(ctx, o.Options, cmdutil.AdminClient.GetAccount,
		&adminv1.GetAccountRequest{Name: args[0]})
	return output.Names(slices.Concat(response.GetAccount().GetKindsLive(), response.GetAccount().GetKindsPending()),
		output.OneLine), err
}

func (o completionProvider) completeOperations(ctx context.Context, _ []string) ([]cobra.Completion, error) {
	response, err := cmdutil.CallWithShortTimeout(ctx, o.Options, cmdutil.AdminClient.ListOperations,
		&adminv1.ListOperationsRequest{})
	return output.Names(response.GetOperations(), func(p *adminv1.Operation) string {
		return candidateWithDescription(p.GetId(), p.GetAccount()+": "+p.GetVerb()+" "+p.GetTarget())
	}), err
}

func (o completionProvider) completeTokens(ctx context.Context, _ []string) ([]cobra.Completion, error) {
	response, err := cmdutil.CallWithShortTimeout(ctx, o.Options, cmdutil.AdminClient.ListTokens,
		&adminv1.ListTokensRequest{})
	return output.Names(slices.DeleteFunc(response.GetTokens(), (*adminv1.Token).GetRevoked),
		func(t *adminv1.Token) string {
			return candidateWithDescription(t.GetId(), t.GetDescription())
		}), err
}

func (o completionProvider) completeFreezes(ctx context.Context, _ []string) ([]cobra.Completion, error) {
	response, err := cmdutil.CallWithShortTimeout(ctx, o.Options, cmdutil.AdminClient.ListFreezes,
		&adminv1.ListFreezesRequest{})
	return output.Names(response.GetFreezes(), func(f *adminv1.Freeze) string {
		return candidateWithDescription(f.GetPattern(), f.GetReason())
	}), err
}

// completeZones completes the zones of dynamic accounts. The admin API does not report the zones of agents.
func (o completionProvider) completeZones(ctx context.Context, _ []string) ([]cobra.Completion, error) {
	response, err := cmdutil.CallWithShortTimeout(ctx, o.Options, cmdutil.AdminClient.ListDynamicAccounts,
		&adminv1.ListDynamicAccountsRequest{})
	var zones []string
	for _, a := range response.GetAccounts() {
		if zone, found := strings.CutPrefix(a.GetPlace(), "zone "); found {
			zones = append(zones, output.OneLine(zone))
		}
		if a.GetZone() != "" {
			zones = append(zones, output.OneLine(a.GetZone()))
		}
	}
	slices.Sort(zones)
	return slices.Compact(zones), err
}

// operationVerbs returns the verbs of all operations, spelled as in the operation history.
func operationVerbs() []string {
	fields := (&linkv1.Operation{}).ProtoReflect().Descriptor().Oneofs().ByName("operation").Fields()
	verbs := make([]string, fields.Len())
	for i := range verbs {
		verbs[i] = strings.ReplaceAll(string(fields.Get(i).Name()), "_", " ")
	}
	return verbs
}

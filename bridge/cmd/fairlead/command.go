package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

const defaultBridge = "http://127.0.0.1:8082"

// options are the flags that every command has, and what the program knows of its surroundings.
type options struct {
	bridge    string
	tokenFile string
	// Whose certificate an https bridge must have; none of them: one of the system's CAs.
	pin, caFile string
	output      string
	kube        kubeFlags

	// patience is how long a call may take before it is said that it does.
	patience time.Duration
	// terminal tells whether a person reads along there.
	terminal func(any) bool
	// doing is what is said then; "": that it waits for the bridge.
	doing string
	// running is set when flags and arguments have been found to be right.
	running bool
}

func command() *cobra.Command {
	return newCommand(&options{patience: 2 * time.Second, terminal: isTerminal})
}

func newCommand(o *options) *cobra.Command {
	root := &cobra.Command{
		Use:     "fairlead",
		Short:   "Manage Fairlead's bridges, agents, and accounts",
		Version: bridge.Version(),
		Long: `Manage Fairlead's bridges, agents, and accounts.

Most commands call the admin API of a bridge. Use --bridge to specify the bridge's address and
--token-file to authenticate.`,
		Example: `  fairlead status
  fairlead agent join --account prod-eu
  fairlead account list --state degraded,disconnected`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	flags := root.PersistentFlags()
	flags.StringVar(&o.bridge, "bridge", cmp.Or(os.Getenv("FAIRLEAD_BRIDGE"), defaultBridge),
		"URL of a bridge's admin API (env FAIRLEAD_BRIDGE)")
	flags.StringVar(&o.tokenFile, "token-file", os.Getenv("FAIRLEAD_ADMIN_TOKEN_FILE"),
		"file that contains a user token or the bridge's admin token (env FAIRLEAD_ADMIN_TOKEN_FILE)")
	flags.StringVar(&o.pin, "pin", os.Getenv("FAIRLEAD_PIN"),
		"CA pin for verifying an HTTPS bridge, as shown by \"fairlead status\" (env FAIRLEAD_PIN)")
	flags.StringVar(&o.caFile, "ca-file", os.Getenv("FAIRLEAD_CA_FILE"),
		"PEM file with the CA for verifying an HTTPS bridge, instead of --pin (env FAIRLEAD_CA_FILE)")
	o.kube.register(flags)
	flags.StringVarP(&o.output, "output", "o", "table",
		"output format: table, wide, json, or yaml; most list commands also support \"name\"")
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if err := o.checkOutput(c); err != nil {
			return err
		}
		// Cobra looks at these only afterwards.
		if err := c.ValidateFlagGroups(); err != nil {
			return wrongFlags(c, err)
		}
		o.running = true
		return nil
	}
	root.AddCommand(statusCommand(o), accountsCommand(o), tokenCommand(o), agentCommand(o), pluginCommand(o),
		keyCommand(o), auditCommand(o), operationsCommand(o), kubectlCommand(o),
		groupCommand(o), freezeCommand(o), unfreezeCommand(o), receiptCommand(o),
		configCommand(o), doctorCommand(o), supportCommand(o), logLevelCommand(o), upgradeCommand(o),
		authorityCommand(o), uninstallCommand(o), migrateCommand(o), adoptCommand(o), versionCommand(o),
		installCommand(o))
	strict(root)
	configureHelp(root)
	walkCommands(root, acceptDays)
	walkCommands(root, o.registerCompletions)
	root.SetFlagErrorFunc(wrongFlags)
	return root
}

// walkCommands calls visit for c and every command below it.
func walkCommands(c *cobra.Command, visit func(*cobra.Command)) {
	visit(c)
	for _, child := range c.Commands() {
		walkCommands(child, visit)
	}
}

// addFlagAlias keeps the released name of a renamed flag working, without listing it in the help.
func addFlagAlias(c *cobra.Command, alias, name string) {
	flag := *c.Flags().Lookup(name)
	flag.Name, flag.Shorthand, flag.Hidden = alias, "", true
	c.Flags().AddFlag(&flag)
}

func wrongFlags(c *cobra.Command, err error) error {
	if number := (*strconv.NumError)(nil); errors.As(err, &number) && number.Func == "ParseUint" &&
		errors.Is(err, strconv.ErrSyntax) {
		err = errors.New(strings.Replace(err.Error(), number.Error(), "must be a non-negative integer", 1))
	}
	return fmt.Errorf("%w; run \"%s --help\" for usage", err, c.CommandPath())
}

// manyArguments is more than anybody types.
const manyArguments = 10_000

// arguments takes from least to most of them; otherwise it says what to write.
func arguments(least, most int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		line := strings.TrimSuffix(c.UseLine(), " [flags]")
		switch {
		case len(args) < least:
			name := "argument"
			if words := strings.Fields(c.Use); len(args)+1 < len(words) {
				name += " " + strings.TrimSuffix(words[len(args)+1], "...")
			}
			return fmt.Errorf("missing %s; usage: %s", name, line)
		case len(args) > most:
			return fmt.Errorf("unexpected argument %q; usage: %s", args[most], line)
		}
		return nil
	}
}

// strict has commands that only hold others refuse words that name none of them; cobra prints their help and reports
// success.
func strict(c *cobra.Command) {
	for _, child := range c.Commands() {
		strict(child)
	}
	if !c.HasParent() || c.Runnable() || !c.HasSubCommands() {
		return
	}
	c.SuggestionsMinimumDistance = 2
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		text := fmt.Sprintf("unknown command %q for %q", args[0], c.CommandPath())
		if near := c.SuggestionsFor(args[0]); len(near) > 0 {
			text += "; did you mean " + strings.Join(near, " or ") + "?"
		}
		return errors.New(text)
	}
	c.RunE = showHelp
}

// api has the procedures of the admin API: ask(o, c, api.ListTokens, &adminv1.ListTokensRequest{}).
type api = adminv1connect.AdminServiceClient

// ask calls a procedure at the bridge and returns its answer.
func ask[Q, A any](
	o *options, c *cobra.Command,
	procedure func(api, context.Context, *connect.Request[Q]) (*connect.Response[A], error), question *Q,
) (*A, error) {
	client, err := o.client()
	if err != nil {
		return nil, err
	}
	response, err := procedure(client, c.Context(), connect.NewRequest(question))
	if err != nil {
		return nil, err
	}
	return response.Msg, nil
}

// lookupTimeout limits requests for optional information, such as shell completions and hints.
const lookupTimeout = 3 * time.Second

// lookUp is like ask, but gives up after lookupTimeout and never shows progress.
func lookUp[Q, A any](
	ctx context.Context, o *options,
	procedure func(api, context.Context, *connect.Request[Q]) (*connect.Response[A], error), request *Q,
) (*A, error) {
	quiet := *o
	quiet.terminal = func(any) bool { return false }
	client, err := quiet.client()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	response, err := procedure(client, ctx, connect.NewRequest(request))
	if err != nil {
		return nil, err
	}
	return response.Msg, nil
}

// client speaks to the bridge.
func (o *options) client() (adminv1connect.AdminServiceClient, error) {
	address, err := url.Parse(o.bridge)
	if err != nil || address.Host == "" || address.Scheme != "http" && address.Scheme != "https" {
		return nil, usage("--bridge: invalid URL %q; use a URL such as %s", o.bridge, defaultBridge)
	}
	if o.tokenFile == "" {
		return nil, usage("--token-file or FAIRLEAD_ADMIN_TOKEN_FILE is required; " +
			"specify a file that contains a user token or the bridge's admin token (admin.tokenFile)")
	}
	content, err := textfile.Secret(o.tokenFile)
	if err != nil {
		return nil, &failure{code: exitUsage, text: fmt.Sprintf("--token-file: %v", err)}
	}
	token := strings.TrimSpace(content)
	if token == "" || strings.ContainsAny(token, "\r\n") {
		return nil, &failure{code: exitUsage, text: fmt.Sprintf("--token-file: %s must contain exactly one token",
			o.tokenFile)}
	}
	transport, err := o.transport()
	if err != nil {
		return nil, err
	}
	return adminv1connect.NewAdminServiceClient(&http.Client{Transport: transport}, strings.TrimRight(o.bridge, "/"),
		connect.WithInterceptors(&caller{token: token, options: o})), nil
}

// caller shows the token with each call, and says what a failure means and that a call takes long.
type caller struct {
	token   string
	options *options
}

func (c *caller) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		r.Header().Set("Authorization", "Bearer "+c.token)
		done := c.options.progress(os.Stderr, cmp.Or(c.options.doing, "waiting for "+c.options.bridge))
		response, err := next(ctx, r)
		done()
		if connect.CodeOf(err) == connect.CodeUnimplemented && isRolloutProcedure(r.Spec().Procedure) {
			return nil, &failure{exitUnreachable, fmt.Sprintf("the bridge at %s does not support this command; "+
				"upgrade the bridge to the version of this CLI, or check that --bridge is its admin address",
				c.options.bridge)}
		}
		return response, c.options.explain(err)
	}
}

// isRolloutProcedure reports whether a procedure is one that bridges of release 0.2.0 and earlier lack.
func isRolloutProcedure(procedure string) bool {
	return procedure == adminv1connect.AdminServiceListRolloutsProcedure ||
		procedure == adminv1connect.AdminServiceAbortRolloutsProcedure
}

func (c *caller) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return func(ctx context.Context, spec connect.Spec) connect.StreamingClientConn {
		conn := next(ctx, spec)
		conn.RequestHeader().Set("Authorization", "Bearer "+c.token)
		return conn
	}
}

func (c *caller) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return next
}

// Package kubectlcmd implements "fairlead kubectl", which runs a kubectl command through an agent and returns its exit
// code.
package kubectlcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/groupcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewCommand returns the "kubectl" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	var timeout time.Duration
	command := &cobra.Command{
		Use:   "kubectl ACCOUNT -- COMMAND [ARGS]",
		Short: "Run a kubectl command on an account or group",
		Long: `Run a kubectl command on an account, the same way that Clouddriver does. Only the commands and
flags that Clouddriver uses are supported: get, apply, create, replace, delete, patch, scale, logs,
top and rollout. In addition, "describe" prints an account's resources as YAML with their events.

In a terminal, "get" prints tables. Elsewhere, resources are printed as JSON. To choose the format,
use -o json, yaml, name, table or wide. -f takes a file, a directory, or "-" for standard input.
"delete -f" deletes the resources one at a time, in reverse order, and stops at the first failure.
Without -o, apply, create and replace omit the values of Secrets. "describe" always omits them.

If ACCOUNT is a group, a change rolls out to all its member clusters in waves. A terminal shows the
progress of each wave, and tables have a row for each cluster.

Flags after "--" are passed to kubectl. Before "--", --namespace and --context select the bridge.

This command returns the exit code of the kubectl command.`,
		Example: `  fairlead kubectl prod-eu -- get pods --namespace web
  fairlead kubectl eu-shops -- apply -f deployment.yml`,
		Args: func(c *cobra.Command, args []string) error {
			if c.ArgsLenAtDash() != 1 || len(args) < 2 {
				return errors.New(`specify an account or group, followed by "--" and a kubectl command; ` +
					"usage: fairlead kubectl ACCOUNT -- COMMAND [ARGS]")
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			command := kubectl.SplitClientFlags(args[1:])
			if err := command.ValidateVerb(); err != nil {
				// Fail like kubectl, as the bridge does for other invalid commands.
				fmt.Fprintln(c.ErrOrStderr(), "error:", output.OneLine(err.Error()))
				return cmdutil.SilentExitError(cmdutil.ExitFailed)
			}
			if command.Verb == kubectl.DescribeVerb {
				return runDescribe(o, c, args[0], args[1:], timeout)
			}
			return run(o, c, args[0], command, timeout)
		},
	}
	command.Flags().DurationVar(&timeout, "timeout", 0, "time limit for the command (default: the bridge's limit of 10 minutes)")
	return command
}

func run(o *cmdutil.Options, c *cobra.Command, account string, command kubectl.ClientCommand,
	timeout time.Duration) error {
	p, err := newPrinter(command, o.IsTerminal(c.OutOrStdout()), o.OutputFormat)
	if err != nil {
		return err
	}
	client, err := o.Client()
	if err != nil {
		return err
	}
	manifests, err := readManifests(c.InOrStdin(), command)
	if err != nil {
		return err
	}
	lines, err := expandCommand(c.InOrStdin(), command)
	if err != nil {
		return err
	}
	if err := printSelectedBridge(c.Context(), o); err != nil {
		return err
	}
	op, isMutation, _ := kubectl.Parse(lines[0], manifests) // The bridge reports invalid commands.
	// Only a terminal gets progress, so that scripts get the same output as from kubectl.
	isRollout := isMutation && o.IsTerminal(c.ErrOrStderr()) && o.TryGetGroup(c.Context(), account) != nil
	if isMutation && len(lines) > 1 && o.TryGetGroup(c.Context(), account) != nil {
		fmt.Fprintln(c.ErrOrStderr(), "Note: each resource is a separate rollout, so a rollback restores only one. "+
			"To restore all of them, apply the files again.")
	}
	var resources, messages bytes.Buffer
	stdout := c.OutOrStdout()
	if p != nil {
		stdout = &resources
	}
	err = runEach(lines, isMutation, c.ErrOrStderr(), func(arguments []string) error {
		return Execute(c.Context(), o, client, &adminv1.ExecuteRequest{
			Account: account, Arguments: arguments, Stdin: manifests, TimeoutMs: uint64(max(timeout, 0).Milliseconds()),
			Table: p != nil && p.isTable(), SendRolloutId: isRollout,
		}, stdout, io.MultiWriter(c.ErrOrStderr(), &messages))
	})
	if p != nil {
		text, note, printErr := p.format(resources.Bytes(), op.GetList())
		_, writeErr := io.WriteString(c.OutOrStdout(), text)
		if err = cmp.Or(err, printErr, writeErr); err == nil && note != "" {
			fmt.Fprintln(c.ErrOrStderr(), note)
		}
	}
	if isRollout {
		err = groupcmd.ExplainInterruption(o, account, err)
	} else if err != nil && o.IsTerminal(c.ErrOrStderr()) && mayBePartial(manifests, messages.String()) {
		fmt.Fprintln(c.ErrOrStderr(), `Note: the other manifests may have been applied. Check with "fairlead diff".`)
	}
	return o.ExplainErrorIfGroup(c.Context(), account, err)
}

func runDescribe(o *cmdutil.Options, c *cobra.Command, account string, args []string, timeout time.Duration) error {
	get, err := describeAsGet(args)
	if err != nil {
		return err
	}
	client, err := o.Client()
	if err != nil {
		return err
	}
	lines, err := expandCommand(c.InOrStdin(), get)
	if err != nil {
		return err
	}
	if err := printSelectedBridge(c.Context(), o); err != nil {
		return err
	}
	if o.TryGetGroup(c.Context(), account) != nil {
		return cmdutil.UsageErrorf("describe needs an account, but %q is a group; specify one of its members", account)
	}

	d := describer{stdout: c.OutOrStdout(), stderr: c.ErrOrStderr(), now: time.Now()}
	d.execute = func(arguments []string, stdout io.Writer) error {
		return Execute(c.Context(), o, client, &adminv1.ExecuteRequest{
			Account: account, Arguments: arguments, TimeoutMs: uint64(max(timeout, 0).Milliseconds()),
		}, stdout, c.ErrOrStderr())
	}
	return runEach(lines, false, c.ErrOrStderr(), d.describe)
}

// printSelectedBridge finds the bridge. If that fails, a --namespace before "--" was probably meant for kubectl.
func printSelectedBridge(ctx context.Context, o *cmdutil.Options) error {
	err := o.PrintSelectedBridgeOnce(ctx)
	if err != nil && o.KubeFlags.StandardFlags.Namespace != "" && o.ExitCode(err) != cmdutil.ExitInterrupted {
		return fmt.Errorf("%w\nTo pass --namespace to kubectl, put it after \"--\"", err)
	}
	return err
}

// runEach runs command lines in order. Only a read continues after kubectl has failed, so that a change that a canary
// rejects goes no further.
func runEach(lines [][]string, isMutation bool, stderr io.Writer, execute func([]string) error) (result error) {
	for i, line := range lines {
		if isMutation && len(lines) > 1 {
			fmt.Fprintf(stderr, "Deleting %s (%d of %d)\n", output.OneLine(line[len(line)-1]), i+1, len(lines))
		}
		err := execute(line)
		hasExitCode := errors.As(err, new(cmdutil.SilentExitError))
		switch {
		case hasExitCode && isMutation && len(lines) > 1:
			return fmt.Errorf("stopped at resource %d of %d; fix the error or omit that manifest, and retry with "+
				"--ignore-not-found", i+1, len(lines))
		case err != nil && !hasExitCode:
			return err
		}
		result = cmp.Or(result, err)
	}
	return result
}

// Execute runs a kubectl command on the bridge and streams its output. A nonzero exit code is returned as a SilentExit.
func Execute(ctx context.Context, o *cmdutil.Options, client cmdutil.AdminClient,
	request *adminv1.ExecuteRequest, stdout, stderr io.Writer) error {
	stopWatch := o.WatchDatabase(ctx)
	defer stopWatch(false)
	stream, err := client.Execute(ctx, request)
	if err != nil {
		return o.ExplainWriteError(err)
	}
	defer func() { _ = stream.Close() }()
	stopProgress := func() {}
	defer func() { stopProgress() }()
	for stream.Receive() {
		if id := stream.Msg().GetRolloutId(); id != "" {
			stopProgress = groupcmd.FollowRollout(ctx, o, stderr, request.GetAccount(), id)
			continue
		}
		stopProgress()
		stopWatch(false) // A command that produces output is not waiting.
		switch f := stream.Msg().GetFrame().(type) {
		case *adminv1.ExecuteResponse_Stdout:
			_, err = stdout.Write(f.Stdout)
		case *adminv1.ExecuteResponse_Stderr:
			_, err = stderr.Write(f.Stderr)
		case *adminv1.ExecuteResponse_ExitCode:
			if f.ExitCode != 0 {
				return cmdutil.SilentExitError(f.ExitCode)
			}
			return nil
		}
		if err != nil {
			return err
		}
	}
	if err := stream.Err(); err != nil {
		return o.ExplainWriteError(err)
	}
	return errors.New("the response from the bridge ended before the command returned an exit code")
}

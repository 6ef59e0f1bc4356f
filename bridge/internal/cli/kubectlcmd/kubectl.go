// Package kubectlcmd implements "fairlead kubectl", which runs a kubectl command through an agent and returns its exit
// code.
package kubectlcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/operations/kubectl"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/textfile"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// maxStdinBytes is the maximum size of the standard input that the bridge accepts.
const maxStdinBytes = 16 << 20

// NewCommand returns the "kubectl" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	var timeout time.Duration
	command := &cobra.Command{
		Use:   "kubectl ACCOUNT -- COMMAND [ARGS]",
		Short: "Run a kubectl command on an account or group",
		Long: `Run a kubectl command on an account, the same way that Clouddriver does. Only the commands and
flags that Clouddriver uses are supported. Resources are always printed as JSON, and manifests are
read from standard input (-f -).

If ACCOUNT is a group, a change rolls out to all its member clusters in waves.

Flags after "--" are passed to kubectl. Before "--", --namespace and --context select the bridge.

This command returns the exit code of the kubectl command.`,
		Example: `  fairlead kubectl prod-eu -- get pods --namespace web
  fairlead kubectl prod-eu -- apply -f - < deployment.yml`,
		Args: func(c *cobra.Command, args []string) error {
			if c.ArgsLenAtDash() != 1 || len(args) < 2 {
				return errors.New(`specify an account or group, followed by "--" and a kubectl command; ` +
					"usage: fairlead kubectl ACCOUNT -- COMMAND [ARGS]")
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			client, err := o.Client()
			if err != nil {
				return err
			}
			stdin, err := readStdin(c.InOrStdin(), args[1:])
			if err != nil {
				return err
			}
			if err := o.PrintSelectedBridgeOnce(c.Context()); err != nil {
				if o.KubeFlags.StandardFlags.Namespace != "" && o.ExitCode(err) != cmdutil.ExitInterrupted {
					return fmt.Errorf("%w\nTo pass --namespace to kubectl, put it after \"--\"", err)
				}
				return err
			}
			isGroup := announceGroup(o, c, args[0])
			arguments := withJSONOutput(args[1:], stdin)
			_, isMutation, _ := kubectl.Parse(arguments, stdin) // The bridge reports invalid commands.
			err = Execute(c.Context(), o, client, &adminv1.ExecuteRequest{
				Account:   args[0],
				Arguments: arguments,
				Stdin:     stdin,
				TimeoutMs: uint64(max(timeout, 0).Milliseconds()),
			}, c.OutOrStdout(), c.ErrOrStderr())
			if err != nil && o.ExitCode(err) == cmdutil.ExitInterrupted && isGroup && isMutation {
				return cmdutil.NewError(cmdutil.ExitInterrupted, fmt.Sprintf(`interrupted; clusters may have changed. `+
					`Check with "fairlead group status %s"`, shell.Quote(args[0])))
			}
			return o.ExplainErrorIfGroup(c.Context(), args[0], err)
		},
	}
	command.Flags().DurationVar(&timeout, "timeout", 0, "time limit for the command (default: the bridge's limit of 10 minutes)")
	return command
}

// announceGroup reports whether it has told the user that the account is a group. It does so only on a terminal, so
// that scripts get the same output as from kubectl.
func announceGroup(o *cmdutil.Options, c *cobra.Command, account string) bool {
	if !o.IsTerminal(c.ErrOrStderr()) {
		return false
	}
	if group := o.TryGetGroup(c.Context(), account); group == nil || group.GetProblem() != "" {
		return false
	}
	fmt.Fprintf(c.ErrOrStderr(), "%q is a group; changes roll out to all its member clusters.\n"+
		"To follow a rollout, run \"fairlead group status %s --watch\".\n", account, shell.Quote(account))
	return true
}

// withJSONOutput adds "-o json" to the arguments if the command is valid only with that flag. Otherwise, it returns the
// arguments unchanged.
func withJSONOutput(arguments []string, stdin []byte) []string {
	if _, _, err := kubectl.Parse(arguments, stdin); err == nil {
		return arguments
	}
	extended := append([]string{"-o", "json"}, arguments...)
	if _, _, err := kubectl.Parse(extended, stdin); err != nil {
		return arguments
	}
	return extended
}

// readStdin reads standard input only if the arguments request it ("-f -"), so that an open pipe cannot block other
// commands. It returns an error if standard input is a terminal.
func readStdin(stdin io.Reader, arguments []string) ([]byte, error) {
	if !slices.ContainsFunc(arguments, func(a string) bool {
		return a == "-" || strings.HasSuffix(a, "=-") || a == "-f-"
	}) {
		return nil, nil
	}
	if file, isFile := stdin.(*os.File); isFile {
		if info, err := file.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
			return nil, errors.New("cannot read standard input from a terminal; redirect a file or use a pipe")
		}
	}
	content, err := io.ReadAll(io.LimitReader(stdin, maxStdinBytes+1))
	if err == nil && len(content) > maxStdinBytes {
		err = fmt.Errorf("standard input exceeds the limit of %d bytes", maxStdinBytes)
	}
	if err != nil {
		return nil, err
	}
	return textfile.DecodeFile("standard input", content)
}

// Execute runs a kubectl command on the bridge and streams its output. A nonzero exit code is returned as a SilentExit.
func Execute(ctx context.Context, o *cmdutil.Options, client adminv1connect.AdminServiceClient,
	request *adminv1.ExecuteRequest, stdout, stderr io.Writer) error {
	stopWatch := o.WatchDatabase(ctx)
	defer stopWatch(false)
	stream, err := client.Execute(ctx, connect.NewRequest(request))
	if err != nil {
		return o.ExplainWriteError(err)
	}
	defer func() { _ = stream.Close() }()
	for stream.Receive() {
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

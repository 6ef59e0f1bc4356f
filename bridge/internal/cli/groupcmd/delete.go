package groupcmd

import (
	"bufio"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func groupDeleteCommand(o *cmdutil.Options) *cobra.Command {
	var confirmed bool
	command := &cobra.Command{
		Use:     "delete GROUP",
		Aliases: []string{"rm"},
		Short:   "Delete a group but keep its member accounts",
		Long: `Delete a group, the manifests that are stored for drift checks and "fairlead group sync", and the
previous states that are stored for rollbacks. The member accounts and their clusters are not
changed. The command fails while a rollout or a rollback is running. In a terminal, it asks for
confirmation.`,
		Example: `  fairlead group delete eu-shops
  fairlead group delete eu-shops --yes`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			// Do not require --yes without a terminal, because released scripts do not pass it.
			if !confirmed && o.IsTerminal(c.InOrStdin()) && o.IsTerminal(c.OutOrStdout()) &&
				o.IsTerminal(c.ErrOrStderr()) {
				if err := confirmDeletion(c, args[0]); err != nil {
					return err
				}
			}
			request := &adminv1.DeleteGroupRequest{Name: args[0]}
			if _, err := cmdutil.Call(o, c, cmdutil.AdminClient.DeleteGroup, request); err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "Deleted group %s. Its member accounts were not changed.\n", args[0])
			return nil
		},
	}
	command.Flags().BoolVar(&confirmed, "yes", false, "do not ask for confirmation")
	return command
}

// confirmDeletion returns an error unless the user answers yes.
func confirmDeletion(c *cobra.Command, name string) error {
	fmt.Fprintf(c.ErrOrStderr(), "Pipeline stages that use group %s will fail. Delete the group? [y/N] ", name)
	answers := make(chan string, 1)
	go func() { // A read from a terminal cannot be canceled, so Ctrl-C leaves this goroutine to the process exit.
		answer, _ := bufio.NewReader(c.InOrStdin()).ReadString('\n') // The end of the input means no.
		answers <- strings.ToLower(strings.TrimSpace(answer))
	}()
	select {
	case answer := <-answers:
		if answer != "y" && answer != "yes" {
			return errors.New("the group was not deleted")
		}
		return nil
	case <-c.Context().Done():
		return c.Context().Err()
	}
}

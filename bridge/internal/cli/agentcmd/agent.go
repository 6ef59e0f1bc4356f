// Package agentcmd implements "fairlead agent", which lists agents and generates the manifests that join a cluster.
package agentcmd

import (
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
)

// NewCommand returns the "agent" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	agent := &cobra.Command{Use: "agent", Aliases: []string{"agents"}, Short: "Install and list agents"}
	agent.AddCommand(joinCommand(o), listAgentsCommand(o))
	return agent
}

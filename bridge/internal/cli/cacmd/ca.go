// Package cacmd implements "fairlead ca", which shows and rotates the certificate authority.
package cacmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// stepCommand describes the command for one step of a rotation.
type stepCommand struct {
	// step is the name of the step in the admin API.
	step, name, short, long, example string
	show                             func(io.Writer, *adminv1.ReplaceAuthorityResponse)
}

// NewCommand returns the "ca" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	c := &cobra.Command{
		Use:   "ca",
		Short: "Show or rotate the bridge certificate authority (CA)",
		Long: `Show or rotate the CA that the bridges generate automatically. Rotation causes no downtime and has
three steps: generate, activate, and retire. Until the last step, you can roll back.

If agents.tls.certFile is set, you manage the CA yourself.
See docs/reference/access.md#custom-certificates.`,
	}
	for _, s := range []stepCommand{
		{"", "show", "Show the CAs and the progress of a rotation", "",
			"Show the pins, and the agents that are not ready for the next step", printCAs},
		{"prepare", "generate", "Generate the next CA", "",
			"Start a rotation and print the pins for agents", printGenerateResult},
		{"replace", "activate", "Activate the next CA", activateHelp,
			"Switch CAs after every agent has both pins", printActivateResult},
		{"rollback", "rollback", "Activate the previous CA again", rollbackHelp,
			"Let agents that do not have the new pin reconnect", printRollbackResult},
		{"finish", "retire", "Stop trusting previous CAs", retireHelp,
			"Finish the rotation a day after activation", printRetireResult},
	} {
		c.AddCommand(s.newCommand(o))
	}
	return c
}

func (s stepCommand) newCommand(o *cmdutil.Options) *cobra.Command {
	request := &adminv1.ReplaceAuthorityRequest{Step: s.step}
	c := &cobra.Command{
		Use: s.name, Short: s.short, Long: s.long, Args: cmdutil.RangeArgs(0, 0),
		Example: fmt.Sprintf("  # %s\n  fairlead ca %s", s.example, s.name),
		RunE: func(c *cobra.Command, _ []string) error {
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ReplaceAuthority, request)
			if err != nil {
				return err
			}
			return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
				s.show(w, response)
				if request.GetForce() {
					printForcedClients(w, response.GetProgress())
				}
			})
		},
	}
	if s.step == "replace" || s.step == "finish" {
		c.Flags().BoolVar(&request.AllowUnverified, "allow-unverified", false,
			"proceed although the CAs of some agents or plugins are unknown")
	}
	if s.step != "" && s.step != "prepare" {
		c.Flags().BoolVar(&request.Force, "force", false, "proceed even if agents or plugins are locked out")
	}
	return c
}

func printGenerateResult(w io.Writer, m *adminv1.ReplaceAuthorityResponse) {
	if len(m.GetFormerPins()) > 0 {
		fmt.Fprintln(w, `Warning: The previous rotation is not finished. "fairlead ca retire" finishes it, and `+
			`"fairlead ca rollback" undoes it and replaces the next CA.`)
	}
	fmt.Fprintf(w, "Configure both pins on every agent (clouddriver.tls.pin, or bridge.caPin in the Helm chart):\n  %s\n"+
		"If Clouddriver connects to standalone bridges, add this certificate to the plugin's caFile:\n%s"+
		"Then run: fairlead ca activate\n", caPinsForAgents(m), m.GetNextCertificate())
}

const activateHelp = `Activate the next CA on all bridges.

First, configure every agent with the pins of both CAs. The command changes nothing and lists the
agents that would be locked out, unless you add --force.

The bridges cannot check disconnected agents, or plugins that connect over the network. After you
have checked them yourself, add --allow-unverified.

To undo the activation, run "fairlead ca rollback".`

const rollbackHelp = `Undo "fairlead ca activate". This is possible until you run "fairlead ca retire".

Agents that are locked out reconnect automatically. The CA that was active becomes the next CA
again, so its certificates stay valid. The command fails if a connected agent no longer has the
previous pin, unless you add --force.`

const retireHelp = `Stop trusting previous CAs and delete their keys. You cannot roll back afterward.

The command fails for a day after the activation, and while an agent or a plugin may depend on a
previous CA. To see which ones do, run "fairlead ca show".`

func printActivateResult(w io.Writer, m *adminv1.ReplaceAuthorityResponse) {
	fmt.Fprintf(w, "The bridges now use CA %s. Wait one day, then run: fairlead ca retire\n", m.GetPin())
	if m.GetRollbackPin() != "" {
		fmt.Fprintln(w, "If agents cannot reconnect, run: fairlead ca rollback")
	} else {
		fmt.Fprintln(w, "An agent that does not have this pin cannot reconnect until you add it.")
	}
}

func printRollbackResult(w io.Writer, m *adminv1.ReplaceAuthorityResponse) {
	fmt.Fprintf(w, "The bridges use CA %s again.\nTo continue the rotation, configure both pins on every agent:\n  %s\n"+
		"Then run: fairlead ca activate\n", m.GetPin(), caPinsForAgents(m))
}

func printRetireResult(w io.Writer, m *adminv1.ReplaceAuthorityResponse) {
	fmt.Fprintf(w, "No previous CA is trusted. Agents need only: %s\n", caPinsForAgents(m))
}

// caPinsForAgents returns the CA pins that agents must trust. The list includes the next CA, because activating that CA
// locks out the agents that lack its pin.
func caPinsForAgents(m *adminv1.ReplaceAuthorityResponse) string {
	if m.GetNextPin() == "" {
		return m.GetPin()
	}
	return m.GetPin() + "," + m.GetNextPin()
}

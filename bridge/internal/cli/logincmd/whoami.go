package logincmd

import (
	"io"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
)

// NewWhoamiCommand returns the "whoami" command.
func NewWhoamiCommand(o *cmdutil.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "whoami",
		Short: "Show your user, role, bridge and credentials",
		Long:  `Show the user and role that the bridge sees, and the bridge and credentials that commands use.`,
		Example: `  fairlead whoami
  fairlead whoami --context staging -o json`,
		Args: cmdutil.RangeArgs(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			route, err := o.BridgeRoute()
			if err != nil {
				return err
			}
			var user sso.User
			if err := o.GetJSON(c.Context(), route, sso.UserPath, &user); err != nil {
				return err
			}
			return printUser(o, c, route, user)
		},
	}
}

func printUser(o *cmdutil.Options, c *cobra.Command, route cmdutil.BridgeRoute, user sso.User) error {
	bridge, credentials := route.URL, "the admin token of the pod"
	if location, found := o.BridgeLocation(); found {
		bridge = location.String()
	}
	if route.Login != nil {
		credentials = "login with " + route.Login.Issuer
	} else if o.TokenFile != "" {
		credentials = "token file " + o.TokenFile
	}
	fields := map[string]any{"user": user.Name, "role": user.Role, "accounts": output.ToList(user.Accounts),
		"bridge": bridge, "credentials": credentials}
	isLimited := identity.Role(user.Role).IsLimited()
	if isLimited {
		fields["visibleAccounts"] = output.ToList(user.VisibleAccounts)
	}
	document, err := structpb.NewStruct(fields)
	if err != nil {
		return err
	}
	if user.RoleHint != "" {
		cmdutil.Warnf(c, "a rule in admin.oidc was skipped: %s", user.RoleHint)
	}
	return o.Print(c.OutOrStdout(), document, func(w io.Writer) {
		output.PrintRow(w, "User:", user.Name)
		output.PrintRow(w, "Role:", user.Role)
		if len(user.Accounts) > 0 {
			output.PrintRow(w, "Accounts:", strings.Join(user.Accounts, ", "))
		}
		if isLimited {
			output.PrintRow(w, "Visible accounts:", output.TruncateList(user.VisibleAccounts))
		}
		output.PrintRow(w, "Bridge:", bridge)
		output.PrintRow(w, "Credentials:", credentials)
	})
}

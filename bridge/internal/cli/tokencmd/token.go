// Package tokencmd implements "fairlead token", which creates, lists and revokes tokens.
package tokencmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewCommand returns the "token" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	token := &cobra.Command{
		Use:     "token",
		Aliases: []string{"tokens"},
		Short:   "Manage enrollment tokens and user tokens",
	}
	token.AddCommand(createTokenCommand(o), listTokensCommand(o), revokeTokenCommand(o))
	return token
}

func createTokenCommand(o *cmdutil.Options) *cobra.Command {
	var accounts []string
	var ttl time.Duration
	var description, role string
	var uses uint32
	create := &cobra.Command{
		Use:   "create --accounts PATTERN,…",
		Short: "Create an enrollment token or a user token",
		Args:  cmdutil.RangeArgs(0, 0),
		Long: `Create a token. The token is shown only once. To add a single cluster, use "fairlead agent join",
which creates the token for you.

By default, this creates an enrollment token, which lets an agent serve only the accounts that match
--accounts. The agent exchanges the token for a 24-hour certificate each time it starts, so keep the
token in the agent's Secret. If you revoke the token with "fairlead token revoke", agents that use
it are disconnected within seconds.

--uses limits how many agents can enroll. Each of these agents must persist its certificate
(clouddriver.auth.certificateFile or certificateSecret). By default, agents lose access when the
token expires. If you set --uses, agents that have already enrolled keep their access.

With --role, the command creates a user token. A token with the account-manager role can manage only
the accounts that match --accounts, but sees all accounts. The team-viewer and team-manager roles
see only the accounts that match.`,
		Example: `  # Create an enrollment token for production accounts
  fairlead token create --accounts 'prod-*'

  # Create a single-use enrollment token that must be used within an hour
  fairlead token create --accounts prod-eu --uses 1 --ttl 1h

  # Create a read-only user token that is valid for 30 days
  fairlead token create --role viewer --ttl 30d --description alice

  # Create a read-only user token that sees only one team's accounts
  fairlead token create --role team-viewer --accounts 'team-a-*'`,
		RunE: func(c *cobra.Command, _ []string) error {
			if ttl < 0 || ttl > 0 && ttl < time.Second {
				return cmdutil.UsageErrorf("--ttl must be at least 1s, got %s; omit it for a token that never expires", ttl)
			}
			if role == "" && len(accounts) == 0 {
				return cmdutil.UsageErrorf("specify --accounts for an enrollment token (* is a wildcard), or --role for a user token")
			}
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.CreateToken, &adminv1.CreateTokenRequest{
				Accounts:    accounts,
				TtlSeconds:  uint64(ttl / time.Second),
				Description: description,
				Uses:        uses,
				Role:        role,
			})
			if err != nil {
				return err
			}
			for _, warning := range response.GetWarnings() {
				cmdutil.Warnf(c, "%s", output.OneLine(warning))
			}
			return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
				output.PrintRow(w, "TOKEN", response.GetToken())
				output.PrintRow(w, "ID", response.GetId())
				if role != "" {
					fmt.Fprintf(w, "\nThis token grants the role %s. It will not be shown again.\nSave it in a file that only the user can read, and pass that file with --token-file.\n", describeRole(role, accounts))
					return
				}
				output.PrintRow(w, "CA PIN", response.GetCaPin())
				fmt.Fprintf(w, "\nAn agent with this token can serve these accounts: %s\nThe token will not be shown again. Configure the agent with the token (clouddriver.auth.tokenFile) and the CA pin (clouddriver.tls.pin).\n", strings.Join(accounts, ", "))
			})
		},
	}
	cmdutil.AccountPatternsVar(create.Flags(), &accounts, "accounts", nil,
		"account name patterns that the token covers (* is a wildcard)")
	create.Flags().DurationVar(&ttl, "ttl", 0, "token lifetime, such as 30d (0 means that the token never expires)")
	create.Flags().StringVar(&description, "description", "", "description to show in \"fairlead token list\"")
	create.Flags().Uint32Var(&uses, "uses", 0, "maximum number of agents that can enroll (0 is unlimited)")
	create.Flags().StringVar(&role, "role", "", "create a user token with this role: "+identity.RoleNames)
	return create
}

// describeRole describes what a user token allows.
func describeRole(role string, accounts []string) string {
	if len(accounts) == 0 {
		return role
	}
	return role + " for accounts " + strings.Join(accounts, ", ")
}

func listTokensCommand(o *cmdutil.Options) *cobra.Command {
	return cmdutil.WithNameOutput(&cobra.Command{
		Use:   "list",
		Short: "List tokens without their secret values",
		Long: `List tokens without their secret values.

A pending token is waiting for an agent to enroll. A bound token works only for the agents that have
enrolled. A permanent token never expires, and anyone who has a copy can connect an agent.`,
		Example: `  # List all tokens
  fairlead token list`,
		Args: cmdutil.RangeArgs(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListTokens, &adminv1.ListTokensRequest{})
			if err != nil {
				return err
			}
			return o.PrintList(c.OutOrStdout(), response, output.Names(response.GetTokens(), (*adminv1.Token).GetId),
				func(w io.Writer) { printTokens(w, response.GetTokens(), time.Now()) })
		},
	})
}

func printTokens(w io.Writer, tokens []*adminv1.Token, now time.Time) {
	if len(tokens) == 0 {
		fmt.Fprintln(w, "No tokens found. Run \"fairlead token create --accounts PATTERN\" to create one.")
		return
	}
	output.PrintRow(w, "ID", "ROLE", "ACCOUNTS", "USES", "CREATED", "EXPIRES", "LAST USED", "STATE", "DESCRIPTION")
	for _, t := range tokens {
		expires, used := output.FormatUntil(t.GetExpires(), now), "never"
		if t.GetRevoked() {
			expires = "revoked"
		}
		state := string(identity.StateOfToken(t, now))
		if state == string(identity.TokenBound) {
			expires = "never" // The expiry ends only enrollment.
		}
		if t.GetLastRejected() != nil {
			state += " (rejected an agent " + output.FormatAgo(t.GetLastRejected(), now) + ")"
		}
		if t.GetLastUsed() != nil {
			used = output.FormatAgo(t.GetLastUsed(), now)
		}
		uses, role := "unlimited", cmp.Or(t.GetRole(), "agent")
		if t.GetUses() > 0 {
			uses = fmt.Sprintf("%d of %d", t.GetUsed(), t.GetUses())
		}
		output.PrintRow(w, t.GetId(), role, output.TruncateList(t.GetAccounts()), uses, output.FormatAgo(t.GetCreated(),
			now),
			expires, used, state, t.GetDescription())
	}
}

func revokeTokenCommand(o *cmdutil.Options) *cobra.Command {
	revoke := &cobra.Command{
		Use:   "revoke ID",
		Short: "Revoke a token and close the sessions that use it",
		Example: `  # Revoke a token by the ID shown in "fairlead token list"
  fairlead token revoke ID`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.RevokeToken,
				&adminv1.RevokeTokenRequest{Id: args[0]})
			if err != nil {
				return err
			}
			return o.Print(c.OutOrStdout(), response,
				func(w io.Writer) { fmt.Fprintf(w, "Revoked token %s.\n", args[0]) })
		},
	}
	return revoke
}

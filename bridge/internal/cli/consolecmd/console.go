// Package consolecmd implements "fairlead console", which serves the web console on the loopback interface. The
// browser never receives the token.
package consolecmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/admin/console/consoleproxy"
	"github.com/fairlead/fairlead/bridge/internal/cli/browser"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
)

// NewCommand returns the "console" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	var port uint16
	var noBrowser bool
	c := &cobra.Command{
		Use:   "console",
		Short: "Open the web console in a browser",
		Long: `Open the web console in a browser, already logged in. The command serves the console on 127.0.0.1
until you interrupt it, and reconnects if the bridge's pod restarts.

The printed link logs in one browser and then stops working. The browser never receives your token.
You have the same role as in other commands, which "fairlead whoami" shows.`,
		Example: `  fairlead console
  fairlead console --context staging --no-browser --port 8082`,
		Args: cmdutil.RangeArgs(0, 0),
		RunE: func(c *cobra.Command, _ []string) error { return serveConsole(o, c, port, !noBrowser) },
	}
	c.Flags().Uint16Var(&port, "port", 0, "local port to listen on (default: a free port)")
	c.Flags().BoolVar(&noBrowser, "no-browser", false, "print the link without opening a browser")
	return c
}

func serveConsole(o *cmdutil.Options, c *cobra.Command, port uint16, openBrowser bool) error {
	r, err := o.BridgeRoute()
	if err != nil {
		return err
	}
	bridge, err := url.Parse(r.URL)
	if err != nil {
		return err
	}
	if err := o.PrintSelectedBridgeOnce(c.Context()); err != nil {
		return err
	}
	// loginPending is canceled when the browser uses the login link or when the command returns. The temporary redirect
	// page is removed at that point.
	loginPending, endLogin := context.WithCancel(c.Context())
	defer endLogin()
	proxy, err := consoleproxy.Listen(c.Context(), consoleproxy.Options{
		Port:      int(port),
		BridgeURL: bridge,
		Transport: r.Transport,
		GetToken:  func(ctx context.Context) (string, error) { return o.Token(ctx, r) },
		OnLogin:   endLogin,
		OnLogout:  func(link string) { fmt.Fprintf(c.OutOrStdout(), "Logged out. To log in again, open %s\n", link) },
	})
	if err != nil {
		return explainConsoleError(c.Context(), o, err)
	}
	link := proxy.LoginURL()
	fmt.Fprintf(c.OutOrStdout(), "The console is at %s\nThe link works once. Press Ctrl+C to stop.\n", link)
	if openBrowser {
		removePage, err := browser.Launch(link, o.Env.Get)
		if err != nil {
			cmdutil.Warnf(c, "cannot open a browser: %v; open the link yourself", err)
		} else {
			defer removePage()
			context.AfterFunc(loginPending, removePage)
		}
	}
	if err := proxy.Run(c.Context()); err != nil && c.Context().Err() == nil {
		return err
	}
	return cmdutil.SilentExitError(cmdutil.ExitInterrupted) // Ctrl-C is the normal way to stop, so print no error.
}

func explainConsoleError(ctx context.Context, o *cmdutil.Options, err error) error {
	var network *net.OpError
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, consoleproxy.ErrTokenRejected):
		return cmdutil.NewError(cmdutil.ExitDenied, fmt.Sprintf("cannot log in to the console of %s: %v",
			o.DescribeBridge(), err))
	case errors.As(err, &network) && network.Op == "listen":
		return err
	case errors.As(err, &network):
		return o.ExplainError(connect.NewError(connect.CodeUnavailable, err))
	}
	return o.ExplainError(err)
}

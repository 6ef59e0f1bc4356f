// Package logincmd implements "fairlead login", "fairlead logout" and "fairlead whoami".
package logincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/loginstore"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
)

type loginFlags struct {
	useDevice, noBrowser bool
	issuerCAFile         string
}

// NewCommand returns the "login" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	var flags loginFlags
	c := &cobra.Command{
		Use:   "login [URL]",
		Short: "Log in to a bridge with single sign-on",
		Long: `Log in to a bridge with its identity provider. URL is the address of the console. It defaults to
--bridge, and then to the last login.

Later commands use this bridge without any flags, including --pin and --ca-file, and refresh the
login automatically. To use an earlier login to another bridge, pass its URL to --bridge.

Logins are stored in fairlead/logins.json in your configuration directory, such as ~/.config, or in
logins.json in FAIRLEAD_CONFIG_DIR.`,
		Example: `  fairlead login https://fairlead.example.com
  fairlead login https://10.1.2.3:8082 --pin sha256:0123abcd
  fairlead login --device   # on a machine without a browser`,
		Args: cmdutil.RangeArgs(0, 1),
		RunE: func(c *cobra.Command, args []string) error { return logIn(o, c, args, flags) },
	}
	c.Flags().BoolVar(&flags.useDevice, "device", false, "log in by entering a code in a browser on another device")
	c.Flags().BoolVar(&flags.noBrowser, "no-browser", false, "print the link without opening a browser")
	c.Flags().StringVar(&flags.issuerCAFile, "issuer-ca-file", "",
		"PEM file with the CA of the identity provider (default: the system CAs)")
	return c
}

// selectBridge returns the URL that the argument or --bridge names, or "" if neither is set.
func selectBridge(o *cmdutil.Options, c *cobra.Command, args []string) (string, error) {
	if o.KubeFlags != (cmdutil.KubeFlags{}) {
		return "", cmdutil.UsageErrorf("a login belongs to a bridge's URL, not to a cluster; " +
			"remove --context, --namespace, --kubeconfig and the --bridge-* flags")
	}
	text, hasFlag := o.BridgeURL, c.Flags().Changed("bridge")
	switch {
	case len(args) > 0 && hasFlag:
		return "", cmdutil.UsageErrorf("specify the URL either as an argument or with --bridge")
	case len(args) > 0:
		text = args[0]
	case text == "" && !hasFlag:
		return "", nil
	}
	address := text
	if !strings.Contains(address, "://") {
		address = "https://" + address
	}
	// Users copy the URL from a page of the console.
	bridge, _, _ := strings.Cut(loginstore.NormalizeURL(address)+"/", "/console/")
	if bridge = loginstore.NormalizeURL(bridge); bridge == "" {
		return "", cmdutil.UsageErrorf("invalid URL %q; use a URL such as https://fairlead.example.com", text)
	}
	return bridge, nil
}

// newLogin returns a login without tokens. CA settings that no flag sets come from the previous login to the bridge.
func newLogin(o *cmdutil.Options, bridge string, flags loginFlags) (*loginstore.Login, error) {
	login, err := loginstore.Default(o.Env.Get).Find(bridge)
	switch {
	case err != nil:
		return nil, err
	case login == nil && bridge == "":
		return nil, cmdutil.UsageErrorf(`specify the bridge's URL, as in "fairlead login https://fairlead.example.com"`)
	case login == nil:
		login = &loginstore.Login{Bridge: bridge}
	}
	if !sso.IsSecureURL(login.Bridge) {
		return nil, cmdutil.UsageErrorf("cannot log in to %s, because plain HTTP would expose your token; use https://",
			login.Bridge)
	}
	if o.CAPin+o.CAFile != "" {
		login.CAPin, login.CAFile = o.CAPin, o.CAFile
	}
	login.IssuerCAFile = cmp.Or(flags.issuerCAFile, login.IssuerCAFile)
	for _, file := range []*string{&login.CAFile, &login.IssuerCAFile} {
		if *file != "" {
			if *file, err = filepath.Abs(*file); err != nil {
				return nil, err
			}
		}
	}
	return login, nil
}

func logIn(o *cmdutil.Options, c *cobra.Command, args []string, flags loginFlags) error {
	ctx, store := c.Context(), loginstore.Default(o.Env.Get)
	if c.Flags().Changed("token-file") {
		return cmdutil.UsageErrorf("--token-file needs no login; remove it, or pass it to other commands with --bridge")
	}
	bridge, err := selectBridge(o, c, args)
	if err != nil {
		return err
	}
	login, err := newLogin(o, bridge, flags)
	if err != nil {
		return err
	}
	if err := store.Validate(ctx); err != nil {
		return err
	}
	route, err := o.LoginRoute(login)
	if err != nil {
		return err
	}
	settings, err := fetchSettings(ctx, o, route)
	if err != nil {
		return err
	}
	login.Issuer, login.ClientID = settings.Issuer, settings.ClientID
	login.PublicSecret, login.RuleClaims = settings.PublicSecret, settings.RuleClaims
	client, err := login.Client(settings.Scopes...)
	if err != nil {
		return err
	}
	var user sso.User
	// complete lets the bridge verify the tokens before they replace an earlier login.
	complete := func(tokens sso.Tokens) error {
		login.Tokens = tokens
		err := cmdutil.RequestJSON(ctx, route.ClientWithToken(tokens.Credential()), http.MethodPost,
			route.URL+sso.LoginPath, &user)
		if err != nil {
			return explainRejection(o, err)
		}
		return store.Save(ctx, login)
	}
	if flags.useDevice {
		err = logInWithDevice(c, client, complete)
	} else {
		err = logInWithBrowser(o, c, client, settings.RedirectURL, !flags.noBrowser, complete)
	}
	if err != nil {
		return explainLoginError(err)
	}
	warnAboutLogin(o, c, login)
	if o.IsMachineReadable() {
		return printUser(o, c, route, user)
	}
	fmt.Fprintln(c.OutOrStdout(), output.OneLine(fmt.Sprintf("Logged in to %s as %s with the %s role.", login.Bridge,
		user.Name, user.Role)))
	return nil
}

func fetchSettings(ctx context.Context, o *cmdutil.Options, route cmdutil.BridgeRoute) (sso.Settings, error) {
	defer o.StartProgress(os.Stderr, "waiting for "+o.DescribeBridge())()
	var settings sso.Settings
	err := cmdutil.RequestJSON(ctx, route.ClientWithToken(""), http.MethodGet, route.URL+sso.SettingsPath, &settings)
	if connect.CodeOf(err) == connect.CodeUnimplemented ||
		err == nil && (settings.ClientID == "" || !sso.IsLoopbackRedirectURL(settings.RedirectURL)) {
		return settings, fmt.Errorf("the server at %s offers no single sign-on for the CLI; check that it is the "+
			"bridge's admin address, and ask an operator to set admin.sso.cliClientID. You can also use --token-file",
			route.URL)
	}
	return settings, o.ExplainError(err)
}

func logInWithDevice(c *cobra.Command, client *sso.Client, complete func(sso.Tokens) error) error {
	tokens, err := client.LogInWithDevice(c.Context(), func(link, userCode string) {
		fmt.Fprintln(c.ErrOrStderr(), output.OneLine("On any device, open "+link+" and enter the code "+userCode))
	})
	if err != nil {
		return err
	}
	return complete(tokens)
}

// explainRejection converts the error of the bridge's verification.
func explainRejection(o *cmdutil.Options, err error) error {
	switch connect.CodeOf(err) {
	case connect.CodePermissionDenied:
		return cmdutil.NewError(cmdutil.ExitDenied,
			"cannot log in: your user has no role: "+o.ExplainError(err).Error())
	case connect.CodeUnauthenticated:
		return cmdutil.NewError(cmdutil.ExitDenied, "cannot log in: the bridge rejected the identity provider's token; "+
			"an operator can find the reason in the bridge log, such as a wrong clock or wrong keys in admin.oidc")
	}
	return o.ExplainError(err)
}

func explainLoginError(err error) error {
	_, isExplained := errors.AsType[*cmdutil.ExitError](err)
	switch {
	case isExplained || errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, sso.ErrUnavailable):
		return cmdutil.NewError(cmdutil.ExitUnreachable, fmt.Sprintf("cannot log in: %v; retry later, or use "+
			"--bridge with --token-file. If the provider has a private CA, pass --issuer-ca-file", err))
	case errors.Is(err, sso.ErrExpired):
		return fmt.Errorf("cannot log in: %w; log in again", err)
	}
	return fmt.Errorf("cannot log in: %w", err)
}

// warnAboutLogin reports why later commands might not use a new login.
func warnAboutLogin(o *cmdutil.Options, c *cobra.Command, login *loginstore.Login) {
	if login.RefreshToken == "" {
		cmdutil.Warnf(c, "the identity provider issued no refresh token, so this login ends at %s; "+
			"an operator can allow the offline_access scope", login.ExpiresAt.Format("15:04 MST"))
	}
	bridge := o.Env.Get("FAIRLEAD_BRIDGE")
	selection, _ := o.KubeFlags.ClusterSelection(o.Env) // Only flags can conflict, and none is set.
	switch {
	case o.TokenFile != "":
		cmdutil.Warnf(c, "FAIRLEAD_ADMIN_TOKEN_FILE takes precedence over this login; unset it")
	case bridge != "" && loginstore.NormalizeURL(bridge) != login.Bridge:
		cmdutil.Warnf(c, "FAIRLEAD_BRIDGE selects another bridge; unset it to use this login")
	case bridge == "" && selection.KubeconfigPath+selection.Context+selection.Namespace != "":
		cmdutil.Warnf(c, "a FAIRLEAD_BRIDGE_* variable selects a bridge's pod; unset it to use this login")
	}
}

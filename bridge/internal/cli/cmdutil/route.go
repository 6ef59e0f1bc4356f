package cmdutil

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/fairlead/fairlead/bridge/internal/cli/loginstore"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	"github.com/fairlead/fairlead/internal/textfile"
)

// DefaultBridgeURL is the bridge's URL for a CLI that runs in the bridge's own pod. The CLI uses this URL if the user
// sets a token file but selects neither a URL nor a cluster.
const DefaultBridgeURL = "http://127.0.0.1:8082"

// BridgeRoute describes how requests reach the bridge: directly by URL, or through a port forward to the bridge's pod.
type BridgeRoute struct {
	URL string
	// Transport sends the requests. It does not add an Authorization header.
	Transport http.RoundTripper
	// PodClient connects to the bridge's pod. It is nil if the CLI connects directly by URL, which requires a token
	// file or a login.
	PodClient *discovery.Client
	// Login is the stored login that authenticates the requests, if any.
	Login *loginstore.Login
}

// discoveryState caches the client for the bridge's pod between the requests of one CLI run.
type discoveryState struct {
	clientInitMu     sync.Mutex
	client           atomic.Pointer[discovery.Client]
	selectionPrinted atomic.Bool
	// route is the route of the last admin client. outagePrinted is true after the warning about the database.
	route         atomic.Pointer[BridgeRoute]
	outagePrinted atomic.Bool
	// login is set after a route with a stored login was selected, so that all requests use the same bridge.
	login atomic.Pointer[loginstore.Login]
}

// BridgeRoute decides from the flags whether to reach the bridge by URL or through its pod. "fairlead help connecting"
// lists the rules. BridgeRoute sends no request.
func (o *Options) BridgeRoute() (BridgeRoute, error) {
	// Reject flags that are set but empty. Otherwise, an unset variable in a script would silently select the admin
	// token or the current context.
	if o.isGlobalFlagSet("bridge") && o.BridgeURL == "" {
		return BridgeRoute{}, UsageErrorf(`--bridge: invalid URL ""; use a URL such as %s`, DefaultBridgeURL)
	}
	if o.isGlobalFlagSet("token-file") && o.TokenFile == "" {
		return BridgeRoute{}, UsageErrorf("--token-file is empty; specify a file, or omit the flag to use the bridge's admin token")
	}
	if o.isGlobalFlagSet("bridge") && o.KubeFlags.isSet() {
		return BridgeRoute{}, UsageErrorf("--bridge cannot be combined with --context, --namespace, --kubeconfig or a " +
			"--bridge-* flag, which find the bridge in Kubernetes; remove one of them")
	}
	selection, err := o.KubeFlags.ClusterSelection(o.Env)
	if err != nil {
		return BridgeRoute{}, err
	}
	selectsPod := o.KubeFlags.isSet() || o.BridgeURL == "" && selection != discovery.ClusterSelection{}
	if !selectsPod && o.TokenFile == "" && o.podClient() == nil {
		switch login, err := o.findLogin(); {
		case err != nil:
			return BridgeRoute{}, err
		case login != nil:
			return o.LoginRoute(login)
		}
	}
	config, err := o.tlsConfig()
	if err != nil {
		return BridgeRoute{}, err
	}
	if selectsPod || o.BridgeURL == "" && o.TokenFile == "" {
		return o.podRoute(config)
	}
	bridge := cmp.Or(o.BridgeURL, DefaultBridgeURL)
	address, err := url.Parse(bridge)
	if err != nil || address.Host == "" || address.Scheme != "http" && address.Scheme != "https" {
		return BridgeRoute{}, UsageErrorf("--bridge: invalid URL %q; use a URL such as %s", bridge, DefaultBridgeURL)
	}
	if o.TokenFile == "" {
		return BridgeRoute{}, UsageErrorf("--token-file or FAIRLEAD_ADMIN_TOKEN_FILE is required with --bridge or "+
			"FAIRLEAD_BRIDGE; specify a file that contains a user token or the bridge's admin token (admin.tokenFile), "+
			`or run "fairlead login %s"`, bridge)
	}
	transport, err := o.directTransport(address, config)
	if err != nil {
		return BridgeRoute{}, err
	}
	return BridgeRoute{URL: strings.TrimRight(bridge, "/"), Transport: transport}, nil
}

func (o *Options) isGlobalFlagSet(name string) bool {
	return o.rootCmd != nil && o.rootCmd.PersistentFlags().Changed(name)
}

func (o *Options) podRoute(config *tls.Config) (BridgeRoute, error) {
	o.discoveryState.clientInitMu.Lock()
	defer o.discoveryState.clientInitMu.Unlock()
	client := o.podClient()
	if client == nil {
		cluster, err := o.Cluster()
		if errors.Is(err, discovery.ErrNoKubeconfig) {
			return BridgeRoute{}, UsageErrorf("cannot find a bridge: %v; specify the kubeconfig of Spinnaker's cluster with "+
				"--bridge-kubeconfig or KUBECONFIG, connect directly with --bridge (FAIRLEAD_BRIDGE) and --token-file, "+
				`or run "fairlead login URL"`, err)
		}
		if err != nil {
			return BridgeRoute{}, err
		}
		client, err = discovery.New(cluster, discovery.Options{
			PodName: o.KubeFlags.pod, Port: int(o.KubeFlags.port), ReadTokenFromPod: o.TokenFile == "", TLS: config,
		})
		if err != nil {
			return BridgeRoute{}, UsageErrorf("%v", err)
		}
		o.discoveryState.client.Store(client)
		context.AfterFunc(o.rootCmd.Context(), client.Close)
	}
	return BridgeRoute{URL: client.URL(), Transport: client.Transport(), PodClient: client}, nil
}

// podClient returns the client for the bridge's pod. It returns nil unless BridgeRoute has selected a route through the
// pod.
func (o *Options) podClient() *discovery.Client {
	if o.discoveryState == nil {
		return nil
	}
	return o.discoveryState.client.Load()
}

func (o *Options) ReadTokenFile() (string, error) {
	content, err := textfile.ReadSecret(o.TokenFile)
	if err != nil {
		return "", UsageErrorf("--token-file: %v", err)
	}
	token := strings.TrimSpace(content)
	if token == "" || strings.ContainsAny(token, "\r\n") {
		return "", UsageErrorf("--token-file: %s must contain exactly one token", o.TokenFile)
	}
	return token, nil
}

// ConnectToBridgePod finds the bridge's pod and connects to it immediately, instead of on the first request. It does
// nothing if the CLI connects directly by URL.
func (o *Options) ConnectToBridgePod(ctx context.Context) error {
	r, err := o.BridgeRoute()
	if err != nil || r.PodClient == nil {
		return err
	}
	defer o.StartProgress(os.Stderr, "finding the bridge")()
	return o.ExplainError(r.PodClient.Connect(ctx))
}

// PrintSelectedBridgeOnce prints the selected pod, or the URL of the last login, to standard error. Commands call it
// before they change anything. Later calls print nothing.
func (o *Options) PrintSelectedBridgeOnce(ctx context.Context) error {
	isImplicit := o.podClient() != nil || o.selectedLogin() != nil && o.BridgeURL == ""
	if !isImplicit || o.discoveryState.selectionPrinted.Load() {
		return nil
	}
	if err := o.ConnectToBridgePod(ctx); err != nil {
		return err
	}
	if !o.discoveryState.selectionPrinted.Swap(true) {
		fmt.Fprintln(o.rootCmd.ErrOrStderr(), output.OneLine("Using "+o.DescribeBridge()+"."))
	}
	return nil
}

// BridgeLocation returns the location of the bridge's pod. The boolean is false if the CLI is not connected to a pod.
func (o *Options) BridgeLocation() (discovery.Location, bool) {
	if client := o.podClient(); client != nil {
		return client.Location()
	}
	return discovery.Location{}, false
}

// bridgeAddress returns the bridge's URL or pod, for messages.
func (o *Options) bridgeAddress() string {
	switch location, found := o.BridgeLocation(); {
	case found:
		return location.String()
	case o.podClient() != nil:
		return "the forwarded port"
	case o.selectedLogin() != nil:
		return o.selectedLogin().Bridge
	}
	return cmp.Or(o.BridgeURL, DefaultBridgeURL)
}

// DescribeBridge returns a phrase for messages, such as "the bridge at URL" or "the bridge in POD".
func (o *Options) DescribeBridge() string {
	switch location, found := o.BridgeLocation(); {
	case found:
		return "the bridge in " + location.String()
	case o.podClient() != nil:
		return "the bridge"
	}
	return "the bridge at " + o.bridgeAddress()
}

func explainDiscoveryError(err *discovery.Error) error {
	switch err.Reason {
	case discovery.Denied:
		return NewError(ExitDenied, err.Message)
	case discovery.Ambiguous:
		return NewError(ExitUsage, err.Message)
	}
	return NewError(ExitUnreachable, err.Message)
}

// ExplainWriteError is like ExplainError, but for a request that may change something. If the connection was lost, the
// message warns that the outcome of the request is unknown.
func (o *Options) ExplainWriteError(err error) error {
	const advice = `; the outcome is unknown, and the request was not resent. Check its effect before you retry; ` +
		`for a rollout, run "fairlead group status GROUP"`
	if lost := (*discovery.Error)(nil); errors.As(err, &lost) && lost.Reason == discovery.ConnectionLost {
		return NewError(ExitUnreachable, lost.Message+advice)
	}
	if isConnectionLost(err) {
		return NewError(ExitUnreachable, "lost the connection to "+o.DescribeBridge()+advice)
	}
	return o.ExplainError(err)
}

// isBridgeRestarting reports whether a restart of the bridge's pod could have caused err.
func isBridgeRestarting(err error) bool {
	var unreachable *discovery.Error
	return errors.As(err, &unreachable) && unreachable.Reason != discovery.Denied &&
		unreachable.Reason != discovery.Ambiguous
}

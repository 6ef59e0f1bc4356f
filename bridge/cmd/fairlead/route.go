package main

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

	"github.com/fairlead/fairlead/bridge/internal/maintenance/discovery"
	"github.com/fairlead/fairlead/internal/textfile"
)

// defaultBridge is the bridge for a token file without a Kubernetes flag, as in the bridge's own pod.
const defaultBridge = "http://127.0.0.1:8082"

// route is how requests reach the bridge.
type route struct {
	url string
	// transport adds no token.
	transport http.RoundTripper
	// pod is nil if the bridge is reached directly. Such a route always has a token file.
	pod *discovery.Client
}

// discoveryState is what one run of the CLI keeps between requests.
type discoveryState struct {
	create    sync.Mutex
	client    atomic.Pointer[discovery.Client]
	announced atomic.Bool
}

// route selects a route from the flags, as connectingHelp describes. It sends no request.
func (o *options) route() (route, error) {
	// A script's unset variable must not select the admin token or the current context.
	if o.isGlobalFlagSet("bridge") && o.bridge == "" {
		return route{}, usage(`--bridge: invalid URL ""; use a URL such as %s`, defaultBridge)
	}
	if o.isGlobalFlagSet("token-file") && o.tokenFile == "" {
		return route{}, usage("--token-file is empty; specify a file, or omit the flag to use the bridge's admin token")
	}
	if o.isGlobalFlagSet("bridge") && o.kube.isSet() {
		return route{}, usage("--bridge cannot be combined with --context, --namespace, --kubeconfig or a " +
			"--bridge-* flag, which find the bridge in Kubernetes; remove one of them")
	}
	selection, err := o.kube.selection()
	if err != nil {
		return route{}, err
	}
	config, err := o.tlsConfig()
	if err != nil {
		return route{}, err
	}
	if o.kube.isSet() || o.bridge == "" && (selection != discovery.Selection{} || o.tokenFile == "") {
		return o.podRoute(config)
	}
	bridge := cmp.Or(o.bridge, defaultBridge)
	address, err := url.Parse(bridge)
	if err != nil || address.Host == "" || address.Scheme != "http" && address.Scheme != "https" {
		return route{}, usage("--bridge: invalid URL %q; use a URL such as %s", bridge, defaultBridge)
	}
	if o.tokenFile == "" {
		return route{}, usage("--token-file or FAIRLEAD_ADMIN_TOKEN_FILE is required with --bridge or " +
			"FAIRLEAD_BRIDGE; specify a file that contains a user token or the bridge's admin token (admin.tokenFile)")
	}
	return route{url: strings.TrimRight(bridge, "/"), transport: directTransport(config)}, nil
}

func (o *options) isGlobalFlagSet(name string) bool {
	return o.root != nil && o.root.PersistentFlags().Changed(name)
}

func (o *options) podRoute(config *tls.Config) (route, error) {
	o.discovered.create.Lock()
	defer o.discovered.create.Unlock()
	client := o.podClient()
	if client == nil {
		cluster, err := o.cluster()
		if errors.Is(err, discovery.ErrNoKubeconfig) {
			return route{}, usage("cannot find a bridge: %v; specify the kubeconfig of Spinnaker's cluster with "+
				"--bridge-kubeconfig or KUBECONFIG, or connect directly with --bridge and --token-file", err)
		}
		if err != nil {
			return route{}, err
		}
		client, err = discovery.New(cluster, discovery.Options{
			Pod: o.kube.pod, Port: int(o.kube.port), ReadToken: o.tokenFile == "", TLS: config,
		})
		if err != nil {
			return route{}, usage("%v", err)
		}
		o.discovered.client.Store(client)
		context.AfterFunc(o.root.Context(), client.Close)
	}
	return route{url: client.URL(), transport: client.Transport(), pod: client}, nil
}

// podClient returns the client that finds the bridge's pod, or nil if no such route has been selected.
func (o *options) podClient() *discovery.Client {
	if o.discovered == nil {
		return nil
	}
	return o.discovered.client.Load()
}

func (o *options) readTokenFile() (string, error) {
	content, err := textfile.Secret(o.tokenFile)
	if err != nil {
		return "", usage("--token-file: %v", err)
	}
	token := strings.TrimSpace(content)
	if token == "" || strings.ContainsAny(token, "\r\n") {
		return "", usage("--token-file: %s must contain exactly one token", o.tokenFile)
	}
	return token, nil
}

// findBridge connects to the bridge's pod before the first request. It does nothing for a direct route.
func (o *options) findBridge(ctx context.Context) error {
	r, err := o.route()
	if err != nil || r.pod == nil {
		return err
	}
	defer o.progress(os.Stderr, "finding the bridge")()
	return o.explain(r.pod.Connect(ctx))
}

// announceBridge prints the cluster and pod that were selected, once, before a command's first change.
func (o *options) announceBridge(ctx context.Context) error {
	if o.podClient() == nil || o.discovered.announced.Load() {
		return nil
	}
	if err := o.findBridge(ctx); err != nil {
		return err
	}
	if !o.discovered.announced.Swap(true) {
		fmt.Fprintln(o.root.ErrOrStderr(), oneLine("Using "+o.bridgeName()+"."))
	}
	return nil
}

// bridgeLocation returns the pod that the CLI is connected to, and reports whether there is one.
func (o *options) bridgeLocation() (discovery.Location, bool) {
	if client := o.podClient(); client != nil {
		return client.Location()
	}
	return discovery.Location{}, false
}

// bridgeAddress returns the bridge's URL or pod, for messages.
func (o *options) bridgeAddress() string {
	switch location, found := o.bridgeLocation(); {
	case found:
		return location.String()
	case o.podClient() != nil:
		return "the forwarded port"
	}
	return cmp.Or(o.bridge, defaultBridge)
}

// bridgeName returns "the bridge" with its URL or pod, for messages.
func (o *options) bridgeName() string {
	switch location, found := o.bridgeLocation(); {
	case found:
		return "the bridge in " + location.String()
	case o.podClient() != nil:
		return "the bridge"
	}
	return "the bridge at " + o.bridgeAddress()
}

func explainDiscovery(err *discovery.Error) error {
	switch err.Reason {
	case discovery.Denied:
		return &failure{exitDenied, err.Message}
	case discovery.Ambiguous:
		return &failure{exitUsage, err.Message}
	}
	return &failure{exitUnreachable, err.Message}
}

// explainChange is like explain, for a request that may change something.
func (o *options) explainChange(err error) error {
	if lost := (*discovery.Error)(nil); errors.As(err, &lost) && lost.Reason == discovery.ConnectionLost {
		return &failure{exitUnreachable, lost.Message + "; the outcome is unknown, and the request was not resent. " +
			`Check "fairlead audit list" before you retry`}
	}
	return o.explain(err)
}

// isBridgeRestarting reports whether an error is one that a restart of the bridge's pod causes.
func isBridgeRestarting(err error) bool {
	var unreachable *discovery.Error
	return errors.As(err, &unreachable) && unreachable.Reason != discovery.Denied &&
		unreachable.Reason != discovery.Ambiguous
}

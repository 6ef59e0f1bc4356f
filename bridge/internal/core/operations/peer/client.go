package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/netproxy"
	"github.com/fairlead/fairlead/internal/wake"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// lookupInterval is how often sessions are looked up while operations are waiting for a session.
	lookupInterval = time.Second
	lookupTimeout  = 3 * time.Second
	// relayOpenTimeout limits how long a peer may take to confirm that a relay is open.
	relayOpenTimeout = 5 * time.Second
	// relayCloseTimeout limits how long a peer may take to stop sending after the relay's session has ended.
	relayCloseTimeout = 5 * time.Second
	// relayIdleTimeout is how long a relay stays open without operations.
	relayIdleTimeout = time.Minute
	// Relays beyond maxLongLivedRelays have shortRelayIdleTimeout. A relay takes memory on both bridges, so a deploy
	// to the whole fleet must not keep one for every agent.
	maxLongLivedRelays    = 500
	shortRelayIdleTimeout = 2 * time.Second
	// maxRelays limits the number of relays that this bridge has open at the same time.
	maxRelays = 10_000
)

// Directory lists the other bridges and their sessions. It is implemented by directory.Directory.
type Directory interface {
	LocalSessions

	// QueryRemoteSessions queries the database for the sessions on other bridges that serve the accounts.
	QueryRemoteSessions(ctx context.Context, accounts []string) ([]store.Agent, error)
	// OtherBridges and RemoteSessions return cached data without querying the database. RemoteSessions returns the
	// sessions on other bridges that last served an account.
	OtherBridges() []store.Bridge
	RemoteSessions(account string) []*store.Agent
	// RegisteredBridges is like OtherBridges, but includes the bridges without a recent heartbeat.
	RegisteredBridges() []store.Bridge
	// SessionCounts counts the cached sessions by bridge. RefreshedAt returns when the cached data was read.
	SessionCounts() map[string]int
	RefreshedAt() time.Time
}

// Options configures a Client.
type Options struct {
	Router    *operations.Router
	Directory Directory
	// TLSConfig returns the TLS configuration for connecting to the named bridge. It must set VerifyConnection.
	TLSConfig func(bridge string) *tls.Config
	// PeerName returns the name of the bridge that presented a connection's certificate.
	PeerName func(tls.ConnectionState) (string, error)
	// BridgeName is the name of this bridge.
	BridgeName string
	Log        *slog.Logger
}

// Client opens relays to other bridges for operations that are waiting for a session.
type Client struct {
	opts Options

	mu     sync.Mutex
	relays map[string]*relay // opening and open relays, by session
	conns  map[endpoint]*sharedConn
	peers  map[string]peerState // the latest probes, by bridge name
}

// NewClient returns a Client. It opens no relays until Run is called.
func NewClient(opts Options) *Client {
	return &Client{opts: opts, relays: map[string]*relay{}, conns: map[endpoint]*sharedConn{}}
}

// Run opens relays until ctx is done, and then closes them all.
func (c *Client) Run(ctx context.Context) error {
	var relays sync.WaitGroup
	defer relays.Wait()
	ticker := time.NewTicker(lookupInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.opts.Router.PeerLookupNeeded():
		case <-ticker.C:
		}
		accounts := c.opts.Router.AccountsNeedingPeerLookup()
		found := c.findSessions(ctx, accounts)
		c.removeStaleRoutes(accounts, found)
		for _, s := range found {
			if rl := c.trackSession(s); rl != nil {
				relays.Go(func() { c.runRelay(ctx, rl) })
			}
		}
	}
}

// findSessions returns the sessions on other bridges that serve the accounts.
func (c *Client) findSessions(ctx context.Context, accounts []string) []store.Agent {
	if len(accounts) == 0 {
		return nil
	}
	lookupCtx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := c.opts.Directory.QueryRemoteSessions(lookupCtx, accounts)
	if err != nil {
		c.opts.Log.Debug("cannot read sessions from the database; querying peer bridges instead", "error", err)
		found = c.queryPeers(ctx, accounts)
	}
	return slices.DeleteFunc(found, func(a store.Agent) bool { return a.BridgeAddress == "" })
}

// relay is a connection to one session on another bridge.
type relay struct {
	sessionID, agentInstance string
	endpoint                 endpoint
	// agentName is empty if the session was found by asking the other bridge, while the database was unavailable.
	agentName string
	// capability comes from the other bridge, or from the database if that bridge is too old to report it.
	capability  uint32
	idleTimeout time.Duration
	// These fields are guarded by Client.mu. registered is true while the router has the relay as a session.
	accounts   map[string]bool
	registered bool
}

// routerSessionID returns the session ID under which the relay is registered with the router.
func (rl *relay) routerSessionID() string { return rl.endpoint.bridgeName + "/" + rl.sessionID }

// trackSession records which accounts a session serves. It returns the session's relay if the relay is new and must be
// opened, and nil otherwise.
func (c *Client) trackSession(s store.Agent) *relay {
	c.mu.Lock()
	defer c.mu.Unlock()
	rl, exists := c.relays[s.SessionID]
	if !exists {
		if len(c.relays) >= maxRelays {
			return nil
		}
		rl = &relay{sessionID: s.SessionID, agentName: s.Name, endpoint: endpoint{s.BridgeName, s.BridgeAddress},
			capability: s.Capability, idleTimeout: relayIdleTimeout, accounts: map[string]bool{}}
		if len(c.relays) >= maxLongLivedRelays {
			rl.idleTimeout = shortRelayIdleTimeout
		}
		c.relays[s.SessionID] = rl
	}
	for _, account := range s.Accounts {
		if !rl.accounts[account] && rl.registered {
			c.opts.Router.AddRoute(rl.routerSessionID(), account, false)
		}
		rl.accounts[account] = true
	}
	if exists {
		return nil
	}
	return rl
}

// removeStaleRoutes stops routing each of the accounts to remote sessions that no longer serve it. found must contain
// all remote sessions of the accounts.
func (c *Client) removeStaleRoutes(accounts []string, found []store.Agent) {
	type entry struct{ account, session string }
	listed, queried := map[entry]bool{}, map[string]bool{}
	for _, s := range found {
		for _, account := range s.Accounts {
			listed[entry{account, s.SessionID}] = true
		}
	}
	for _, account := range accounts {
		queried[account] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, rl := range c.relays {
		for account := range rl.accounts {
			if !queried[account] || listed[entry{account, rl.sessionID}] {
				continue
			}
			delete(rl.accounts, account)
			if rl.registered {
				c.opts.Router.RemoveRoute(rl.routerSessionID(), account)
			}
		}
	}
}

// runRelay opens a relay and forwards frames until the relay closes.
func (c *Client) runRelay(ctx context.Context, rl *relay) {
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.relays, rl.sessionID)
	}()
	start := time.Now()
	err := c.forwardFrames(ctx, rl)
	if err != nil && ctx.Err() == nil {
		c.opts.Log.Info("relay to peer bridge closed", "bridge", rl.endpoint.bridgeName, "address", rl.endpoint.address,
			"session", rl.sessionID,
			"age", time.Since(start).Round(time.Millisecond).String(), "reason", err.Error())
		if time.Since(start) < lookupInterval {
			// Back off before retrying an endpoint that failed immediately.
			select {
			case <-ctx.Done():
			case <-time.After(lookupInterval):
			}
		}
	}
}

func (c *Client) forwardFrames(ctx context.Context, rl *relay) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	connection, release, err := c.connect(rl.endpoint)
	if err != nil {
		return err
	}
	defer release()
	stream, err := c.openRelay(ctx, cancel, peerv1.NewPeerServiceClient(connection), rl)
	if err != nil {
		return err
	}
	frames := c.register(rl)
	defer c.unregister(rl)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel(nil)
	closing := make(chan struct{}, 1)
	reader.Go(func() {
		for {
			response, err := stream.Recv()
			switch r := response.GetResponse().(type) {
			case *peerv1.RelayResponse_Frame:
				err = frames.HandleFrame(r.Frame)
			case *peerv1.RelayResponse_Returned:
				frames.HandleReturnedOperation(r.Returned)
			case *peerv1.RelayResponse_Closing:
				wake.Notify(closing)
			}
			if err != nil {
				cancel(err)
				return
			}
		}
	})
	if err := c.sendFrames(ctx, rl, stream, frames, closing); !errors.Is(err, io.EOF) {
		return err
	}
	// Read the peer's remaining messages, which can be results or returned operations.
	_ = stream.CloseSend() // CloseSend never fails.
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(relayCloseTimeout):
		return errors.New("the peer bridge did not close the relay in time")
	}
}

// openRelay requests a relay and waits for the peer to confirm it.
func (c *Client) openRelay(ctx context.Context, cancel context.CancelCauseFunc, client peerv1.PeerServiceClient,
	rl *relay) (grpc.BidiStreamingClient[peerv1.RelayRequest, peerv1.RelayResponse], error) {
	defer time.AfterFunc(relayOpenTimeout, func() { cancel(context.DeadlineExceeded) }).Stop()
	stream, err := client.Relay(ctx)
	if err != nil {
		return nil, err
	}
	// Bridges of 0.7.0 need both flags.
	open := &peerv1.OpenRelay{Session: rl.sessionID, TakesReturned: true, TakesClosing: true}
	if err := stream.Send(&peerv1.RelayRequest{Request: &peerv1.RelayRequest_Open{Open: open}}); err != nil {
		return nil, err
	}
	opened, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	rl.agentInstance = opened.GetOpened().GetInstance()
	rl.capability = max(rl.capability, opened.GetOpened().GetCapability())
	return stream, nil
}

// register adds the relay to the router as a session.
func (c *Client) register(rl *relay) *operations.Stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	frames := c.opts.Router.OpenStream(rl.routerSessionID(), rl.agentInstance, link.Capability(rl.capability))
	frames.AgentName = rl.agentName
	rl.registered = true
	for account := range rl.accounts {
		c.opts.Router.AddRoute(rl.routerSessionID(), account, false)
	}
	return frames
}

func (c *Client) unregister(rl *relay) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rl.registered = false
	c.opts.Router.CloseStream(rl.routerSessionID())
}

// sendFrames sends the router's frames until the relay closes or has been idle for its timeout. It returns
// io.EOF if the peer accepts no more frames.
func (c *Client) sendFrames(ctx context.Context, rl *relay, stream grpc.BidiStreamingClient[peerv1.RelayRequest,
	peerv1.RelayResponse], frames *operations.Stream, closing <-chan struct{}) error {
	idle := time.NewTicker(rl.idleTimeout / 4)
	defer idle.Stop()
	lastUsed := time.Now()
	for {
		if frame := frames.NextFrame(); frame != nil {
			lastUsed = time.Now()
			if err := stream.Send(&peerv1.RelayRequest{Request: &peerv1.RelayRequest_Frame{Frame: frame}}); err != nil {
				return err
			}
			continue
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-closing:
			return io.EOF
		case <-frames.FrameReady:
		case now := <-idle.C:
			if c.opts.Router.IsBusy(rl.routerSessionID()) {
				lastUsed = now
			}
			if now.Sub(lastUsed) > rl.idleTimeout {
				return nil
			}
		}
	}
}

// endpoint is the name and address of a bridge.
type endpoint struct{ bridgeName, address string }

// sharedConn is a reference-counted connection that relays share.
type sharedConn struct {
	*grpc.ClientConn
	refCount int
}

// Connect returns the shared connection to another bridge. The caller must call release once.
func (c *Client) Connect(bridge store.Bridge) (connection *grpc.ClientConn, release func(), err error) {
	return c.connect(endpoint{bridge.Name, bridge.Address})
}

// routeOption returns the option that connects to address directly or through the proxy in HTTPS_PROXY. It replaces
// gRPC's own proxy support, which sends plain HTTP to every proxy, regardless of the URL's scheme.
func routeOption(address string) (grpc.DialOption, error) {
	proxy, err := netproxy.FromEnvironment(os.Getenv).ForAddress(address)
	if proxy == nil {
		return grpc.WithNoProxy(), err
	}
	return grpc.WithContextDialer(proxy.Dial), nil
}

// dial returns a new connection, which is opened by its first call.
func dial(address string, config *tls.Config) (*grpc.ClientConn, error) {
	route, err := routeOption(address)
	if err != nil {
		return nil, err
	}
	return grpc.NewClient("passthrough:///"+address, route,
		grpc.WithTransportCredentials(credentials.NewTLS(config)),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(link.MaxFrameBytes)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 10 * time.Second}))
}

// connect returns the shared connection to a bridge. The caller must call release once.
func (c *Client) connect(p endpoint) (connection *grpc.ClientConn, release func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	shared := c.conns[p]
	if shared == nil {
		conn, err := dial(p.address, c.opts.TLSConfig(p.bridgeName))
		if err != nil {
			return nil, nil, err
		}
		shared = &sharedConn{ClientConn: conn}
		c.conns[p] = shared
	}
	shared.refCount++
	return shared.ClientConn, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if shared.refCount--; shared.refCount == 0 {
			delete(c.conns, p)
			_ = shared.Close() // Ignore the error: no relay uses the connection anymore.
		}
	}, nil
}

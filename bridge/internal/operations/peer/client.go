package peer

import (
	"context"
	"crypto/tls"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/bridge/internal/store"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// lookInterval is how often sessions are looked for while operations wait for one.
	lookInterval = time.Second
	lookTimeout  = 3 * time.Second
	// openTimeout bounds how long a bridge may take to say that a relay is open.
	openTimeout = 5 * time.Second
	// idleTime is how long a relay stays without operations.
	idleTime = time.Minute
	// maximumRelays bounds the relays of one bridge.
	maximumRelays = 10_000
)

// Directory knows the other bridges and the sessions at them (directory.Directory).
type Directory interface {
	// AtOthers asks the database who serves some accounts.
	AtOthers(ctx context.Context, accounts []string) ([]store.Agent, error)
	// Others and Elsewhere are what is known without it: the bridges, and who served an account at them.
	Others() []store.Bridge
	Elsewhere(account string) []*store.Agent
}

// Options is what a Client is made of.
type Options struct {
	Router    *operations.Router
	Directory Directory
	// TLS is the configuration for the bridge of a name.
	TLS func(bridge string) *tls.Config
	Log *slog.Logger
}

// Client opens relays to other bridges for operations that wait.
type Client struct {
	o Options

	mu     sync.Mutex
	relays map[string]*relay // by session, while they open and live
	conns  map[endpoint]*conn
}

// NewClient makes a client; Run makes it work.
func NewClient(o Options) *Client {
	return &Client{o: o, relays: map[string]*relay{}, conns: map[endpoint]*conn{}}
}

// Run opens relays until ctx ends, and ends them all then.
func (c *Client) Run(ctx context.Context) error {
	var relays sync.WaitGroup
	defer relays.Wait()
	ticker := time.NewTicker(lookInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.o.Router.Missing():
		case <-ticker.C:
		}
		accounts := c.o.Router.Unserved()
		found := c.find(ctx, accounts)
		c.withdraw(accounts, found)
		for _, s := range found {
			if y := c.serve(s); y != nil {
				relays.Go(func() { c.run(ctx, y) })
			}
		}
	}
}

// find returns the sessions of accounts at other bridges.
func (c *Client) find(ctx context.Context, accounts []string) []store.Agent {
	if len(accounts) == 0 {
		return nil
	}
	look, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	found, err := c.o.Directory.AtOthers(look, accounts)
	if err != nil {
		c.o.Log.Debug("cannot read sessions from the database; querying peer bridges instead", "error", err)
		found = c.ask(ctx, accounts)
	}
	return slices.DeleteFunc(found, func(a store.Agent) bool { return a.Address == "" })
}

// relay is one session of another bridge.
type relay struct {
	session, instance string
	endpoint          endpoint
	// agentName is empty if the session was found by asking the other bridge, while the database was unavailable.
	agentName string
	// Guarded by Client.mu. open: the router has it.
	accounts map[string]bool
	open     bool
}

// key is the session's name in the router.
func (y *relay) key() string { return y.endpoint.bridge + "/" + y.session }

// serve notes which accounts a session serves, and returns its relay if that has to be opened.
func (c *Client) serve(s store.Agent) *relay {
	c.mu.Lock()
	defer c.mu.Unlock()
	y, there := c.relays[s.Session]
	if !there {
		if len(c.relays) >= maximumRelays {
			return nil
		}
		y = &relay{session: s.Session, agentName: s.Agent, endpoint: endpoint{s.Bridge, s.Address},
			accounts: map[string]bool{}}
		c.relays[s.Session] = y
	}
	for _, account := range s.Accounts {
		if !y.accounts[account] && y.open {
			c.o.Router.Serve(y.key(), account, false)
		}
		y.accounts[account] = true
	}
	if there {
		return nil
	}
	return y
}

// withdraw takes accounts from the relays of sessions that no longer serve them. found are all sessions of the
// accounts.
func (c *Client) withdraw(accounts []string, found []store.Agent) {
	type entry struct{ account, session string }
	listed, sought := map[entry]bool{}, map[string]bool{}
	for _, s := range found {
		for _, account := range s.Accounts {
			listed[entry{account, s.Session}] = true
		}
	}
	for _, account := range accounts {
		sought[account] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, y := range c.relays {
		for account := range y.accounts {
			if !sought[account] || listed[entry{account, y.session}] {
				continue
			}
			delete(y.accounts, account)
			if y.open {
				c.o.Router.Withdraw(y.key(), account)
			}
		}
	}
}

// run opens a relay and moves frames until it ends.
func (c *Client) run(ctx context.Context, y *relay) {
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.relays, y.session)
	}()
	began := time.Now()
	err := c.move(ctx, y)
	if err != nil && ctx.Err() == nil {
		c.o.Log.Info("relay to peer bridge closed", "bridge", y.endpoint.bridge, "address", y.endpoint.address,
			"session", y.session,
			"age", time.Since(began).Round(time.Millisecond).String(), "reason", err.Error())
		if time.Since(began) < lookInterval {
			// An endpoint that fails at once is not asked again at once.
			select {
			case <-ctx.Done():
			case <-time.After(lookInterval):
			}
		}
	}
}

func (c *Client) move(ctx context.Context, y *relay) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	connection, release, err := c.connect(y.endpoint)
	if err != nil {
		return err
	}
	defer release()
	stream, err := c.open(ctx, cancel, peerv1.NewPeerServiceClient(connection), y)
	if err != nil {
		return err
	}
	frames := c.enter(y)
	defer c.leave(y)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel(nil)
	reader.Go(func() {
		for {
			response, err := stream.Recv()
			switch r := response.GetResponse().(type) {
			case *peerv1.RelayResponse_Frame:
				err = frames.Received(r.Frame)
			case *peerv1.RelayResponse_Returned:
				frames.Returned(r.Returned)
			}
			if err != nil {
				cancel(err)
				return
			}
		}
	})
	return c.send(ctx, y, stream, frames)
}

// open asks for the relay and waits until it is open.
func (c *Client) open(ctx context.Context, cancel context.CancelCauseFunc, client peerv1.PeerServiceClient,
	y *relay) (grpc.BidiStreamingClient[peerv1.RelayRequest, peerv1.RelayResponse], error) {
	defer time.AfterFunc(openTimeout, func() { cancel(context.DeadlineExceeded) }).Stop()
	stream, err := client.Relay(ctx)
	if err != nil {
		return nil, err
	}
	// A bridge of 0.1.0 ends the relay instead of returning an operation, unless it is told that this one takes it.
	open := &peerv1.OpenRelay{Session: y.session, TakesReturned: true}
	if err := stream.Send(&peerv1.RelayRequest{Request: &peerv1.RelayRequest_Open{Open: open}}); err != nil {
		return nil, err
	}
	opened, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	y.instance = opened.GetOpened().GetInstance()
	return stream, nil
}

// enter gives the relay to the router as a session.
func (c *Client) enter(y *relay) *operations.Stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	frames := c.o.Router.Open(y.key(), y.instance)
	frames.AgentName = y.agentName
	y.open = true
	for account := range y.accounts {
		c.o.Router.Serve(y.key(), account, false)
	}
	return frames
}

func (c *Client) leave(y *relay) {
	c.mu.Lock()
	defer c.mu.Unlock()
	y.open = false
	c.o.Router.Lost(y.key())
}

// send moves the router's frames until the relay ends or nobody has needed it for a while.
func (c *Client) send(ctx context.Context, y *relay, stream grpc.BidiStreamingClient[peerv1.RelayRequest,
	peerv1.RelayResponse], frames *operations.Stream) error {
	idle := time.NewTicker(idleTime / 4)
	defer idle.Stop()
	used := time.Now()
	for {
		if frame := frames.Next(); frame != nil {
			used = time.Now()
			if err := stream.Send(&peerv1.RelayRequest{Request: &peerv1.RelayRequest_Frame{Frame: frame}}); err != nil {
				return err
			}
			continue
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-frames.Wake:
		case now := <-idle.C:
			if c.o.Router.Busy(y.key()) {
				used = now
			}
			if now.Sub(used) > idleTime {
				return nil
			}
		}
	}
}

// endpoint is where a bridge is.
type endpoint struct{ bridge, address string }

// conn is a connection that relays share.
type conn struct {
	*grpc.ClientConn
	users int
}

// Connect returns the shared connection to another bridge. The caller must call release once.
func (c *Client) Connect(bridge store.Bridge) (connection *grpc.ClientConn, release func(), err error) {
	return c.connect(endpoint{bridge.Name, bridge.Address})
}

// connect returns the connection to a bridge; release must be called once.
func (c *Client) connect(p endpoint) (connection *grpc.ClientConn, release func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	shared := c.conns[p]
	if shared == nil {
		made, err := grpc.NewClient("passthrough:///"+p.address,
			grpc.WithTransportCredentials(credentials.NewTLS(c.o.TLS(p.bridge))),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(link.MaxFrameBytes)),
			grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 10 * time.Second}))
		if err != nil {
			return nil, nil, err
		}
		shared = &conn{ClientConn: made}
		c.conns[p] = shared
	}
	shared.users++
	return shared.ClientConn, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if shared.users--; shared.users == 0 {
			delete(c.conns, p)
			_ = shared.Close() // nothing uses it any more
		}
	}, nil
}

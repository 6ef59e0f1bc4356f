package session

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"

	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"

	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/compress"
	"github.com/fairlead/fairlead/proto/link"
)

// connection is one connection with its three streams.
type connection struct {
	session *Session
	client  agentv1.AgentServiceClient
	began   time.Time
	ctx     context.Context
	cancel  context.CancelFunc
	// owned counts the goroutines of streams; only once adds to it, so that it can wait for them.
	owned    sync.WaitGroup
	openings chan string
	// measured are metrics on their way.
	measured chan *linkv1.SessionUp

	mu       sync.Mutex
	reason   string
	leaving  bool
	accepted bool
	end      link.Disconnect
}

const (
	// settled is how long a session must have lasted for its end to say nothing about the next try: a bridge that
	// accepts and drops an agent each time is not asked more often than one that refuses it.
	settled = 10 * time.Second
	// held is how long a session must have lasted to end a row of failed tries: bridge and network are there. Else the
	// pauses of an agent whose link breaks every few seconds would grow until it misses the times in which the link is
	// up.
	held = time.Second
	// lastWords is how long a bridge may take to read what the agent said last.
	lastWords = time.Second
)

// once connects, and returns when the connection is over. The end of asked ends the attempt; what is connected by then
// lives as serving does.
func (s *Session) once(asked, serving context.Context, address string) ending {
	identity, err := s.show(asked, address)
	if err != nil {
		return ending{reason: err.Error()}
	}
	inTLS := identity.certificate
	if identity.nonce != nil {
		inTLS = nil
	}
	conn, err := s.dialer.dial(address, inTLS)
	if err != nil {
		// An address that a bridge named is forgotten; the configured one stays wrong until somebody changes it.
		return ending{reason: err.Error(), final: address == s.cfg.Address}
	}
	defer func() { _ = conn.Close() }()
	c := &connection{
		session:  s,
		client:   agentv1.NewAgentServiceClient(conn),
		began:    time.Now(),
		openings: make(chan string, 1),
		measured: make(chan *linkv1.SessionUp, 1),
	}
	c.ctx, c.cancel = context.WithCancel(serving)
	defer c.cancel()
	connected := context.AfterFunc(asked, c.cancel)
	stream, err := c.client.Session(identity.metadata(c.ctx), grpc.UseCompressor(compress.Name))
	if err == nil && identity.nonce != nil {
		late := time.AfterFunc(proofTime, c.cancel)
		err = s.prove(stream, identity)
		late.Stop()
	}
	if err != nil {
		s.reject(err)
		return ending{reason: explain(err)}
	}
	if !connected() {
		return ending{reason: "the agent is shutting down"}
	}
	s.step(func(now time.Time) {
		s.conn = c
		s.core.Connected(now)
	})
	c.owned.Go(func() { c.readSession(stream) })
	c.owned.Go(func() { c.writeSession(stream) })
	if identity.certificate != nil && s.cfg.Given == nil {
		c.owned.Go(func() { c.keepRenewed(address) })
	}
	for c.ctx.Err() == nil {
		select {
		case secret := <-c.openings:
			c.open(secret)
		case <-c.ctx.Done():
		}
	}
	c.owned.Wait()
	s.step(func(now time.Time) {
		s.core.Lost(now, c.why())
		s.conn = nil
	})
	end := c.ending(serving)
	if c.isAccepted() {
		s.metrics.disconnections.Inc()
	}
	if end.final {
		s.cfg.Credential.Drop() // the bridge may know the token by now, and no longer the certificate
	}
	return end
}

func (c *connection) ending(parent context.Context) ending {
	c.mu.Lock()
	defer c.mu.Unlock()
	end := ending{reason: c.reason}
	if c.accepted {
		end.served = time.Since(c.began)
	}
	if c.leaving {
		end.final, end.retryAfter, end.addresses = c.end.Final, c.end.RetryAfter, c.end.Addresses
		end.drained = c.accepted && c.end.Code == linkv1.Close_CODE_DRAINED
		if c.end.Reason != "" {
			end.reason = c.end.Reason
		}
	}
	if end.reason == "" && parent.Err() != nil {
		end.reason = "the agent is shutting down"
	}
	return end
}

func (c *connection) why() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reason
}

// fail ends the connection; the first reason counts.
func (c *connection) fail(err error) {
	c.mu.Lock()
	if c.reason == "" {
		c.reason = explain(err)
	}
	c.mu.Unlock()
	c.cancel()
}

// close lets the session stream's writer send what is left, then ends the connection.
func (c *connection) close(end link.Disconnect) {
	c.mu.Lock()
	c.leaving, c.end = true, end
	c.mu.Unlock()
	wake.Up(c.session.wakeSession)
}

// opened takes the secret of a session that the bridge has accepted.
func (c *connection) opened(secret string) {
	c.mu.Lock()
	c.accepted = true
	c.mu.Unlock()
	select {
	case c.openings <- secret:
	default: // the machine asks once in a session
	}
}

func (c *connection) isAccepted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.accepted
}

func (c *connection) isLeaving() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leaving
}

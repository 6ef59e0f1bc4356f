package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/compress"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// connection is one connection to a bridge. It carries three gRPC streams: session, inventory and operations.
type connection struct {
	session   *Session
	client    agentv1.AgentServiceClient
	startedAt time.Time
	ctx       context.Context
	cancel    context.CancelFunc
	// wg tracks the stream goroutines. runConnection waits for all of them before it returns.
	wg             sync.WaitGroup
	sessionSecrets chan string
	// metricsFrames holds a metrics frame that is waiting to be sent.
	metricsFrames chan *linkv1.SessionUp
	// reportFrames passes problem reports to the writer of the session stream.
	reportFrames chan *linkv1.SessionUp

	mu               sync.Mutex
	closeReason      string
	closing          bool
	accepted         bool
	disconnectAction link.Disconnect
	// isReasonProvisional is set if the error of another stream may replace closeReason. See failStream.
	isReasonProvisional bool
}

const (
	// stableSessionPeriod is how long a session must last before the agent reconnects without backoff. A bridge that
	// repeatedly accepts and drops an agent is therefore retried no more often than one that rejects it.
	stableSessionPeriod = 10 * time.Second
	// backoffResetPeriod is how long a session must last to reset the backoff. A session of that length shows that the
	// bridge and the network are up. Without the reset, a connection that breaks every few seconds would cause ever
	// longer delays, and the agent would miss the periods in which the network works.
	backoffResetPeriod = time.Second
	// closeTimeout is how long the bridge has to read the agent's final frames.
	closeTimeout = time.Second
)

// runConnection connects to address and returns when the connection closes. Canceling dialCtx aborts only the attempt
// to connect. An established connection stays open until serveCtx is canceled.
func (s *Session) runConnection(dialCtx, serveCtx context.Context, address string) connectionResult {
	creds, err := s.credentialsForConnection(dialCtx, address)
	if err != nil {
		return connectionResult{reason: err.Error()}
	}
	tlsCert := creds.certificate
	if creds.nonce != nil {
		tlsCert = nil
	}
	conn, err := s.dialer.dial(address, tlsCert)
	if err != nil {
		// The failure is permanent only for the configured address, which stays invalid until the user changes it. An
		// invalid address from a bridge is just discarded.
		return connectionResult{reason: err.Error(), permanentFailure: address == s.cfg.Address}
	}
	defer func() { _ = conn.Close() }()
	c := &connection{
		session:        s,
		client:         agentv1.NewAgentServiceClient(conn),
		startedAt:      time.Now(),
		sessionSecrets: make(chan string, 1),
		reportFrames:   make(chan *linkv1.SessionUp),
		metricsFrames:  make(chan *linkv1.SessionUp, 1),
	}
	c.ctx, c.cancel = context.WithCancel(serveCtx)
	defer c.cancel()
	stopDialCancel := context.AfterFunc(dialCtx, c.cancel)
	stream, err := c.client.Session(s.appendSessionMetadata(c.ctx, creds), grpc.UseCompressor(compress.Name))
	if err == nil && creds.nonce != nil {
		proofTimer := time.AfterFunc(challengeTimeout, c.cancel)
		err = s.answerChallenge(stream, creds)
		if !proofTimer.Stop() {
			err = fmt.Errorf("no data received from the bridge for %s; %s", challengeTimeout, noResponseAdvice)
		}
	}
	if err != nil {
		s.dropRejectedCredentials(err)
		return connectionResult{reason: explainError(err)}
	}
	if !stopDialCancel() {
		return connectionResult{reason: "the agent is shutting down"}
	}
	s.feedStateMachine(func(now time.Time) {
		s.conn = c
		s.stateMachine.Connected(now)
	})
	activity := newStreamActivity("session")
	c.wg.Go(func() { c.readSession(stream, activity) })
	c.wg.Go(func() { c.writeSession(stream, activity) })
	if creds.certificate != nil && s.cfg.ClientCert == nil {
		c.wg.Go(func() { c.runRenewLoop(address) })
		c.wg.Go(func() { s.runStoredIdentityChecks(c.ctx) })
	}
	for c.ctx.Err() == nil {
		select {
		case secret := <-c.sessionSecrets:
			c.openStreams(secret)
		case <-c.ctx.Done():
		}
	}
	c.wg.Wait()
	s.feedStateMachine(func(now time.Time) {
		s.stateMachine.Lost(now, c.failureReason())
		s.conn = nil
	})
	result := c.result(serveCtx)
	if c.isAccepted() {
		s.metrics.disconnections.Inc()
	}
	if result.permanentFailure {
		// Discard the certificate, so that the next attempt enrolls again. The bridge may still accept the enrollment
		// token although it rejects the certificate.
		s.cfg.Credential.DropCertificate()
	}
	return result
}

func (c *connection) result(parent context.Context) connectionResult {
	c.mu.Lock()
	defer c.mu.Unlock()
	result := connectionResult{reason: c.closeReason}
	if c.accepted {
		result.sessionDuration = time.Since(c.startedAt)
	}
	if c.closing {
		result.permanentFailure, result.retryAfter, result.redirectAddresses = c.disconnectAction.Final,
			c.disconnectAction.RetryAfter, c.disconnectAction.Addresses
		result.drained = c.accepted && c.disconnectAction.Code == linkv1.Close_CODE_DRAINED
		isRetry := c.disconnectAction.Code == linkv1.Close_CODE_RETRY
		// If the accounts follow the Hello, a full bridge rejects the agent after its Welcome.
		result.isAdmissionDeferred = isRetry && result.retryAfter > 0
		result.reason = cmp.Or(c.disconnectAction.Reason, result.reason)
		if c.disconnectAction.Code == linkv1.Close_CODE_SILENCE {
			advice := noResponseAdvice
			if c.accepted {
				advice = silenceAdvice
			}
			result.reason += "; " + advice
		}
	}
	if result.reason == "" && parent.Err() != nil {
		result.reason = "the agent is shutting down"
	}
	return result
}

func (c *connection) failureReason() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closeReason
}

// fail closes the connection. Only the first error is recorded.
func (c *connection) fail(err error) {
	c.mu.Lock()
	if c.closeReason == "" {
		c.closeReason = explainError(err)
	}
	c.mu.Unlock()
	c.cancel()
}

// failStream is like fail, for an error that a stream's reader received.
//
// If a load balancer cuts one stream, the bridge closes the other two, and their readers often report first. An
// interruption therefore replaces a reason that only states that the bridge ended the session.
func (c *connection) failStream(activity *streamActivity, err error) {
	interruption := activity.explainInterruption(err)
	c.mu.Lock()
	switch {
	case interruption != "" && (c.closeReason == "" || c.isReasonProvisional):
		c.closeReason, c.isReasonProvisional = interruption, false
	case c.closeReason == "":
		c.closeReason = explainError(err)
		c.isReasonProvisional = errors.Is(err, io.EOF) || status.Code(err) == codes.Unavailable
	}
	c.mu.Unlock()
	c.cancel()
}

// close closes the connection after the session stream's writer has sent the remaining frames.
func (c *connection) close(end link.Disconnect) {
	c.mu.Lock()
	c.closing, c.disconnectAction = true, end
	c.mu.Unlock()
	wake.Notify(c.session.wakeSessionWriter)
}

// markAccepted records that the bridge accepted the session. It passes the session secret to runConnection, which needs
// the secret to open the inventory and operations streams.
func (c *connection) markAccepted(secret string) {
	c.mu.Lock()
	c.accepted = true
	c.mu.Unlock()
	select {
	case c.sessionSecrets <- secret:
	default: // The channel is never full, because the state machine sends link.OpenStreams only once per session.
	}
}

func (c *connection) isAccepted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.accepted
}

func (c *connection) isClosing() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closing
}

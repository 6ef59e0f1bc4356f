package peer

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/internal/wake"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

const (
	probeInterval = 5 * time.Second
	probeTimeout  = 4 * time.Second
	maxCauseBytes = 300
	// maxProbeAccounts limits the account names in a response, which must fit in one frame.
	maxProbeAccounts = 30_000
)

// ProblemsFunc returns the problems of this bridge. It must not include the result of Client.RemoteProblems.
type ProblemsFunc func() []problem.Finding

// Probe implements peerv1.PeerServiceServer.
func (s *Server) Probe(context.Context, *peerv1.ProbeRequest) (*peerv1.ProbeResponse, error) {
	response := &peerv1.ProbeResponse{}
	remaining := maxProbeAccounts
	for _, finding := range s.problems() {
		message := finding.ToProto()
		if len(message.GetAccounts()) > remaining {
			message.Accounts = nil // With a partial list, a team could see a text that names other accounts.
		}
		remaining -= len(message.GetAccounts())
		response.Problems = append(response.Problems, message)
	}
	return response, nil
}

// probeResult is the result of one probe.
type probeResult struct {
	// code and cause are empty unless the probe failed.
	code  reasoncode.Code
	cause string
	// response is nil if the bridge did not report its problems.
	response *peerv1.ProbeResponse
	// host is set only for a silent bridge that was unreachable.
	host hostState
}

// RunProbes probes the other bridges until ctx is done.
func (c *Client) RunProbes(ctx context.Context) error {
	for range wake.Every(ctx, probeInterval) {
		c.probeAll(ctx, time.Now())
	}
	return nil
}

// probeAll probes each bridge once, and replaces c.peers.
func (c *Client) probeAll(ctx context.Context, now time.Time) {
	// Read the time first, so that a concurrent refresh can only make a heartbeat appear older.
	refreshedAt := c.opts.Directory.RefreshedAt()
	bridges := c.listBridgesToProbe()
	sessionCounts := c.opts.Directory.SessionCounts()
	results := make([]probeResult, len(bridges))
	var wg sync.WaitGroup
	for i, b := range bridges {
		if b.Address != "" {
			wg.Go(func() { results[i] = c.probeBridgeAndHost(ctx, b) })
		} else if sessionCounts[b.Name] > 0 {
			results[i] = probeResult{code: reasoncode.Missing, cause: "it has agents, but no peer address"}
		}
	}
	wg.Wait()
	if ctx.Err() != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	peers := make(map[string]peerState, len(bridges))
	for i, b := range bridges {
		state := peerState{probeResult: results[i], bridge: b, hasAgents: sessionCounts[b.Name] > 0}
		if state.isGone() {
			continue
		}
		state.trackFailure(c.peers[b.Name], now, refreshedAt)
		peers[b.Name] = state
	}
	c.peers = peers
}

// listBridgesToProbe returns the live bridges, and the silent ones that were not found to be gone since they were live.
// Another pod can get the address of a bridge that is gone.
func (c *Client) listBridgesToProbe() []store.Bridge {
	bridges := c.opts.Directory.RegisteredBridges()
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(bridges, func(b store.Bridge) bool {
		_, isTracked := c.peers[b.Name]
		return !b.IsAlive() && !isTracked
	})
}

func (c *Client) probeBridgeAndHost(ctx context.Context, b store.Bridge) probeResult {
	result := c.probe(ctx, b)
	if !b.IsAlive() && result.code == reasoncode.Unreachable {
		result.host = checkHost(ctx, b.Address)
	}
	return result
}

// probe calls a bridge on a new connection, because a NetworkPolicy can leave established connections open.
func (c *Client) probe(ctx context.Context, b store.Bridge) probeResult {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	// gRPC reduces a handshake error to its text, so classify the error during the handshake.
	var rejection atomic.Pointer[probeResult]
	config := c.opts.TLSConfig(b.Name).Clone()
	verify := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) error {
		err := verify(state)
		if err != nil {
			rejection.Store(c.explainRejection(b, state, err))
		}
		return err
	}
	connection, err := dial(b.Address, config)
	if err != nil {
		return probeResult{code: reasoncode.Unreachable, cause: err.Error()}
	}
	defer connection.Close()
	response, err := peerv1.NewPeerServiceClient(connection).Probe(ctx, &peerv1.ProbeRequest{})
	switch {
	case err == nil:
		return probeResult{response: response}
	case rejection.Load() != nil:
		return *rejection.Load()
	case status.Code(err) == codes.DeadlineExceeded:
		return probeResult{code: reasoncode.Unreachable, cause: "no response within " + probeTimeout.String()}
	}
	return probeResult{code: reasoncode.Unreachable, cause: truncate.Text(status.Convert(err).Message(), maxCauseBytes)}
}

// explainRejection returns why the server at a bridge's address was not accepted as that bridge.
func (c *Client) explainRejection(b store.Bridge, state tls.ConnectionState, cause error) *probeResult {
	if name, err := c.opts.PeerName(state); err == nil && name != b.Name {
		return &probeResult{code: reasoncode.Mismatch, cause: fmt.Sprintf("bridge %.253q responds there instead", name)}
	}
	return &probeResult{code: reasoncode.TLSFailed, cause: truncate.Text(cause.Error(), maxCauseBytes)}
}

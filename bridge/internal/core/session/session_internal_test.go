package session

import (
	"context"
	"io"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentmetrics"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentversion"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// newUnloadedService returns a service without a database, whose registry has not loaded its accounts.
func newUnloadedService() *Service {
	return New(Config{Accounts: accounts.New(accounts.Options{}), Log: slog.New(slog.DiscardHandler)})
}

// newIdleSession returns a welcomed session without streams. Its workers are stopped, so its queues keep their items.
func newIdleSession(t *testing.T, s *Service, id identity.Identity) *session {
	t.Helper()
	machine, err := link.NewBridge(time.Now(), link.BridgeConfig{Session: "s", Secret: "x", Format: 1,
		Rand: rand.New(rand.NewPCG(1, 1)), LinkID: linkID})
	must.NoError(t, err)
	machine.ReceivedSession(time.Now(), &linkv1.SessionUp{Frame: &linkv1.SessionUp_Hello{Hello: &linkv1.Hello{
		Capability: uint32(link.Current), CatsFormat: 1, Agent: &linkv1.Agent{Instance: "i"}}}})
	machine.NextSession() // This is the Welcome.

	stopped := &wake.Worker{}
	stopped.Stop()
	sess := &session{service: s, identity: id, stateMachine: machine, log: s.cfg.Log, isAdmitted: true,
		accounts: accountStates{}, sessionWriter: stopped, actionWorker: stopped, notifierWorker: stopped}
	sess.ctx, sess.cancel = context.WithCancel(t.Context())
	return sess
}

func TestSession_LimitsQueuedEvents(t *testing.T) {
	sess := newIdleSession(t, newUnloadedService(), identity.Identity{})
	for range maxPendingEvents + 1 {
		sess.handleSessionFrame(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Assigned{Assigned: &linkv1.Assigned{}}})
		sess.handleInventoryFrame(&linkv1.InventoryUp{Account: "undeclared"})
	}
	if len(sess.assignFailures) != maxPendingEvents || len(sess.pendingEvents) != maxPendingEvents {
		t.Errorf("%d failures and %d events are queued", len(sess.assignFailures), len(sess.pendingEvents))
	}
}

func TestSession_SurvivesUnexpectedFrames(t *testing.T) {
	sess := newIdleSession(t, newUnloadedService(), identity.Identity{})
	sess.handleSessionFrame(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Metrics{Metrics: &linkv1.Metrics{}}})
	if sess.hangup != nil {
		t.Errorf("metrics that are disabled ended the session: %v", sess.hangup)
	}
	if _, err := decompressFrame("", nil, 1); err == nil {
		t.Error("a compressed frame was accepted on a stream without compression")
	}
}

// brokenStream is a stream that fails between the header and the content of a message.
type brokenStream struct {
	rawStream

	err error
}

func (s brokenStream) Read(int) (mem.BufferSlice, error) { return nil, s.err }

// A truncated frame must look neither like an empty frame nor like the regular end of the stream.
func TestReadFrame_RejectsTruncatedFrame(t *testing.T) {
	for readErr, want := range map[error]codes.Code{
		io.EOF:              codes.Internal,
		io.ErrUnexpectedEOF: codes.Internal,
		status.Error(codes.Canceled, "the agent disconnected"): codes.Canceled,
	} {
		err := readFrame(brokenStream{err: readErr}, messageHeader{4: 10}, link.MaxFrameBytes, &linkv1.SessionUp{})
		if status.Code(err) != want {
			t.Errorf("%v: got %v, want %s", readErr, err, want)
		}
	}
}

// addIdleSession registers an idle session whose agent has the given capability.
func addIdleSession(t *testing.T, s *Service, instance string, capability link.Capability) *session {
	t.Helper()
	sess := newIdleSession(t, s, identity.Identity{Name: instance})
	sess.secret = newSecret()
	sess.agent = &linkv1.Agent{Instance: instance, Capability: uint32(capability)}
	sess.isTooOld = agentversion.Check(sess.agent) != nil
	s.sessionsBySecret[sess.secret] = sess
	return sess
}

func TestAccessReport_OutlastsClusterInfoWithoutReport(t *testing.T) {
	sess := newIdleSession(t, newUnloadedService(), identity.Identity{})
	sess.accounts.ensure("a").isAccepted = true

	sess.rememberAccessReport(&linkv1.Facts{Account: "a", Access: &linkv1.AccessReport{Failure: "forbidden"}})
	sess.rememberAccessReport(&linkv1.Facts{Account: "a"})
	if got := sess.latestAccessReport("a"); got.GetFailure() != "forbidden" {
		t.Errorf("got %v, want the earlier report", got)
	}
}

func TestRestoreListFailures_WritesNothingWithoutStoredClusterInfo(t *testing.T) {
	sess := newIdleSession(t, newUnloadedService(), identity.Identity{})
	sess.accounts.ensure("a").health = &reportedHealth{listFailures: []*linkv1.ListFailure{{Type: "pod"}}}

	sess.restoreListFailures("a")
	if len(sess.pendingActions) > 0 {
		t.Errorf("got the actions %v", sess.pendingActions)
	}
}

func TestSessions_OmitsUnsupportedAndUnidentifiedAgents(t *testing.T) {
	s := newUnloadedService()
	addIdleSession(t, s, "supported", link.Oldest)
	addIdleSession(t, s, "unsupported", link.Oldest-1)
	addIdleSession(t, s, "without Hello", link.Current).agent = nil

	if got := s.Sessions(); len(got) != 1 || got[0].Agent.GetInstance() != "supported" {
		t.Errorf("got %v", got)
	}
}

func TestSession_KeepsNoMetricsAfterItEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	metrics := agentmetrics.New(nil)
	s := &Service{cfg: Config{AgentMetrics: metrics, MetricsInterval: time.Minute}}
	sess := &session{service: s, ctx: ctx, agent: &linkv1.Agent{Name: "a"}}

	sess.storeAgentMetrics(nil)
	if n := metrics.AgentCount(); n != 0 {
		t.Errorf("the metrics of %d agents are stored", n)
	}
}

func TestRemoveAccounts_FailsForTeamWhileRegistryIsUnloaded(t *testing.T) {
	team := identity.Identity{Role: identity.RoleTeamManager, Patterns: []string{"a"}}
	sess := newIdleSession(t, newUnloadedService(), team)
	verdicts, err := newActionRunner(sess).removeAccounts(t.Context(), []string{"a"})
	if len(verdicts) > 0 || err == nil {
		t.Errorf("a team's removal got %v and %v, want only an error", verdicts, err)
	}
}

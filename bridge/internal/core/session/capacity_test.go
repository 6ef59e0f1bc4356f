package session

import (
	"context"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentmetrics"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestReservation_IsReachableWithNewToken(t *testing.T) {
	s, _ := serveHealth(t)
	s.hasRoomElsewhere = true
	for _, token := range []string{"old", "new"} {
		sess := &session{service: s, secret: token}
		sess.identity = identity.Identity{TokenID: token, Patterns: []string{"*"}}
		must.NoError(t, s.addSession(sess))
		if !s.tryAdmit(sess, sizeOfAgent(sess, []*linkv1.Account{{Name: "a"}})) {
			t.Errorf("the %s token was rejected", token)
		}

		s.removeSession(sess)
		if n := s.Capacity().Reserved.Sessions; n != 1 {
			t.Errorf("the agent has %d reservations, want 1", n)
		}
		if s.isFull() {
			t.Error("the health check hides the reservation from its agent")
		}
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

package link

import (
	"strings"
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// auditScript is a script with a synced agent, which counts the digests that the agent sends afterward.
type auditScript struct {
	*script
	digests int
}

func newAuditScript(t *testing.T, options ...string) *auditScript {
	s := &auditScript{script: &script{t: t, world: newWorld(1)}}
	s.now = s.now.Truncate(time.Hour)
	s.options = append(options, "bridge audits", "bridge2 audits", "lists after the policy")
	s.do("cluster put a b", "agent connect", "run 10m")
	s.hooks.onSend = func(_ *agentNode, frame *linkv1.InventoryUp) {
		if frame.GetDigest().GetGroup().GetType() == podType {
			s.digests++
		}
	}
	return s
}

func (s *auditScript) do(steps ...string) {
	s.t.Helper()
	for _, step := range steps {
		if _, err := s.executeStep(strings.Fields(step)); err != nil {
			s.t.Fatalf("%s: %v", step, err)
		}
	}
}

// expectDigests runs the steps, and checks that they cause between least and most digests and leave the pods in sync.
func (s *auditScript) expectDigests(least, most int, steps ...string) {
	s.t.Helper()
	s.digests = 0
	s.do(steps...)
	if s.digests < least || s.digests > most {
		s.t.Errorf("%q: %d digests, want %d to %d", steps, s.digests, least, most)
	}
	if diff := s.db.diffWithOptions(s.clusters["prod"], true); diff != "" {
		s.t.Errorf("%q: %s", steps, diff)
	}
}

func TestAudit_ReplacesChecksAcrossReconnects(t *testing.T) {
	s := newAuditScript(t)
	for range 4 {
		s.expectDigests(0, 0, "net cut", "agent connect bridge2", "cluster put a", "run 30m")
		s.expectDigests(0, 0, "net cut", "bridge crash", "agent connect", "run 30m")
	}
}

func TestAudit_RepairsAndRechecksOnce(t *testing.T) {
	s := newAuditScript(t)
	s.expectDigests(2, 2, "db lose a", "db add ghost", "run 51m")
	s.expectDigests(1, 1, "run 7m")
	s.expectDigests(0, 0, "run 2h")
}

func TestAudit_RechecksAfterTakeover(t *testing.T) {
	s := newAuditScript(t)
	s.expectDigests(1, 1, "net cut", "agent crash", "agent connect", "run 1m")
	s.expectDigests(1, 1, "run 7m")
	s.expectDigests(0, 0, "run 2h")
}

func TestAudit_AgentComparesAfterMissedAudit(t *testing.T) {
	s := newAuditScript(t)
	s.expectDigests(3, 3, "db lose a", "net cut", "run 55m", "agent connect", "run 54m")
}

func TestAudit_SpreadsChecksAfterOutage(t *testing.T) {
	s := newAuditScript(t)
	s.expectDigests(0, 0, "net cut", "run 2h", "agent connect", "run 2m")
	s.expectDigests(1, 1, "run 6m")
}

func TestAudit_AgentResumesChecksAtBridgeWithoutAudits(t *testing.T) {
	newAuditScript(t).expectDigests(4, 12, "net cut", "agent connect bridge3", "run 31m")
}

func TestAudit_StartsDuringSession(t *testing.T) {
	s := newAuditScript(t)
	s.do("net cut", "agent connect bridge3", "run")
	s.agent("agent").session.core.cfg.AuditInterval = func() time.Duration { return time.Hour }
	s.expectDigests(1, 1, "run 2h")
}

func TestAudit_DoesNotDelaySweepOfRejectedRow(t *testing.T) {
	s := newAuditScript(t)
	s.do("db limit 100", "cluster put y8 y8 y8 y8", "run")
	s.expectDigests(3, 3, "cluster put y8", "run 16m")
	s.expectDigests(0, 0, "run 2h")
}

func TestTick_DoesNotAllocateWhileIdle(t *testing.T) {
	s := newAuditScript(t, "links")
	agent := s.agent("agent")
	allocations := testing.AllocsPerRun(10, func() {
		s.now = s.now.Add(time.Second)
		agent.core.Tick(s.now)
		agent.session.core.Tick(s.now)
	})
	if allocations != 0 {
		t.Errorf("%v allocations for each tick", allocations)
	}
}

func TestAuditForLoss_RepairsOnlyAccountThatHasShrunk(t *testing.T) {
	s := newAuditScript(t)
	audit := func(count uint64) {
		s.agent("agent").session.core.AuditForLoss(s.now, "prod",
			[]*linkv1.Digest{{Group: &linkv1.Group{Type: podType}, Count: count}})
	}

	s.do("cluster put c", "run")
	audit(3) // The account is busy, and has not shrunk.
	s.expectDigests(0, 0, "run")

	s.do("db lose a")
	audit(2)
	s.expectDigests(2, 2, "run")
}

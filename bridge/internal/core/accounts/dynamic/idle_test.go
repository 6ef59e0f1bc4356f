package dynamic

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestIdle_EndsOnChangeOrTimeout(t *testing.T) {
	d := storetest.Migrated(t)
	s := newTestService(t, d)
	if _, err := s.Add(t.Context(), ChangeRequest{}, Definition{Name: "prod", AgentConfigJSON: "{}",
		Kubeconfig: []byte(inlineKubeconfig)},
		false); err != nil {
		t.Fatal(err)
	}
	var state idleState
	now := time.Now()
	for description, change := range map[string]func(){
		"another bridge changes a row": func() { d.ExecAndLog(t, `UPDATE fairlead_dynamic SET version = version + 1`) },
		"an agent on another bridge reports a result": func() {
			if err := s.opts.Store.PutAssignmentResults(t.Context(),
				[]store.AssignmentResult{{Account: "prod", SessionID: "s"}}); err != nil {
				t.Fatal(err)
			}
		},
		"an agent connects": func() {
			s.opts.Directory.AddSession("s", &linkv1.Agent{}, identity.Identity{}, func(string) {})
		},
		"time passes": func() { now = now.Add(maxIdlePeriod) },
	} {
		s.isIdle(t.Context(), &state, now)
		state.markChanged(now)
		if s.enterIdle(&state, now); s.isIdle(t.Context(), &state, now) {
			t.Fatalf("before %s: idle immediately after a change", description)
		}
		now = now.Add(idleDelay)
		if s.enterIdle(&state, now); !s.isIdle(t.Context(), &state, now) {
			t.Fatalf("before %s: not idle", description)
		}
		if change(); s.isIdle(t.Context(), &state, now) {
			t.Errorf("%s: still idle", description)
		}
	}
}

func TestIdle_DoesNotStartWhileWorkIsDue(t *testing.T) {
	const name = "zone-0-a"
	now := time.Now()
	edit := func(s *Service, change func(*store.DynamicAccount)) {
		row := s.rows[name]
		change(&row)
		s.rows[name] = row
	}
	failed := func(delay time.Duration) func(*Service) {
		return func(s *Service) {
			edit(s, func(row *store.DynamicAccount) {
				row.State, row.DueAt = string(Failed), now.Add(delay).UnixMilli()
			})
		}
	}
	for description, c := range map[string]struct {
		prepare  func(*Service)
		wantIdle bool
	}{
		"all are served":            {func(*Service) {}, true},
		"a retry is due later":      {failed(time.Minute), true},
		"a retry is due soon":       {failed(time.Second), false},
		"an account lost its agent": {func(s *Service) { s.unservedSince[name] = now }, false},
		"an account is being deleted": {func(s *Service) {
			edit(s, func(r *store.DynamicAccount) { r.State = string(Deleting) })
		}, false},
		"a change is not yet served": {func(s *Service) {
			edit(s, func(r *store.DynamicAccount) { r.PreviousRevision = 1 })
		}, false},
		"a resend is due soon": {func(s *Service) {
			s.sessions["zone-0"].sentAssignments[name] = assignment{revision: 2, resendAt: now.Add(time.Second)}
		}, false},
	} {
		s := newServiceWithAgents(3)
		c.prepare(s)
		if got := s.isNothingDueBefore(now.Add(maxIdlePeriod)); got != c.wantIdle {
			t.Errorf("%s: idle = %t", description, got)
		}
	}
}

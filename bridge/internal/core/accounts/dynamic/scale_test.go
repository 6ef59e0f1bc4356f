package dynamic

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// allServedRegistry is a fake registry in which an agent serves the first revision of every account.
type allServedRegistry struct {
	Registry

	account accounts.Account
}

func (r allServedRegistry) Get(string) (accounts.Account, bool) { return r.account, true }
func (allServedRegistry) IsComplete() bool                      { return true }
func (allServedRegistry) IsReturned(string) bool                { return false }

// newServiceWithAgents returns a Service with the given number of agents. Each agent is in its own zone and serves two
// accounts.
func newServiceWithAgents(agents int) *Service {
	served := accounts.Account{Declaration: &linkv1.Account{Dynamic: 1}, DeclaringAgent: "agent",
		LocalSessionIDs: []string{"s"}}
	s := New(Options{Registry: allServedRegistry{account: served}, Directory: directory.New(directory.Options{})})
	for i := range agents {
		zone := fmt.Sprint("zone-", i)
		placement := directory.ZonePlacementKey(zone)
		s.agents = append(s.agents, store.Agent{SessionID: zone, Zone: zone, Placement: placement,
			AccountPatterns: []string{"*"}})
		var declared []*linkv1.Account
		for _, name := range []string{zone + "-a", zone + "-b"} {
			s.rows[name] = store.DynamicAccount{Name: name, State: string(Active), Placement: placement, Agent: "agent",
				Revision: 1}
			declared = append(declared, &linkv1.Account{Name: name, Dynamic: 1})
		}
		s.OnAccountsDeclared(Session{
			ID:       zone,
			Agent:    &linkv1.Agent{Zone: zone},
			Identity: identity.Identity{Patterns: []string{"*"}},
		}, declared)
	}
	return s
}

func TestPendingEvents_PlacesAccountsEvenlyInBatches(t *testing.T) {
	const agents, added = 100, 5 * maxEventsPerReconcile
	s := newServiceWithAgents(agents)
	for i := range added {
		name := fmt.Sprint("new-", i)
		s.rows[name] = store.DynamicAccount{Name: name, State: string(ToMigrate), Revision: 2}
	}
	placed := map[string]int{}
	for round := range added / maxEventsPerReconcile {
		events := s.pendingEvents()
		if len(events) != maxEventsPerReconcile {
			t.Fatalf("reconcile %d has %d events", round, len(events))
		}
		for _, p := range events {
			r, err := Step(accountFromRow(p.row), p.event)
			if err != nil {
				t.Fatal(err)
			}
			s.rows[p.row.Name] = withAccountState(p.row, r.Account)
			placed[r.Account.Placement]++
		}
	}
	if events := s.pendingEvents(); len(events) > 0 || len(placed) != agents {
		t.Errorf("%d events are left, %d placements have accounts", len(events), len(placed))
	}
	for placement, n := range placed {
		if n != added/agents {
			t.Errorf("%s got %d accounts", placement, n)
		}
	}
}

// A bridge can reconcile all accounts every second, so the cost must grow about linearly with the number of agents.
func BenchmarkLookWhileNothingHappens(b *testing.B) {
	for _, agents := range []int{200, 2000} {
		b.Run(fmt.Sprint(agents, " agents"), func(b *testing.B) {
			s := newServiceWithAgents(agents)
			for b.Loop() {
				if events := s.pendingEvents(); len(events) > 0 {
					b.Fatalf("unexpected event: %+v", events[0])
				}
				if err := s.syncAssignments(b.Context()); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkChooseAPlaceForAnAccountWithoutAZone(b *testing.B) {
	for _, agents := range []int{200, 2000} {
		b.Run(fmt.Sprint(agents, " agents"), func(b *testing.B) {
			obs := Observation{Agents: newServiceWithAgents(agents).agents}
			for b.Loop() {
				if e, _ := NextEvent(Account{Name: "new", State: ToMigrate}, obs); e.Kind != PlacementChosen {
					b.Fatalf("no placement was chosen: %+v", e)
				}
			}
		})
	}
}

func TestReconnect_CostsNothingWithoutDynamicAccounts(t *testing.T) {
	s := newServiceWithAgents(0)
	generation := s.relevantGeneration()
	s.opts.Directory.AddSession("s", &linkv1.Agent{}, identity.Identity{}, func(string) {})
	s.OnAccountsDeclared(Session{ID: "s"}, []*linkv1.Account{{Name: "static"}})
	s.OnSessionClosed("s")
	if len(s.wakeup) > 0 || s.relevantGeneration() != generation {
		t.Error("the reconnect causes a reconcile")
	}
}

func TestPendingEvents_DoesNotListAgentsWhileAllAccountsAreServed(t *testing.T) {
	s := newServiceWithAgents(3)
	s.opts.Directory.AddSession("s", &linkv1.Agent{}, identity.Identity{}, func(string) {})
	if events := s.pendingEvents(); len(events) > 0 || s.agentsGeneration != 0 {
		t.Errorf("got %d events, and the agents of generation %d", len(events), s.agentsGeneration)
	}
}

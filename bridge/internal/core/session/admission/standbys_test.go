package admission

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeSession is an agent process with at most one session.
type fakeSession struct {
	id       string
	accounts []string
	// isWaiting is true if the agent's accounts are not accepted.
	isWaiting, isBusy, accountsFollow bool

	ticket    *Ticket
	isDrained bool
	drains    int
}

func (s *fakeSession) ID() string   { return s.id }
func (s *fakeSession) IsBusy() bool { return s.isBusy }

func (s *fakeSession) Drain([]string, string) {
	s.isDrained = true
	s.drains++
}

// newAgents returns agents from descriptions such as "a,b/2", which is the second replica for the accounts a and b.
func newAgents(descriptions ...string) (agents []*fakeSession) {
	for _, id := range descriptions {
		accounts, _, _ := strings.Cut(id, "/")
		agents = append(agents, &fakeSession{id: id, accounts: strings.Split(accounts, ",")})
	}
	return agents
}

// fakeDirectory is the directory that all bridges share. The oldest session of an account caches it.
type fakeDirectory struct {
	fakeFleet

	t         *testing.T
	connected []*fakeSession
	// holders overrides the session that caches an account.
	holders map[string]string
}

func (d *fakeDirectory) Sessions(account string) (sessions []*store.Agent) {
	for _, s := range d.connected {
		if !s.isWaiting && slices.Contains(s.accounts, account) {
			sessions = append(sessions, &store.Agent{SessionID: s.id, InstanceID: s.id})
		}
	}
	return sessions
}

func (d *fakeDirectory) Fence(account string) store.Fence {
	if holder := d.holders[account]; holder != "" {
		return store.Fence{HolderInstance: holder}
	}
	if sessions := d.Sessions(account); len(sessions) > 0 {
		return store.Fence{HolderInstance: sessions[0].InstanceID}
	}
	return store.Fence{}
}

func (d *fakeDirectory) newBridge(maxSessions int) *Controller {
	return New(Options{MaxSessions: maxSessions, Accounts: d, Directory: d, OnChange: func() {}})
}

// connect makes one attempt for each agent that is not connected.
func (d *fakeDirectory) connect(c *Controller, agents ...*fakeSession) {
	for _, s := range agents {
		if s.ticket != nil {
			continue
		}
		ticket, err := c.Open(s, s.id)
		must.NoError(d.t, err)
		if d.admit(ticket, s) != nil {
			ticket.Close()
			continue
		}

		s.ticket = ticket
		d.connected = append(d.connected, s)
		if c.limits.ExceedsMaxSessions(c.AdmittedCount()) {
			d.t.Fatalf("%s exceeds the limit: %v", s.id, d.connectedIDs())
		}
	}
}

func (d *fakeDirectory) admit(ticket *Ticket, s *fakeSession) *RetryError {
	var accounts []*linkv1.Account
	for _, name := range s.accounts {
		accounts = append(accounts, &linkv1.Account{Name: name})
	}
	declaration := NewDeclaration(identity.Identity{Patterns: []string{"*"}}, accounts)
	if !s.accountsFollow {
		return ticket.Admit(d.t.Context(), declaration)
	}
	if rejection := ticket.Admit(d.t.Context(), Declaration{}); rejection != nil {
		return rejection
	}
	return ticket.Resize(declaration)
}

func (d *fakeDirectory) closeDrained() {
	d.connected = slices.DeleteFunc(d.connected, func(s *fakeSession) bool {
		if !s.isDrained {
			return false
		}
		s.ticket.Close()
		s.ticket = nil
		s.isDrained = false
		return true
	})
}

// settle lets the agents retry for longer than any reservation lasts. The displaced agents retry first.
func (d *fakeDirectory) settle(c *Controller, agents []*fakeSession) {
	for range 2 * capacity.ReservationTTL / RefreshInterval {
		d.connect(c, agents...)
		d.closeDrained()
		time.Sleep(RefreshInterval)
		c.Refresh(time.Now(), nil)
	}
}

func (d *fakeDirectory) connectedIDs() (ids []string) {
	for _, s := range d.connected {
		ids = append(ids, s.id)
	}
	slices.Sort(ids)
	return ids
}

func (d *fakeDirectory) expectConnected(want ...string) {
	d.t.Helper()
	if got := d.connectedIDs(); !slices.Equal(got, want) {
		d.t.Errorf("connected: %v, want %v", got, want)
	}
}

func runWithDirectory(t *testing.T, test func(t *testing.T, d *fakeDirectory)) {
	synctest.Test(t, func(t *testing.T) { test(t, &fakeDirectory{t: t}) })
}

func TestFullBridge_ServesEveryAccountInAnyOrderOfArrival(t *testing.T) {
	random := seed.Rand(t)
	for range 100 {
		agents := newAgents("a/1", "a/2", "a/3", "b,c/1", "b,c/2", "d/1", "d/2", "e/1", "e/2")
		random.Shuffle(len(agents), func(i, j int) { agents[i], agents[j] = agents[j], agents[i] })
		maxSessions := 4 + random.IntN(3)
		accountsFollow := random.IntN(2) == 0
		for _, s := range agents {
			s.isWaiting = s.accounts[0] == "e"
			s.accountsFollow = accountsFollow && len(s.accounts) > 1
		}

		runWithDirectory(t, func(t *testing.T, d *fakeDirectory) {
			d.settle(d.newBridge(maxSessions), agents)

			firstAccounts := map[string]bool{}
			for _, s := range d.connected {
				firstAccounts[s.accounts[0]] = true
			}
			if got := slices.Sorted(maps.Keys(firstAccounts)); !slices.Equal(got, []string{"a", "b", "d", "e"}) {
				t.Errorf("connected: %v", d.connectedIDs())
			}
			if len(d.connected) != maxSessions {
				t.Errorf("%d of %d sessions are used", len(d.connected), maxSessions)
			}
			for _, s := range agents {
				if s.drains > 1 {
					t.Errorf("%s was displaced %d times", s.id, s.drains)
				}
			}
		})
	}
}

func TestFullBridge_DisplacesOnlyStandbysAndOnlyForFirstAgents(t *testing.T) {
	for name, c := range map[string]struct {
		agents, want []string
		holders      map[string]string
	}{
		"the holder stays": {agents: []string{"a/1", "a/2", "z"}, holders: map[string]string{"a": "a/2"},
			want: []string{"a/2", "z"}},
		"replicas share the caching": {agents: []string{"a,b/1", "a,b/2", "z"},
			holders: map[string]string{"b": "a,b/2"}, want: []string{"a,b/1", "z"}},
		"the only agent of one account stays": {agents: []string{"a", "a,b", "z"}, want: []string{"a", "a,b"}},
		"one account is unserved":             {agents: []string{"a/1", "a/2", "a,z"}, want: []string{"a,z", "a/1"}},
		"a standby displaces none":            {agents: []string{"a/1", "a/2", "a/3"}, want: []string{"a/1", "a/2"}},
		"an invalid name displaces none":      {agents: []string{"a/1", "a/2", "${x}"}, want: []string{"a/1", "a/2"}},
	} {
		t.Run(name, func(t *testing.T) {
			runWithDirectory(t, func(_ *testing.T, d *fakeDirectory) {
				d.holders = c.holders
				d.settle(d.newBridge(2), newAgents(c.agents...))
				d.expectConnected(c.want...)
			})
		})
	}
}

func TestFullBridges_KeepOneOfTheReplicasOnDifferentBridges(t *testing.T) {
	runWithDirectory(t, func(_ *testing.T, d *fakeDirectory) {
		left, right := d.newBridge(1), d.newBridge(1)
		agents := newAgents("a/1", "a/2", "y", "z")
		d.connect(left, agents[0])
		d.connect(right, agents[1])

		for range 2 {
			d.connect(left, agents[2])
			d.connect(right, agents[3])
			d.closeDrained()
		}
		d.expectConnected("a/1", "z")
	})
}

func TestFullBridge_KeepsStandbyWhileItIsNeeded(t *testing.T) {
	for name, prepare := range map[string]func(c *Controller, holder, standby *fakeSession){
		"it runs an operation":   func(_ *Controller, _, standby *fakeSession) { standby.isBusy = true },
		"the holder is stopping": func(_ *Controller, holder, _ *fakeSession) { holder.ticket.MarkDraining() },
		"another bridge has room": func(c *Controller, _, _ *fakeSession) {
			c.Refresh(time.Now(), []capacity.Report{{Open: capacity.Load{Sessions: 1}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithDirectory(t, func(_ *testing.T, d *fakeDirectory) {
				c := d.newBridge(2)
				agents := newAgents("a/1", "a/2", "z")
				d.connect(c, agents[:2]...)
				prepare(c, agents[0], agents[1])

				d.connect(c, agents[2])
				d.closeDrained()
				d.expectConnected("a/1", "a/2")
			})
		})
	}
}

func TestFullBridge_AdmitsFirstAgentAfterStandbyHasLeft(t *testing.T) {
	runWithDirectory(t, func(t *testing.T, d *fakeDirectory) {
		c := d.newBridge(3)
		agents := newAgents("a/1", "a/2", "a/3", "z")
		d.connect(c, agents[:3]...)
		c.Refresh(time.Now(), nil)
		if c.IsFull() {
			t.Error("the health check hides the standbys from a first agent")
		}

		d.connect(c, agents[3], agents[3])
		d.expectConnected("a/1", "a/2", "a/3")
		d.closeDrained()
		c.Refresh(time.Now(), nil)
		d.connect(c, agents...)
		d.expectConnected("a/1", "a/3", "z")
	})
}

func TestFullBridge_GivesFirstAgentsAllMemoryExceptTheSurge(t *testing.T) {
	runWithDirectory(t, func(t *testing.T, d *fakeDirectory) {
		c := New(Options{MemoryLimitBytes: 2 << 20, Accounts: d, Directory: d, OnChange: func() {}})
		room := c.Capacity().Room()
		var agents []*fakeSession
		for i := range 2 * room {
			agents = append(agents, newAgents(fmt.Sprintf("a%d/1", i), fmt.Sprintf("a%d/2", i))...)
		}
		d.settle(c, agents)

		served := map[string]bool{}
		for _, s := range d.connected {
			served[s.accounts[0]] = true
		}
		if len(served) != room {
			t.Errorf("the bridge has room for %d agents, but holds %v", room, d.connectedIDs())
		}
	})
}

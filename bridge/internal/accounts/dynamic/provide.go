package dynamic

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Session is an agent's session at this bridge, as package session knows it. Its functions must not block.
type Session struct {
	ID       string
	Agent    *linkv1.Agent
	Identity identity.Identity
	Assign   func(*linkv1.Assign)
	Withdraw func(account string)
}

// session is one with what is known of its dynamic accounts.
type session struct {
	Session

	place string
	// declared are the dynamic accounts that the agent has declared, by revision; sent is what it was given last.
	declared map[string]uint64
	sent     map[string]sending
}

type sending struct {
	revision uint64
	attempt  int
	// refusals in a row; again is when it is given anew, in states in which nobody else is to be tried before.
	refusals int
	again    time.Time
	// former: it was given what was in force before the last change since.
	former bool
}

// Declared tells what an agent declares, each time that it does; the first time it is new.
func (s *Service) Declared(e Session, declared []*linkv1.Account) {
	s.mu.Lock()
	m := s.sessions[e.ID]
	if m == nil {
		m = &session{Session: e, place: directory.Place(e.Agent, e.Identity), sent: map[string]sending{}}
		s.sessions[e.ID] = m
	}
	m.declared = map[string]uint64{}
	for _, d := range declared {
		if d.GetDynamic() == 0 {
			continue
		}
		m.declared[d.GetName()] = d.GetDynamic()
		if said, any := s.answers[d.GetName()][e.ID]; any && said.Problem != "" && said.Revision == d.GetDynamic() {
			s.note(m, s.rows[d.GetName()], "") // it serves it after all
		}
	}
	s.mu.Unlock()
	s.poke()
}

// Left tells that a session is over.
func (s *Service) Left(session string) {
	s.mu.Lock()
	delete(s.sessions, session)
	s.mu.Unlock()
	s.poke()
}

// Unassigned takes what an agent says about an account that it does not serve.
func (s *Service) Unassigned(session string, said *linkv1.Assigned) {
	s.refused(session, said.GetAccount(), said.GetRevision(), said.GetProblem())
}

// Rejected takes why the registry did not let an agent have an account.
func (s *Service) Rejected(session, account, reason string) {
	s.mu.Lock()
	m := s.sessions[session]
	var revision uint64
	if m != nil {
		revision = m.declared[account]
	}
	s.mu.Unlock()
	if revision != 0 {
		s.refused(session, account, revision, reason)
	}
}

const (
	// longestProblem of an agent is kept, in characters.
	longestProblem = 500
	// longestPause is how long an account waits at most until agents that refused it are given it again.
	longestPause = time.Minute
)

func (s *Service) refused(session, name string, revision uint64, problem string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m, row := s.sessions[session], s.rows[name]
	if m == nil || row.Name == "" || row.Revision != revision || row.Place != m.place {
		return
	}
	if sent := m.sent[name]; sent.revision == revision {
		sent.refusals++
		sent.again = time.Now().Add(min(retry(sent.refusals), longestPause))
		m.sent[name] = sent
	}
	s.note(m, row, truncate.Text(problem, longestProblem))
	s.poke()
}

// note keeps what an agent said of the present attempt, for all bridges; "": it serves the account after all. The lock
// is held.
func (s *Service) note(m *session, row store.Dynamic, problem string) {
	before := s.answers[row.Name][m.ID]
	said := store.Answer{
		Account:  row.Name,
		Session:  m.ID,
		Revision: row.Revision,
		Attempt:  row.Attempt,
		Problem:  problem,
	}
	if said == before {
		return
	}
	if problem != "" {
		s.o.Log.Warn("agent cannot serve dynamic account", "account", row.Name, "revision", row.Revision,
			"agent", m.Agent.GetName(), "reason", problem)
	}
	s.hear(said)
	s.unsaid = append(slices.DeleteFunc(s.unsaid, func(a store.Answer) bool {
		return a.Account == said.Account && a.Session == said.Session
	}), said)
}

// hear takes an answer. The lock is held.
func (s *Service) hear(said store.Answer) {
	if s.answers[said.Account] == nil {
		s.answers[said.Account] = map[string]store.Answer{}
	}
	s.answers[said.Account][said.Session] = said
}

// storeAnswers tells the other bridges what agents of this one said.
func (s *Service) storeAnswers(ctx context.Context) error {
	s.mu.Lock()
	unsaid := s.unsaid
	s.unsaid = nil
	s.mu.Unlock()
	err := s.o.Store.PutAnswers(ctx, unsaid)
	if err != nil {
		s.mu.Lock()
		for _, said := range s.unsaid { // what came meanwhile counts
			unsaid = slices.DeleteFunc(unsaid, func(a store.Answer) bool {
				return a.Account == said.Account && a.Session == said.Session
			})
		}
		s.unsaid = append(unsaid, s.unsaid...)
		s.mu.Unlock()
	}
	return err
}

// provide gives each agent of this bridge the accounts that are its own, and takes back what is not.
func (s *Service) provide(ctx context.Context) error {
	now := time.Now()
	s.mu.Lock()
	due, former := map[string][]*session{}, map[string][]*session{}
	given := s.byPlace()
	for _, m := range s.sessions {
		for _, name := range given[m.place] {
			row := s.rows[name]
			switch m.due(row, now) {
			case 0:
			case row.Revision:
				due[name] = append(due[name], m)
			default:
				former[name] = append(former[name], m)
			}
		}
		for name := range m.declared {
			if row := s.rows[name]; !m.owns(row) && !s.lingers(row, now) {
				m.Withdraw(name)
			}
		}
		for name := range m.sent {
			if row := s.rows[name]; !m.owns(row) && !s.lingers(row, now) {
				delete(m.sent, name)
				m.Withdraw(name)
			}
		}
	}
	s.mu.Unlock()
	if len(former) > 0 {
		if err := s.giveFormer(ctx, former); err != nil {
			return err
		}
	}
	if len(due) == 0 {
		return nil
	}
	names := make([]string, 0, len(due))
	for name := range due {
		names = append(names, name)
	}
	sealed, revisions, err := s.o.Store.Kubeconfigs(ctx, names)
	if err != nil {
		return err
	}
	for name, sessions := range due {
		plain, err := s.o.Key.Open(store.SecretPrefix+name, sealed[name])
		if err != nil && len(sealed[name]) > 0 {
			s.o.Log.Error("failed to decrypt kubeconfig", "account", name, "error", err)
		}
		s.give(name, revisions[name], plain, err, sessions)
	}
	return nil
}

// byPlace lists the accounts of each place, so that thousands of sessions do not each look at thousands of accounts.
// The lock is held.
func (s *Service) byPlace() map[string][]string {
	names := map[string][]string{}
	for name, row := range s.rows {
		names[row.Place] = append(names[row.Place], name)
	}
	return names
}

// lingers tells whether agents that have an account keep it for a moment. The lock is held.
func (s *Service) lingers(row store.Dynamic, now time.Time) bool {
	return State(row.State).Leaving() && now.UnixMilli()+s.offset-row.Changed < LingerTime.Milliseconds()
}

// owns tells whether an account is given to the agent.
func (m *session) owns(row store.Dynamic) bool {
	return State(row.State).wanted() && row.Place == m.place &&
		(row.Zone == "" || row.Zone == m.Agent.GetZone()) && m.Identity.Allows(row.Name)
}

// due is the revision of an account that is to be sent now; 0: none is. Who serves the account, or did, is given it
// again and again: nobody else may come. In other states whoever refuses it has had its turn. Who has nothing of it
// gets what was in force before a change that is refused.
func (m *session) due(row store.Dynamic, now time.Time) (revision uint64) {
	if !m.owns(row) || m.declared[row.Name] == row.Revision {
		return 0
	}
	sent := m.sent[row.Name]
	fresh := sent.revision != row.Revision || sent.attempt != row.Attempt
	refused := !fresh && sent.refusals > 0 && !sent.former || fresh && State(row.State) == Active && row.Reason != ""
	switch {
	case State(row.State) != Activating && row.Former != 0 && m.declared[row.Name] == 0 && refused:
		return row.Former
	case fresh, State(row.State) != Activating && !now.Before(sent.again):
		return row.Revision
	}
	return 0
}

// give sends an account to agents, unless it has changed meanwhile.
func (s *Service) give(name string, revision uint64, kubeconfig []byte, problem error, sessions []*session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	row, now := s.rows[name], time.Now()
	for _, m := range sessions {
		if row.Revision != revision || s.sessions[m.ID] != m || m.due(row, now) != revision {
			continue
		}
		next := sending{
			revision: row.Revision,
			attempt:  row.Attempt,
			again:    now.Add(lastRetry),
		} // an agent may lose it without a word
		if before := m.sent[name]; before.revision == next.revision && before.attempt == next.attempt {
			next.refusals = before.refusals
		}
		m.sent[name] = next
		reason := beyond(m.Agent, kubeconfig)
		switch {
		case errors.Is(problem, identity.ErrWrongKey):
			reason = "the kubeconfig was encrypted with a key that is not in the bridge's keyFile"
		case problem != nil:
			reason = "cannot decrypt the kubeconfig"
		}
		if reason != "" {
			s.note(m, row, reason)
			s.poke()
			continue
		}
		m.Assign(&linkv1.Assign{
			Account:    name,
			Revision:   revision,
			Definition: []byte(row.Definition),
			Kubeconfig: kubeconfig,
		})
	}
}

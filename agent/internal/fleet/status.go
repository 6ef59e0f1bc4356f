package fleet

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/agent/internal/session"
)

// standing is how an account stands with its configuration and credentials.
type standing struct {
	name   string
	served *session.Account
	// dynamic: a bridge gave it to the agent.
	dynamic bool
	// waiting: it is served once its credentials can be read.
	waiting bool
	// refused: the bridge does not let the agent have it.
	refused bool
	// problem of configuration or credentials, in words for a person.
	problem string
}

// all returns every account that the configuration names.
func (f *Fleet) all() []standing {
	f.mu.Lock()
	defer f.mu.Unlock()
	var list []standing
	for name, m := range f.members {
		list = append(list, standing{name: name, dynamic: m.account.Revision != 0, served: m.served,
			waiting: m.served == nil, problem: f.wrong(m)})
	}
	for name, problem := range f.refused {
		if f.members[name] == nil {
			list = append(list, standing{name: name, problem: problem})
		}
	}
	slices.SortFunc(list, func(a, b standing) int { return strings.Compare(a.name, b.name) })
	return list
}

// wrong says what keeps an account from being as its configuration and credentials say now. The lock is held.
func (f *Fleet) wrong(m *member) string {
	var problems []string
	if p := f.refused[m.account.Name]; p != "" {
		problems = append(problems, "the account's configuration was not applied: "+p)
	}
	if _, p := m.keeper.Current(); p != "" {
		problems = append(problems, p)
	}
	if m.problem != "" {
		problems = append(problems, m.problem)
	}
	return strings.Join(problems, "; ")
}

// trouble has the bridge know what is wrong with an account that is served all the same. The lock is held.
func (f *Fleet) trouble(m *member) {
	if _, p := m.keeper.Current(); m.cluster != nil && p != credentials.ErrNone.Error() { // they are about to be read
		m.cluster.Trouble(f.wrong(m))
	}
}

// state words a standing for metrics.
func (s standing) state() string {
	switch {
	case s.refused:
		return "refused"
	case s.served != nil && (s.problem != "" || s.served.Cluster.Status().Refused):
		return "troubled"
	case s.served != nil:
		return "served"
	case s.waiting:
		return "waiting"
	default:
		return "refused"
	}
}

// judged adds what the bridge says of accounts: why it refuses some.
func judged(all []standing, refused map[string]string) []standing {
	for i := range all {
		if reason := refused[all[i].name]; reason != "" {
			all[i].refused = true
			all[i].problem = strings.TrimPrefix(all[i].problem+"; the bridge rejected the account: "+reason, "; ")
		}
	}
	return all
}

// count tells how many accounts are in each state.
func count(all []standing) map[string]int {
	counts := map[string]int{}
	for _, s := range all {
		counts[s.state()]++
	}
	return counts
}

func (f *Fleet) hasRefused() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.refused) > 0
}

// serves tells whether the configuration names any account.
func (f *Fleet) serves() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.members {
		if m.account.Revision == 0 { // others were given to the agent at run time
			return true
		}
	}
	return false
}

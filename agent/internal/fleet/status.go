package fleet

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/agent/internal/session"
)

// standing is how an account stands with its configuration and credentials.
type accountStatus struct {
	name   string
	served *session.Account
	// dynamic: a bridge gave it to the agent.
	dynamic bool
	// waiting: it is served once its credentials can be read.
	awaitingCredentials bool
	// refused: the bridge does not let the agent have it.
	rejectedByBridge bool
	// problem of configuration or credentials, in words for a person.
	problem string
}

// all returns every account that the configuration names.
func (f *Fleet) statuses() []accountStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	var list []accountStatus
	for name, m := range f.managed {
		list = append(list, accountStatus{name: name, dynamic: m.account.Revision != 0, served: m.served,
			awaitingCredentials: m.served == nil, problem: f.describeProblems(m)})
	}
	for name, problem := range f.rejected {
		if f.managed[name] == nil {
			list = append(list, accountStatus{name: name, problem: problem})
		}
	}
	slices.SortFunc(list, func(a, b accountStatus) int { return strings.Compare(a.name, b.name) })
	return list
}

// wrong says what keeps an account from being as its configuration and credentials say now. The lock is held.
func (f *Fleet) describeProblems(m *managedAccount) string {
	var problems []string
	if p := f.rejected[m.account.Name]; p != "" {
		problems = append(problems, "the account's configuration was not applied: "+p)
	}
	if _, p := m.refresher.Current(); p != "" {
		problems = append(problems, p)
	}
	if m.problem != "" {
		problems = append(problems, m.problem)
	}
	return strings.Join(problems, "; ")
}

// trouble has the bridge know what is wrong with an account that is served all the same. The lock is held.
func (f *Fleet) reportProblems(m *managedAccount) {
	// they are about to be read
	if _, p := m.refresher.Current(); m.cluster != nil && p != credentials.ErrNone.Error() {
		m.cluster.Trouble(f.describeProblems(m))
	}
}

// state words a standing for metrics.
func (s accountStatus) stateLabel() string {
	switch {
	case s.rejectedByBridge:
		return "refused"
	case s.served != nil && (s.problem != "" || s.served.Cluster.Status().Refused):
		return "troubled"
	case s.served != nil:
		return "served"
	case s.awaitingCredentials:
		return "waiting"
	default:
		return "refused"
	}
}

// judged adds what the bridge says of accounts: why it refuses some.
func withBridgeRejections(all []accountStatus, rejected map[string]string) []accountStatus {
	for i := range all {
		if reason := rejected[all[i].name]; reason != "" {
			all[i].rejectedByBridge = true
			all[i].problem = strings.TrimPrefix(all[i].problem+"; the bridge rejected the account: "+reason, "; ")
		}
	}
	return all
}

// count tells how many accounts are in each state.
func countByState(all []accountStatus) map[string]int {
	counts := map[string]int{}
	for _, s := range all {
		counts[s.stateLabel()]++
	}
	return counts
}

func (f *Fleet) hasRejectedAccounts() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.rejected) > 0
}

// serves tells whether the configuration names any account.
func (f *Fleet) hasConfiguredAccounts() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.managed {
		if m.account.Revision == 0 { // others were given to the agent at run time
			return true
		}
	}
	return false
}

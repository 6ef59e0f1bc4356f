package fleet

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/agent/internal/session"
)

// accountStatus is the status of an account's configuration and credentials.
type accountStatus struct {
	name           string
	sessionAccount *session.Account
	// dynamic is set if a bridge assigned the account.
	dynamic bool
	// awaitingCredentials is set until the account's credentials have been read.
	awaitingCredentials bool
	// rejectedByBridge is set if the bridge does not allow this agent to serve the account.
	rejectedByBridge bool
	// awaitingHandover is set while a built-in account serves the name.
	awaitingHandover bool
	// problem describes any error in the configuration or the credentials.
	problem string
}

// statuses returns the status of every account, sorted by name.
func (f *Fleet) statuses() []accountStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	var list []accountStatus
	for name, m := range f.accounts {
		list = append(list, accountStatus{name: name, dynamic: m.config.Revision != 0,
			sessionAccount:      m.sessionAccount,
			awaitingCredentials: m.sessionAccount == nil, problem: f.describeProblems(m)})
	}
	for name, problem := range f.rejectedAccounts {
		if f.accounts[name] == nil {
			list = append(list, accountStatus{name: name, problem: problem})
		}
	}
	slices.SortFunc(list, func(a, b accountStatus) int { return strings.Compare(a.name, b.name) })
	return list
}

// describeProblems returns the reasons why an account's current configuration or credentials are not in effect. The
// caller must hold f.mu.
func (f *Fleet) describeProblems(m *managedAccount) string {
	var problems []string
	if p := f.rejectedAccounts[m.config.Name]; p != "" {
		problems = append(problems, "the account's configuration was not applied: "+p)
	}
	if m.inheritError != nil {
		problems = append(problems, m.inheritError.Error())
	}
	if _, p := m.credentialRefresher.Current(); p != "" {
		problems = append(problems, p)
	}
	if m.credentialsError != "" {
		problems = append(problems, m.credentialsError)
	}
	return strings.Join(problems, "; ")
}

// publishProblems passes an account's configuration and credential problems to its cluster, which sends them to the
// bridge. The caller must hold f.mu.
func (f *Fleet) publishProblems(m *managedAccount) {
	// Skip ErrNotLoaded, which only means that the credentials are about to be read.
	if _, p := m.credentialRefresher.Current(); m.cluster != nil && p != credentials.ErrNotLoaded.Error() {
		m.cluster.SetConfigProblem(f.problemCode(m), f.describeProblems(m))
	}
}

// stateLabel returns the value of the state label in metrics.
func (s accountStatus) stateLabel() string {
	switch {
	case s.rejectedByBridge:
		return "refused"
	case s.awaitingHandover:
		return "waiting"
	case s.sessionAccount != nil && (s.problem != "" || s.sessionAccount.Cluster.Status().CredentialsRejected):
		return "troubled"
	case s.sessionAccount != nil:
		return "served"
	case s.awaitingCredentials:
		return "waiting"
	default:
		return "refused"
	}
}

// withBridgeRejections adds the bridge's rejection reasons to the statuses.
func withBridgeRejections(all []accountStatus, rejected map[string]session.Rejection) []accountStatus {
	for i := range all {
		rejection, found := rejected[all[i].name]
		if !found {
			continue
		}
		all[i].awaitingHandover = rejection.IsWaiting
		all[i].rejectedByBridge = !rejection.IsWaiting
		text := rejection.Reason
		if all[i].rejectedByBridge {
			text = "the bridge rejected the account: " + text
		}
		all[i].problem = strings.TrimPrefix(all[i].problem+"; "+text, "; ")
	}
	return all
}

// countByState returns the number of accounts in each state.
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
	return len(f.rejectedAccounts) > 0
}

// hasConfiguredAccounts reports whether the fleet has any account from the configuration files.
func (f *Fleet) hasConfiguredAccounts() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.accounts {
		if m.config.Revision == 0 { // Only accounts from the configuration files have revision 0.
			return true
		}
	}
	return false
}

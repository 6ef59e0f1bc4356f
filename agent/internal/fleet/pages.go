package fleet

import (
	"cmp"

	"github.com/fairlead/fairlead/agent/internal/server"
)

// AccountStatuses returns all accounts for the status pages. The rejected map holds the bridge's reason for each
// account that it has rejected.
func (f *Fleet) AccountStatuses(rejected map[string]string) []server.Account {
	return shown(judged(f.all(), rejected))
}

func shown(all []standing) []server.Account {
	list := make([]server.Account, 0, len(all))
	for _, a := range all {
		shown := server.Account{
			Config: server.AccountConfig{Name: a.name, Dynamic: a.dynamic},
			State:  server.AccountState{Name: server.StateConfigLoaded, Error: a.problem},
		}
		if a.served != nil {
			shownCluster(&shown, a)
		}
		list = append(list, shown)
	}
	return list
}

func shownCluster(shown *server.Account, a standing) {
	st := a.served.Cluster.Status()
	shown.Config.Namespaces, shown.Server, shown.Version = a.served.Declared.GetNamespaces(), st.Server, st.Version
	switch {
	case st.Problem != "" || a.problem != "":
		shown.State = server.AccountState{Name: server.StateDiscoveryError, Error: cmp.Or(st.Problem, a.problem)}
		if st.Problem != "" && a.problem != "" {
			shown.State.Error += "; " + a.problem
		}
	case st.Version != "":
		shown.State.Name = server.StateHealthy
	}
	for _, k := range st.Kinds {
		if k.State != "unknown" { // nor is a kind that is not to be cached any more
			shown.Kinds = append(shown.Kinds, string(k.Kind))
		}
		shown.Watches = append(
			shown.Watches,
			server.Watch{Kind: string(k.Kind), State: k.State, Since: k.Since, Objects: k.Listed, Relists: k.Relists,
				Resumes: k.Resumes, Skipped: k.Skipped, Error: k.Error, DeniedNamespaces: k.DeniedNamespaces},
		)
	}
}

package fleet

import (
	"cmp"

	"github.com/fairlead/fairlead/agent/internal/server"
	"github.com/fairlead/fairlead/agent/internal/session"
)

// AccountStatuses returns all accounts for the status pages. The rejected map holds the bridge's reason for each
// account that it has rejected.
func (f *Fleet) AccountStatuses(rejected map[string]session.Rejection) []server.AccountStatus {
	return toServerAccounts(withBridgeRejections(f.statuses(), rejected))
}

func toServerAccounts(all []accountStatus) []server.AccountStatus {
	list := make([]server.AccountStatus, 0, len(all))
	for _, a := range all {
		out := server.AccountStatus{
			Config: server.AccountConfig{Name: a.name, Dynamic: a.dynamic},
			State:  server.AccountState{Name: server.StateConfigLoaded, Error: a.problem},
		}
		if a.sessionAccount != nil {
			addClusterStatus(&out, a)
		}
		list = append(list, out)
	}
	return list
}

func addClusterStatus(out *server.AccountStatus, a accountStatus) {
	st := a.sessionAccount.Cluster.Status()
	out.Config.Namespaces, out.ServerURL, out.ServerVersion = a.sessionAccount.Declaration.GetNamespaces(), st.Server,
		st.Version
	switch {
	case st.Problem != "" || a.problem != "":
		out.State = server.AccountState{Name: server.StateDiscoveryError, Error: cmp.Or(st.Problem, a.problem)}
		if st.Problem != "" && a.problem != "" {
			out.State.Error += "; " + a.problem
		}
	case st.Version != "":
		out.State.Name = server.StateHealthy
	}
	for _, f := range st.ListFailures {
		out.ListFailures = append(out.ListFailures,
			server.ListFailure{Kind: f.GetType(), Namespace: f.GetNamespace(), Reason: f.GetReason()})
	}
	for _, k := range st.Kinds {
		if k.State != "unknown" { // Leave out a kind in the unknown state, because it is no longer cached.
			out.WatchedKinds = append(out.WatchedKinds, string(k.Kind))
		}
		out.Watches = append(
			out.Watches,
			server.WatchStatus{Kind: string(k.Kind), State: k.State, StateChangedAt: k.Since,
				ObjectCount: k.ListedCount, RelistCount: k.Relists,
				ResumeCount: k.Resumes, SkippedCount: k.UndecodableCount, Error: k.Error,
				DeniedNamespaces: k.DeniedNamespaces},
		)
	}
}

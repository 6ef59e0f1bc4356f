package accountsapi

import (
	"slices"
	"strings"
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestExcludeFailingKinds_NeverCallsFailingKindLive(t *testing.T) {
	for name, c := range map[string]struct {
		failure       *adminv1.ListFailure
		live, pending []string
	}{
		"live kind":    {&adminv1.ListFailure{Kind: "pod"}, []string{"service"}, []string{"job"}},
		"pending kind": {&adminv1.ListFailure{Kind: "job"}, []string{"pod", "service"}, nil},
		"kind in one namespace": {&adminv1.ListFailure{Kind: "pod", Namespace: "a"}, []string{"service"},
			[]string{"job"}},
		"omitted namespace": {&adminv1.ListFailure{Namespace: "a"}, []string{"pod", "service"}, []string{"job"}},
		"everything":        {&adminv1.ListFailure{}, nil, []string{"job", "pod", "service"}},
	} {
		a := &adminv1.Account{KindsLive: []string{"pod", "service"}, KindsPending: []string{"job"},
			ListFailures: []*adminv1.ListFailure{c.failure}}
		excludeFailingKinds(a)
		if !slices.Equal(a.GetKindsLive(), c.live) || !slices.Equal(a.GetKindsPending(), c.pending) {
			t.Errorf("%s: live %v and pending %v, want %v and %v", name, a.GetKindsLive(), a.GetKindsPending(), c.live,
				c.pending)
		}
	}
}

func TestAccountFindings_GroupListFailuresByReason(t *testing.T) {
	const forbidden = "access is forbidden; grant the permission"
	findings := oldAgentFindings(&adminv1.Account{State: "connected",
		Problem: "cannot cache job: the request timed out",
		ListFailures: []*adminv1.ListFailure{{Kind: "ingress", Reason: forbidden},
			{Kind: "job", Reason: "the request timed out (a; b); check the load"},
			{Kind: "pod", Namespace: "shop", Reason: forbidden}}})
	var got []string
	for _, f := range findings {
		got = append(got, f.GetLevel()+"|"+f.GetText()+"|"+f.GetFix())
	}
	want := []string{"fault|cannot cache job: the request timed out (a; b)|check the load",
		"warning|cannot list or watch ingress, pod in namespace shop: access is forbidden|grant the permission"}
	if !slices.Equal(got, want) {
		t.Errorf("got the findings %v", findings)
	}
}

func TestAccountFindings_ReportUnreachableClusterOnce(t *testing.T) {
	const problem = "API server https://example.com is not responding: connection refused"
	findings := oldAgentFindings(&adminv1.Account{State: "connected", Problem: problem, KindsPending: []string{"pod"},
		ListFailures: []*adminv1.ListFailure{{Reason: problem}}})
	if len(findings) != 1 || findings[0].GetText() != problem {
		t.Errorf("got the findings %v, want only the problem", findings)
	}
}

func TestFindings_NameCARotationForDisconnectedAgent(t *testing.T) {
	for _, rotating := range []bool{false, true} {
		handler := &AccountsHandler{CanRollBackCA: func() bool { return rotating }}
		findings := handler.findings(&adminv1.Account{Name: "a", State: "stale"})
		if len(findings) != 1 || strings.Contains(findings[0].GetFix(), "fairlead ca rollback") != rotating {
			t.Errorf("rotating: %v: got %v", rotating, findings)
		}
	}
}

func TestAccountFindings_ReportForbiddenNamespacesOnceWithTheirFix(t *testing.T) {
	const cause = "access is forbidden; the namespace or its RoleBinding may have been deleted"
	const reason, merged = cause + "; restore the namespace", "cannot cache namespaces n2, n3: " + cause
	for name, account := range map[string]*adminv1.Account{
		"some namespaces": {Problem: "cannot cache namespace n2: " + cause + "; cannot cache namespace n3: " + cause,
			ListFailures: []*adminv1.ListFailure{{Namespace: "n2", Reason: reason}, {Namespace: "n3", Reason: reason}}},
		"all namespaces": {Problem: merged, ListFailures: []*adminv1.ListFailure{{Reason: merged}}},
	} {
		findings := oldAgentFindings(account)
		if len(findings) != 1 || findings[0].GetLevel() != "fault" || findings[0].GetText() != merged ||
			!strings.HasPrefix(findings[0].GetFix(), "restore the namespace") {
			t.Errorf("%s: got the findings %v", name, findings)
		}
	}
}

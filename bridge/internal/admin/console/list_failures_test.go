package console_test

import (
	"strings"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestAccountPage_ShowsListFailureAsText(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	agent := f.connectAgent("agent", "v1.1.0", nil, "prod")
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "prod",
		ListFailures: []*linkv1.ListFailure{{Type: "ingress", Reason: "<script>denied; grant the permission"}}}}})
	r := f.logIn(f.adminToken())
	var page string
	f.WaitFor("the page names the kind", func() bool {
		_, page = r.get("/console/accounts/prod")
		return strings.Contains(page, "ingress (failing)")
	})
	if !strings.Contains(page, "&lt;script&gt;denied") || !strings.Contains(page, "rant the permission") ||
		strings.Contains(page, "No issues") {
		t.Error(page)
	}
}

func TestAccountPage_CountsOnlyCachedNamespaces(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	agent := f.connectAgent("agent", "v1.1.0", nil, "prod")
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "prod",
		Namespaces:   []string{"n1", "n2", "n3"},
		ListFailures: []*linkv1.ListFailure{{Namespace: "n2", Reason: "denied; restore the RoleBinding"}}}}})
	r := f.logIn(f.adminToken())
	var page string
	f.WaitFor("the page shows the failure", func() bool {
		_, page = r.get("/console/accounts/prod")
		return strings.Contains(page, "the RoleBinding")
	})
	if !strings.Contains(page, "<dt>Namespaces</dt><dd>2 of 3") {
		t.Error("the page does not show that 2 of 3 namespaces are cached")
	}
}

package console_test

import (
	"net/http"
	"testing"
)

func TestPages_ShowClustersThatAreBehind(t *testing.T) {
	t.Parallel()
	f := newShopsFixture(t)
	viewer := f.logIn(f.createToken("viewer", ""))
	expect := func(state, reason string) {
		t.Helper()
		const nextStep = "fairlead group sync shops"
		viewer.expectGet("/console/", http.StatusOK, "1 out-of-sync group", state, reason, nextStep)
		viewer.expectGet("/console/groups", http.StatusOK, state)
		viewer.expectGet("/console/groups/shops", http.StatusOK, state, reason, nextStep)
	}
	f.db.Exec(t, "INSERT INTO fairlead_group_object VALUES ('shops', 'deployment/n/web', '', NULL, 0, 'ada', ?)",
		int64(9e12))
	expect("clusters possibly behind", "no record")
	f.db.Exec(t, "INSERT INTO fairlead_group_delivery VALUES ('shops', 1, 1, ?)",
		[]byte(`{"entries":{"deployment/n/web":{"deployedAt":9000000000000,"deployer":"a"}},"deployers":{}}`))
	expect("clusters behind", "missed deployment/n/web")
}

package console_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
)

func TestForms_AuditEachDenialOnce(t *testing.T) {
	t.Parallel()
	f := newShopsFixture(t)
	f.addShopsRollout("first", "web", "stopped", 0)
	viewer, manager := f.logIn(f.createToken("viewer", "")), f.logIn(f.createToken("account-manager", "team-*"))
	var want []string
	for _, c := range []struct {
		user              *httpClient
		path, form, entry string
	}{
		{viewer, "join", "account=new", "token.create new"},
		{viewer, "freezes/new", "patterns=prod-01", "account.freeze prod-01"},
		{manager, "freezes/new", "patterns=prod-02&end=2h&reason=sale", "account.freeze prod-02"},
		{viewer, "freezes/lift", "pattern=prod-01", "account.unfreeze prod-01"},
		{viewer, "set-group", "name=new", "group.set new"},
		{manager, "set-group", "name=team-a&accounts=prod-*", "group.set team-a"},
		{viewer, "groups/shops/edit", "", "group.set shops"},
		{viewer, "groups/shops/sync", "", "group.sync shops"},
		{viewer, "groups/shops/sync", "accounts=prod-01", "group.sync shops"},
		{viewer, "groups/shops/delete", "", "group.delete shops"},
		{viewer, "rollouts/first/abort", "", "group.abort shops"},
		{manager, "rollouts/first/rollback", "", "group.rollback shops"},
		{viewer, "accounts/prod-01/pause", "", "account.pause prod-01"},
	} {
		c.user.expectPost("/console/"+c.path, c.form, http.StatusForbidden)
		want = append(want, c.entry)
	}
	viewer.expectGet("/console/join", http.StatusForbidden) // Opening a form requests no change.
	got := f.db.QueryStrings(t, `SELECT CONCAT(action, ' ', target) FROM fairlead_audit
 WHERE outcome LIKE 'permission_denied%' ORDER BY id`)
	if !slices.Equal(got, want) {
		t.Errorf("got the denials:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

package bridge_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestManagerRoles_CannotOverrideFreezeOfOperator(t *testing.T) {
	t.Parallel()
	f := newTeamFixture(t)
	const service = "POST /fairlead.admin.v1.AdminService/"
	freeze := func(user apiUser, want int, patterns string) {
		t.Helper()
		user.expect(want, service+"FreezeAccounts", fmt.Sprintf(`{"patterns":[%s],"until":%q,"reason":"sale"}`,
			patterns, time.Now().Add(time.Hour).Format(time.RFC3339)))
	}
	unfreeze := func(user apiUser, want int, patterns string) {
		t.Helper()
		user.expect(want, service+"UnfreezeAccounts", `{"patterns":[`+patterns+`]}`)
	}
	const all, one = `"team-a-*"`, `"team-a-1"`
	freeze(f.team, http.StatusOK, all+","+one)
	freeze(f.operator, http.StatusOK, all)
	for _, user := range []apiUser{f.team, f.viewerAndTeam, f.manager} {
		unfreeze(user, http.StatusForbidden, one+","+all)
		freeze(user, http.StatusForbidden, all)
	}
	if _, body := f.team.post("ListFreezes", "{}"); strings.Count(body, `"sale"`) != 2 ||
		strings.Contains(body, "manager/") {
		t.Errorf("got %s, want both freezes with their actors", body)
	}
	freeze(f.manager, http.StatusOK, one)
	unfreeze(f.viewerAndTeam, http.StatusOK, one)
	freeze(f.team, http.StatusOK, one)
	unfreeze(f.operator, http.StatusOK, one+","+all)
}

package console_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestTeamRoles_FollowPermissionChangesDuringASession(t *testing.T) {
	t.Parallel()
	f := newTeamsFixture(t)
	agent := f.connectTeamAgent("agent", "*", teamAccounts("red-1", "blue-1"))
	// So many groups do not fit in a cookie.
	groups := []string{"red"}
	for i := range 200 {
		groups = append(groups, fmt.Sprintf("%036d", i))
	}
	u := f.logInUser(f.issueToken("ada", map[string]any{"groups": groups}))
	u.expectGet("/console/accounts", http.StatusOK, "red-1", "!blue-1")

	swapped := teamAccounts("red-1", "blue-1", "green-1")
	swapped[0].Permissions, swapped[1].Permissions = swapped[1].GetPermissions(), swapped[0].GetPermissions()
	declare(agent, swapped)
	f.awaitResponse("ListAccounts", "green-1")
	u.expectGet("/console/accounts", http.StatusOK, "!red-1", "blue-1")
	u.expectGet("/console/accounts/red-1", http.StatusNotFound)
	u.expectCall("ListAccounts", `{}`, "!red-1", "blue-1")
}

func TestTeamRoles_CombineRules(t *testing.T) {
	t.Parallel()
	f := newTeamsFixture(t)
	f.connectTeamAgent("agent", "*",
		append(teamAccounts("lead-1", "guest-1", "red-1", "blue-1"), &linkv1.Account{Name: "open-1"}))
	logIn := func(groups ...string) teamUser {
		return f.logInUser(f.issueToken("ada", map[string]any{"groups": groups}))
	}
	logIn().expectGet("/console/accounts", http.StatusOK, "open-1", "!red-1")
	logIn("red", "auditors").expectGet("/console/accounts", http.StatusOK, "blue-1")
	u := logIn("leads", "guests", "red")
	u.expectGet("/console/accounts", http.StatusOK, "lead-1", "guest-1", "red-1", "open-1", "!blue-1")
	for account, status := range map[string]string{"lead-1": "200 ", "guest-1": "403 ", "red-1": "403 "} {
		u.expectCall("PauseAccount", fmt.Sprintf(`{"name":%q}`, account), status)
	}
}

// Bridges of 0.3.0 and earlier show all accounts to a token that starts with "fla_".
func TestTeamToken_IsInvalidWithTheReleasedPrefix(t *testing.T) {
	t.Parallel()
	f := newTeamsFixture(t)
	_, secret, _ := strings.Cut(f.createToken("team-viewer", "red-*"), "_")
	teamUser{f.newClient(), "fla_" + secret}.expectCall("ListAccounts", `{}`, "401 ")
}

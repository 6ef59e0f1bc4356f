package console_test

import (
	"net/http"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestTeamRoles_SeeProblemThatTheyShareWithAnotherTeam(t *testing.T) {
	t.Parallel()
	f := newTeamsFixture(t)
	report := &linkv1.ProblemReport{Problems: []*linkv1.Problem{
		{Type: linkv1.Problem_TYPE_ACCOUNT_CERTIFICATE, Account: "foreign-1", Message: "foreign-message"},
		{Type: linkv1.Problem_TYPE_ACCOUNT_CERTIFICATE, Account: "mine-1", Message: "expires"},
		{Type: linkv1.Problem_TYPE_CONFIGURATION, Message: "foreign-setting"},
	}}
	agent := f.connectTeamAgent("shared", "*", teamAccounts("foreign-1", "mine-1"))
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_ProblemReport{ProblemReport: report}})
	f.awaitResponse("GetStatus", "foreign-message")

	team := f.logIn(f.createToken("team-viewer", "mine-*"))
	f.awaitPage(team, "/console/", "account mine-1: the agent configuration is invalid")
	team.expectGet("/console/", http.StatusOK, "accounts-certificate", "<code>fairlead account show mine-1</code>",
		"!foreign")
}

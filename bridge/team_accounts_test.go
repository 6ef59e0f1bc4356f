package bridge_test

import (
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// expect sends a request to an endpoint such as "POST /v1/accounts". The response must not name a foreign group.
func (p apiUser) expect(want int, endpoint, body string) {
	p.t.Helper()
	method, path, _ := strings.Cut(endpoint, " ")
	if code, response := p.b.WithToken(p.token).Do(method, path, body); code != want ||
		strings.Contains(response, "foreign") {
		p.t.Errorf("%s: got %d %s, want %d", endpoint, code, response, want)
	}
}

func (f teamFixture) addForeignGroups() {
	f.t.Helper()
	for _, group := range []string{`{"name":"foreign-prod","accounts":["*"],"except":["team-b-*"],
"labels":{"env":"prod"}}`,
		`{"name":"foreign-eu","accounts":["*"],"except":["team-b-*"],"zones":["eu"]}`,
		`{"name":"foreign-edge","accounts":["*-edge"]}`,
		`{"name":"team-a-dev","accounts":["team-a-*"],"labels":{"env":"dev"}}`} {
		if code, body := f.operator.post("SetGroup", fmt.Sprintf(`{"definition":%q}`, group)); code != http.StatusOK {
			f.t.Fatal(code, body)
		}
	}
}

// connectTeamAgent starts a fake agent with a token that the team has issued.
func (f teamFixture) connectTeamAgent(name, zone string, accounts ...*linkv1.Account) *bridgetest.Agent {
	f.t.Helper()
	hello := bridgetest.NewHello(name)
	hello.Accounts, hello.Agent.Zone = accounts, zone
	token := f.team.createToken(&adminv1.CreateTokenRequest{Accounts: []string{"team-a-*"}})
	return f.ConnectAgentWithToken(token.token, hello)
}

func awaitVerdict(agent *bridgetest.Agent) *linkv1.AccountVerdict {
	return agent.WaitForFrame("the verdict", func(f *linkv1.SessionDown) bool {
		return f.GetVerdict() != nil
	}).GetVerdict()
}

func sendAccounts(agent *bridgetest.Agent, accounts *linkv1.Accounts) {
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: accounts}})
}

func TestTeamRole_CannotChangeForeignGroupWithDynamicAccount(t *testing.T) {
	t.Parallel()
	f := newTeamFixture(t)
	const put, lab, prod = "POST /v1/accounts", `,"zoneId":"lab"`, `,"labels":{"env":"prod"}`
	f.team.expect(http.StatusOK, put, accountDefinition("team-a-early", lab, prod))
	f.addForeignGroups()
	for _, user := range []apiUser{f.team, f.viewerAndTeam} {
		user.expect(http.StatusForbidden, put, accountDefinition("team-a-1", lab, prod))
	}
	f.team.expect(http.StatusForbidden, "PUT /armory/accounts/dynamic", accountDefinition("team-a-2", lab, prod))
	f.team.expect(http.StatusForbidden, put, accountDefinition("team-a-3", `,"zoneId":"eu"`))
	f.team.expect(http.StatusForbidden, put, accountDefinition("team-a-any-zone"))
	f.team.expect(http.StatusForbidden, put, accountDefinition("team-a-edge", lab))
	f.team.expect(http.StatusForbidden, "POST /v1/accounts/team-a-early/activate", "")
	f.team.expect(http.StatusOK, put, accountDefinition("team-a-early", lab, `,"labels":{"env":"dev"}`))

	f.team.expect(http.StatusOK, put, accountDefinition("team-a-own", lab, `,"labels":{"env":"dev"}`))
	f.team.expect(http.StatusForbidden, put, accountDefinition("team-a-own", lab, prod))
	f.team.expect(http.StatusForbidden, "POST /v1/accounts/team-a-own/activate?zone=eu", "")

	f.operator.expect(http.StatusAccepted, put+"?activate=true", accountDefinition("team-a-member", lab, prod))
	f.team.expect(http.StatusForbidden, put, accountDefinition("team-a-member", `,"labels":{}`))
	f.team.expect(http.StatusForbidden, put, accountDefinition("team-a-member", `,"permissions":{"WRITE":["a"]}`))
	f.team.expect(http.StatusAccepted, "PUT /armory/accounts/dynamic", accountDefinition("team-a-member"))
	if _, body := f.operator.post("ListAudit", `{"target":"team-a-2"}`); !strings.Contains(body, "PermissionDenied") {
		t.Errorf("the denial is not in the audit log: %s", body)
	}
}

func TestTeamRole_CannotChangeForeignGroupWithAgent(t *testing.T) {
	t.Parallel()
	f := newTeamFixture(t)
	prod, dev := map[string]string{"env": "prod"}, map[string]string{"env": "dev"}
	member := &linkv1.Account{Name: "team-a-member", Labels: prod}
	if v := awaitVerdict(f.connectTeamAgent("early", "", member)); !v.GetAccepted() {
		t.Fatal(v)
	}
	f.addForeignGroups()
	for i, c := range []struct {
		zone     string
		account  *linkv1.Account
		accepted bool
	}{
		{"", &linkv1.Account{Name: "team-a-1", Labels: prod}, false},
		{"eu", &linkv1.Account{Name: "team-a-2"}, false},
		{"", &linkv1.Account{Name: "team-a-edge"}, false},
		{"", &linkv1.Account{Name: "team-a-own", Labels: dev}, true},
		{"", &linkv1.Account{Name: "team-a-own", Labels: prod}, false},
		{"", member, true},
		{"", &linkv1.Account{Name: "team-a-member", Labels: prod, Namespaces: []string{"none"}}, false},
		{"", &linkv1.Account{Name: "team-a-member"}, false},
	} {
		v := awaitVerdict(f.connectTeamAgent(fmt.Sprint("agent-", i), c.zone, c.account))
		if v.GetAccepted() != c.accepted || strings.Contains(v.GetReason(), "foreign") {
			t.Errorf("%v in zone %q: got %v, want accepted: %t", c.account, c.zone, v, c.accepted)
		}
	}
	if _, body := f.team.post("ListTokens", "{}"); !strings.Contains(body, `["team-a-*"]`) ||
		strings.Contains(body, "issuer") {
		t.Errorf("the team's tokens are not listed as created: %s", body)
	}
}

func TestTeamRole_CannotLiftLimitOfDeclaredAccount(t *testing.T) {
	t.Parallel()
	f, shop := newTeamFixture(t), []string{"shop"}
	// The team declares the name first, which must not keep the account in its hands.
	limited := &linkv1.Account{Name: "team-a-1", Namespaces: shop}
	if v := awaitVerdict(f.connectTeamAgent("first", "", limited)); !v.GetAccepted() {
		t.Fatal(v)
	}
	unlimited := &linkv1.Account{Name: "team-a-1"}
	if v := awaitVerdict(f.connectTeamAgent("second", "", unlimited)); !v.GetAccepted() {
		t.Errorf("the team cannot change its own account: %v", v)
	}
	hello := bridgetest.NewHello("platform")
	hello.Accounts = []*linkv1.Account{limited}
	if v := awaitVerdict(f.ConnectAgent(hello)); !v.GetAccepted() {
		t.Fatal(v)
	}
	late := f.connectTeamAgent("late", "", unlimited)
	if v := awaitVerdict(late); v.GetAccepted() {
		t.Error("the team's agent has replaced the declaration")
	}
	sendAccounts(late, &linkv1.Accounts{Removed: []string{"team-a-1"}})
	if v := awaitVerdict(late); v.GetAccepted() {
		t.Errorf("the team's agent may remove the account: %v", v)
	}
	expect := func(want int, post func(string, string) (int, string), procedure string) {
		t.Helper()
		if code, body := post(procedure, `{"name":"team-a-1"}`); code != want {
			t.Errorf("%s: got %d %s, want %d", procedure, code, body, want)
		}
	}
	expect(http.StatusForbidden, f.team.post, "RemoveAccount")
	expect(http.StatusOK, f.team.post, "PauseAccount")
	expect(http.StatusOK, f.team.post, "ResumeAccount")
	expect(http.StatusForbidden, f.team.post, "ReleaseAccount")
	expect(http.StatusOK, f.operator.post, "ReleaseAccount")
	expect(http.StatusForbidden, f.team.post, "ResumeAccount")
}

func TestTeamRole_CannotLiftLimitOfDynamicAccount(t *testing.T) {
	t.Parallel()
	f := newTeamFixture(t)
	const put, shop = "POST /v1/accounts", `,"namespaces":["shop"]`
	withStoredKubeconfig := func(name, fields string) string {
		return fmt.Sprintf(`{"name":%q,"kubeconfigContents":"fairlead-sealed:%[1]s"%s}`, name, fields)
	}
	f.operator.expect(http.StatusOK, put, accountDefinition("team-a-1", shop))
	f.team.expect(http.StatusOK, put, withStoredKubeconfig("team-a-1", shop+`,"labels":{"tier":"1"}`))
	for _, fields := range []string{"", `,"namespaces":["shop","billing"]`, `,"omitNamespaces":["x"]`,
		shop + `,"permissions":{"WRITE":["team-a"]}`} {
		f.team.expect(http.StatusForbidden, put, withStoredKubeconfig("team-a-1", fields))
	}
	f.team.expect(http.StatusForbidden, put, accountDefinition("team-a-1"))

	f.team.expect(http.StatusOK, put, accountDefinition("team-a-own", shop))
	f.team.expect(http.StatusOK, put, withStoredKubeconfig("team-a-own", ""))
	if _, body := f.Get("/v1/accounts/team-a-own"); !strings.Contains(body, `"api"`) {
		t.Errorf("the source has changed: %s", body)
	}
	f.operator.expect(http.StatusOK, put, accountDefinition("team-a-own", shop))
	f.team.expect(http.StatusForbidden, put, withStoredKubeconfig("team-a-own", ""))
}

func TestTeamRole_CannotUseCredentialsOfOthers(t *testing.T) {
	t.Parallel()
	f := newTeamFixture(t)
	const put, lab = "POST /v1/accounts", `,"zoneId":"lab"`
	// No agent receives this account, so nothing contacts the server.
	cloudIdentity := strings.NewReplacer("10.0.0.1:6443", "example.gr7.eu-west-1.eks.amazonaws.com",
		`\"token\":\"s3cret-of-a-cluster\"`, `\"exec\":{\"apiVersion\":\"client.authentication.k8s.io/v1beta1\",`+
			`\"command\":\"aws\",\"args\":[\"--region\",\"eu-west-1\",\"eks\",\"get-token\",\"--cluster-name\",\"prod\"]}`,
	).Replace(accountDefinition("team-a-eks"))
	f.team.expect(http.StatusForbidden, put+"?dryRun=true", cloudIdentity)
	f.operator.expect(http.StatusOK, put+"?dryRun=true", cloudIdentity)
	f.team.expect(http.StatusForbidden, "POST /armory/accounts", `[{"name":"team-a-built-in"}]`)
	if code, body := f.viewerAndTeam.post("ApplyMigration",
		`{"scope":{"accounts":["team-a-*"]}}`); code != http.StatusForbidden {
		t.Errorf("migrate: got %d %s", code, body)
	}

	// The agent of the operator keeps the account assigned to the zone, which the team's agent also claims.
	isAssignment := func(f *linkv1.SessionDown) bool { return f.GetAssign() != nil }
	hello := bridgetest.NewHello("platform")
	hello.Agent.Zone = "lab"
	platform := f.ConnectAgent(hello)
	f.operator.expect(http.StatusAccepted, put+"?activate=true", accountDefinition("team-a-1", lab))
	revision := platform.WaitForFrame("the assignment", isAssignment).GetAssign().GetRevision()
	agent := f.connectTeamAgent("team", "lab")
	f.team.expect(http.StatusAccepted, put+"?activate=true", accountDefinition("team-a-own", lab))
	verdict := agent.WaitForFrame("the verdict", func(frame *linkv1.SessionDown) bool {
		switch account := frame.GetAssign().GetAccount(); account {
		case "":
		case "team-a-own":
			sendAccounts(agent, &linkv1.Accounts{Accounts: []*linkv1.Account{{Name: "team-a-1", Dynamic: revision}}})
		default:
			t.Errorf("the team's agent received the kubeconfig of %s", account)
		}
		return frame.GetVerdict() != nil
	}).GetVerdict()
	if verdict.GetAccepted() {
		t.Errorf("the team's agent serves the operator's account: %v", verdict)
	}
}

func TestTeamRole_SeesWhyItsOwnAgentWasRejected(t *testing.T) {
	t.Parallel()
	f := newTeamFixture(t)
	f.addForeignGroups()
	f.connect(&linkv1.Account{Name: "TEAM-A-TWIN"}, nil)
	declare := func(agent string, issuer apiUser, pattern string, accounts ...string) {
		hello := bridgetest.NewHello(agent)
		hello.Accounts = nil
		for _, name := range accounts {
			hello.Accounts = append(hello.Accounts, &linkv1.Account{Name: name})
		}
		token := issuer.createToken(&adminv1.CreateTokenRequest{Accounts: []string{pattern}})
		awaitVerdict(f.ConnectAgentWithToken(token.token, hello))
	}
	teamB := f.operator.createToken(&adminv1.CreateTokenRequest{Role: "team-manager", Accounts: []string{"team-b-*"}})
	declare("private-1", teamB, "team-b-*", "team-a-stolen", "team-a-edge")
	declare("private-2", f.operator, "team-b-*", "team-a-typo")
	declare("own", f.team, "team-a-*", "team-a-edge", "team-a-twin", "team-b-1")
	var body string
	f.WaitFor("the rejections are listed", func() bool {
		_, body = f.team.post("ListAccounts", "{}")
		return strings.Count(body, "but rejected") == 4
	})
	for _, want := range []string{"a group that the role cannot manage", "only by case", "(hidden)"} {
		if !strings.Contains(body, want) {
			t.Errorf("the team does not see %q: %s", want, body)
		}
	}
	for _, hidden := range []string{"foreign", "private", "team-b", "TEAM-A-TWIN"} {
		if strings.Contains(body, hidden) {
			t.Errorf("the team sees %q: %s", hidden, body)
		}
	}
}

func TestTeamRole_RejectionPrecedesRevocationAndEndsWithItsCause(t *testing.T) {
	t.Parallel()
	f := newTeamFixture(t)
	limited := &linkv1.Account{Name: "team-a-1", Namespaces: []string{"shop"}}
	hello := bridgetest.NewHello("old")
	hello.Accounts = []*linkv1.Account{limited}
	var token adminv1.CreateTokenResponse
	callAdmin(t, f.Bridge, "CreateToken", `{"accounts":["team-a-*"]}`, &token)
	awaitVerdict(f.ConnectAgentWithToken(token.GetToken(), hello))
	awaitFirstFinding := func(want reasoncode.Code) {
		t.Helper()
		f.WaitFor("the first finding is "+string(want), func() bool {
			var response adminv1.GetAccountResponse
			callAdmin(t, f.Bridge, "GetAccount", `{"name":"team-a-1"}`, &response)
			findings := response.GetFindings()
			return len(findings) > 0 && findings[0].GetReasonCode() == string(want)
		})
	}
	callAdmin(t, f.Bridge, "RevokeToken", fmt.Sprintf(`{"id":%q}`, token.GetId()), &adminv1.RevokeTokenResponse{})
	awaitFirstFinding(reasoncode.Revoked)

	agent := f.connectTeamAgent("new", "", limited)
	awaitFirstFinding(reasoncode.DeclarationRejected)
	if _, body := f.operator.post("GetStatus", "{}"); !strings.Contains(body, "agent new but rejected") {
		t.Errorf("the status omits the rejection: %s", body)
	}

	report := &linkv1.ProblemReport{}
	for _, name := range []string{"team-a-1", "team-a-new", "team-b-1"} {
		report.Problems = append(report.Problems, &linkv1.Problem{Type: linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED,
			Account: name, ReasonCode: string(reasoncode.DeclarationRejected)})
	}
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_ProblemReport{ProblemReport: report}})
	got := agent.WaitForFrame("the response", func(f *linkv1.SessionDown) bool {
		return f.GetServedElsewhere() != nil
	}).GetServedElsewhere().GetAccounts()
	if want := map[string]bool{"team-a-1": true, "team-a-new": false}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}

	callAdmin(t, f.Bridge, "RemoveAccount", `{"name":"team-a-1"}`, &adminv1.RemoveAccountResponse{})
	agent.WaitForFrame("the acceptance", func(f *linkv1.SessionDown) bool { return f.GetVerdict().GetAccepted() })
}

package console_test

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/dynamicapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/armory"
	"github.com/fairlead/fairlead/bridge/internal/admin/console"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// The users belong to the team "mine". The team "foreign" is hidden from them, and the team "missing" does not exist.
// In a request, TEAM stands for each of these names. Foreign objects are newer and sort first, so a limit of 1 fails
// if a handler filters after it paginates.

// teamReads has the requests of the procedures that must return the user's own objects.
var teamReads = map[string][]string{
	"GetStatus": {`{}`}, "ListAgents": {`{}`}, "ListTokens": {`{}`}, "ListOperationsModes": {`{}`},
	"ListFreezes": {`{}`}, "ListGroups": {`{}`},
	"ListAccounts":           {`{"findings":true,"kindsOf":["TEAM-1"]}`},
	"GetAccount":             {`{"name":"TEAM-1"}`},
	"ListAudit":              {`{}`, `{"limit":1}`, `{"target":"TEAM-1"}`},
	"ListOperations":         {`{}`, `{"limit":1}`, `{"account":"TEAM-1"}`, `{"id":"TEAM-operation"}`},
	"ListReceipts":           {`{"limit":2}`, `{"application":"TEAMapp"}`},
	"ListDynamicAccounts":    {`{"limit":1}`, `{"names":["TEAM-*"]}`},
	"ListApplications":       {`{}`, `{"limit":1}`, `{"account":"TEAM-1"}`, `{"contains":"TEAM"}`},
	"GetApplication":         {`{"name":"sharedapp"}`, `{"name":"TEAMapp"}`, `{"name":"sharedapp","account":"TEAM-1"}`},
	"ListApplicationHealth":  {`{}`, `{"account":"TEAM-1"}`},
	"GetApplicationVersions": {`{"name":"sharedapp"}`, `{"name":"TEAMapp"}`},
	"SearchResources":        {`{"query":"shop"}`, `{"query":"TEAM"}`, `{"query":"shop","account":"TEAM-1"}`},
	"GetResource":            {`{"account":"TEAM-1","kind":"deployment","namespace":"shop","name":"sharedapp"}`},
	"ListGroupProblems":      {`{}`, `{"account":"TEAM-1"}`},
	"PreviewAccountRemoval":  {`{"names":["TEAM-1"]}`},
	"ListGroupValues":        {`{"group":"TEAM-group"}`},
	"GetGroupDefinition":     {`{"name":"TEAM-group"}`},
	"ListRollouts": {`{"allGroups":true}`, `{"allGroups":true,"limit":1}`, `{"group":"TEAM-group"}`,
		`{"allGroups":true,"id":"TEAM-rollout"}`},
}

// teamProbes has requests that refer to another team indirectly.
var teamProbes = map[string][]string{
	"ListRollouts":       {`{"group":"mine-group","id":"TEAM-past"}`, `{"allGroups":true,"beforeId":"TEAM-past"}`},
	"RollBackRollout":    {`{"group":"mine-group","id":"TEAM-past","dryRun":true}`},
	"GetGroupDefinition": {`{"name":"mine-and-TEAM"}`, `{"name":"mine-except-TEAM"}`},
	"GetGroupDrift":      {`{"group":"mine-and-TEAM"}`, `{"group":"mine-group","accounts":["TEAM-1"]}`},
	"DiffManifests":      {`{"account":"mine-and-TEAM"}`},
	"PreviewGroup": {`{"change":{"definition":"{\"name\":\"mine-new\",\"accounts\":[\"TEAM-*\"]}"}}`,
		`{"change":{"definition":"{\"name\":\"mine-new\",\"accounts\":[\"mine-*\"],\"except\":[\"TEAM-*\"]}"}}`},
}

// anyRequest is sent to every procedure, which ignores the fields that it does not have.
const anyRequest = `{"name":"TEAM-1","account":"TEAM-1","accounts":["TEAM-1"],"names":["TEAM-*"],"pattern":"TEAM-1",
 "patterns":["TEAM-1"],"group":"TEAM-group","agent":"TEAM-agent","scope":{"accounts":["TEAM-*"]}}`

// teamRequest is a request to the admin endpoint. isOwnRead is true if it must return the user's own objects.
type teamRequest struct {
	method, path, body string
	isOwnRead          bool
}

// listAPIRequests returns requests for every procedure and every REST route.
func listAPIRequests() (list []teamRequest) {
	methods := adminv1.File_fairlead_admin_v1_admin_proto.Services().ByName("AdminService").Methods()
	for i := range methods.Len() {
		name := string(methods.Get(i).Name())
		for _, body := range slices.Concat(teamReads[name], teamProbes[name], []string{anyRequest}) {
			list = append(list, teamRequest{"POST", adminService + name, body, slices.Contains(teamReads[name], body)})
		}
	}
	for _, route := range append((&dynamicapi.DynamicAccountsHandler{}).Routes(), (&armory.API{}).Routes()...) {
		method, path, _ := strings.Cut(route.Pattern, " ")
		path = strings.NewReplacer("{agent}", "TEAM-agent", "{id}", "TEAM-operation").Replace(path)
		hasAccounts := !route.Mutating && !strings.Contains(path, "clouddrivers") && !strings.Contains(path, "openapi")
		for _, name := range []string{"TEAM-1", "TEAM-dynamic", "TEAM-*"} {
			isListed := name == "TEAM-1" && path != "/v1/accounts/{name}" ||
				name == "TEAM-dynamic" && path == "/v1/accounts/{name}"
			list = append(list, teamRequest{method, strings.ReplaceAll(path, "{name}", name),
				fmt.Sprintf(`[{"name":%q,"state":"ACTIVE"}]`, name), hasAccounts && isListed})
		}
	}
	return append(list, teamRequest{method: "GET", path: "/healthz"}, teamRequest{method: "GET", path: "/readyz"},
		teamRequest{method: "GET", path: "/debug/pprof/"})
}

// listPageRequests returns a request for every route of the console.
func listPageRequests() (list []teamRequest) {
	parameters := strings.NewReplacer("{$}", "", "accounts/{name}", "accounts/TEAM-1", "{action}", "pause",
		"operations/{id}", "operations/TEAM-operation", "applications/{name}", "applications/TEAMapp",
		"{path...}", "TEAM-1/shop/deployment/sharedapp", "groups/{name}", "groups/TEAM-group", "{id}", "TEAM-rollout",
		"search", "search?q=shop", "arrival", "arrival?account=TEAM-1", "lift", "lift?pattern=TEAM-1")
	form := url.Values{"name": {"TEAM-group"}, "accounts": {"TEAM-*"}, "account": {"TEAM-1"}, "patterns": {"TEAM-*"},
		"end": {"1h"}, "reason": {"sale"}}
	isAction := regexp.MustCompile(`^POST|}/|join|set-group|freezes/|doctor`).MatchString
	for _, pattern := range append(console.RoutePatterns(), "GET applications/sharedapp") {
		method, path, _ := strings.Cut(pattern, " ")
		list = append(list, teamRequest{method, console.PathPrefix + parameters.Replace(path), form.Encode(),
			!isAction(pattern)})
	}
	return list
}

// teamUser sends requests with a token, and with a console session for that token.
type teamUser struct {
	*httpClient

	token string
}

func (f teamsFixture) logInUser(token string) teamUser { return teamUser{f.logIn(token), token} }

// expectCall checks the status and body of a procedure's response. A text that starts with "!" must be absent.
func (u teamUser) expectCall(procedure, body string, texts ...string) {
	u.t.Helper()
	got := u.request(teamRequest{method: "POST", path: adminService + procedure, body: body}, "")
	if problems := findTextProblems(got, texts); len(problems) > 0 {
		u.t.Errorf("%s %s: want %q in %.1000s", procedure, body, problems, got)
	}
}

// timePattern matches the parts of a response that depend on the clock.
var timePattern = regexp.MustCompile(`(?s)<time.*?</time>|<svg.*?</svg>|\d{4}-\d\d-\d\dT[\d:.]+Z|[\dhms]+ ago|just now`)

var lastUsedPattern = regexp.MustCompile(`, ?"lastUsed": ?"[^"]*"`)

// request returns the status and the body of a response, without times.
func (u teamUser) request(r teamRequest, team string) string {
	u.t.Helper()
	if r.path == adminService+"Execute" {
		return u.execute(team+"-1") + u.execute("mine-and-"+team)
	}
	header := http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + u.token}}
	if strings.HasPrefix(r.path, console.PathPrefix) {
		header = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	}
	code, body := u.send(r.method, strings.ReplaceAll(r.path, "TEAM", team), strings.ReplaceAll(r.body, "TEAM", team),
		header)
	if r.path == adminService+"GetActivity" { // The minutes shift, so keep only their counts.
		body = strings.Join(regexp.MustCompile(`"\w+": ?"\d+"`).FindAllString(body, -1), ",")
	}
	if i := strings.LastIndex(body, "<h1"); i >= 0 {
		body = body[i:] // The layout has only the user's name, and a slow page starts with a waiting message.
	}
	body = lastUsedPattern.ReplaceAllString(body, "")
	return fmt.Sprint(code, " ", timePattern.ReplaceAllString(body, ""))
}

func (u teamUser) execute(account string) string {
	request := connect.NewRequest(&adminv1.ExecuteRequest{Account: account, Arguments: []string{"get", "pods"}})
	request.Header().Set("Authorization", "Bearer "+u.token)
	stream, err := adminv1connect.NewAdminServiceClient(&u.Client, u.url).Execute(u.t.Context(), request)
	must.NoError(u.t, err)
	defer stream.Close()
	return fmt.Sprint(stream.Receive(), stream.Err())
}

func TestTeamRoles_SeeOnlyTheirOwnAccounts(t *testing.T) {
	t.Parallel()
	f := newTeamsFixture(t)
	sharedAgent := f.connectTeamAgent("shared-agent", "*", teamAccounts("mine-2"))
	f.addTeam("mine")
	f.freeze("*")
	f.awaitIndex(t, 1)
	users := map[string]teamUser{}
	for name, token := range map[string]string{
		"viewer":  f.createToken("team-viewer", "mine-*"),
		"manager": f.createToken("team-manager", "mine-*"),
		"reader":  f.issueToken("ada", map[string]any{"groups": []string{"Mine"}}),
	} {
		users[name] = f.logInUser(token)
	}
	counted := slices.DeleteFunc(listAPIRequests(), func(r teamRequest) bool {
		return !r.isOwnRead && r.path != adminService+"GetActivity"
	})
	before := map[string][]string{}
	for name, u := range users {
		for _, r := range counted {
			before[name] = append(before[name], u.request(r, "mine"))
		}
	}

	f.addTeam("foreign")
	declare(sharedAgent, teamAccounts("mine-2", "foreign-2"))
	f.awaitResponse("ListAgents", "foreign-2")
	f.saveGroup(`{"name":"mine-and-foreign","accounts":["*"]}`)
	f.saveGroup(`{"name":"mine-except-foreign","accounts":["*-1"],"except":["foreign-1"]}`)
	f.saveGroup(`{"name":"foreign-empty","accounts":["foreign-none-*"]}`)
	f.addStoppedRollout("foreign-past", "mine-group", "mine-1", "foreign-1")
	f.callAdmin("CreateToken", map[string]any{"accounts": []string{"mine-1", "foreign-1"}})
	f.awaitIndex(t, 2)

	// Equal responses prove that no count, total or page includes the other team.
	for name, u := range users {
		for i, r := range counted {
			if got := u.request(r, "mine"); got != before[name][i] {
				t.Errorf("%s: %v changed with another team: %s", name, r, firstDifference(got, before[name][i]))
			}
		}
	}
	// The reason for a rejection names the accounts of the agent's token.
	f.connectTeamAgent("foreign-intruder", "foreign-*", teamAccounts("foreign-3", "mine-3"))
	auditor := f.logInUser(f.createToken("viewer", ""))
	// Read first, because the audit log quotes the requests that follow.
	requests := append(listAPIRequests(), listPageRequests()...)
	for _, r := range slices.DeleteFunc(slices.Clone(requests), func(r teamRequest) bool { return !r.isOwnRead }) {
		// This request also fills the caches that users share.
		got := auditor.request(r, "foreign")
		if !strings.Contains(got, "foreign") && !strings.Contains(r.body, "limit") {
			t.Errorf("the viewer role does not see the other team in %v: %.500s", r, got)
		}
		for name, u := range users {
			// An account that no agent has declared has no READ roles yet.
			isUndeclared := name == "reader" && strings.Contains(r.path, "Dynamic") ||
				name == "reader" && strings.HasPrefix(r.path, "/v1/accounts")
			got := u.request(r, "mine")
			if i := strings.Index(got, "foreign"); i >= 0 {
				t.Errorf("%s: %v shows the other team: %.300s", name, r, got[max(0, i-100):])
			}
			if hasOwn := strings.HasPrefix(got, "200") && strings.Contains(got, "mine"); hasOwn == isUndeclared {
				t.Errorf("%s: %v shows the own team: %t: %.500s", name, r, hasOwn, got)
			}
		}
	}
	for name, u := range users {
		for _, r := range requests {
			if !r.isOwnRead || strings.Contains(r.path, "TEAM") || r.method == "POST" {
				u.expectHiddenLikeMissing(name, r)
			}
		}
		for _, procedure := range []string{"Diagnose", "GetSupport", "PlanMigration", "ListWaves"} {
			u.expectCall(procedure, `{}`, "403 ")
		}
	}
	users["manager"].expectCall("RollBackRollout", `{"group":"mine-group"}`, "that you cannot see", "!foreign")
	users["manager"].expectCall("PauseAccount", `{"name":"mine-1"}`, "200 ")
	users["viewer"].expectCall("PauseAccount", `{"name":"mine-1"}`, "403 ")
	// The account-manager role keeps its access to other teams.
	f.logInUser(f.createToken("account-manager", "mine-*")).expectCall("ListOperations", `{}`, "foreign-operation")
}

// expectHiddenLikeMissing checks that a request about the hidden team gets the response for a team that does not exist.
func (u teamUser) expectHiddenLikeMissing(name string, r teamRequest) {
	u.t.Helper()
	got, want := u.request(r, "foreign"), u.request(r, "missing")
	// A hidden name in both responses also fails, because it is replaced only in the first.
	if got = strings.ReplaceAll(got, "foreign", "missing"); got != want {
		u.t.Errorf("%s: %v reveals the other team: %s", name, r, firstDifference(got, want))
	}
}

func firstDifference(got, want string) string {
	i := 0
	for i < min(len(got), len(want)) && got[i] == want[i] {
		i++
	}
	i = max(0, i-60)
	return fmt.Sprintf("got %.200q, want %.200q", got[i:], want[i:])
}

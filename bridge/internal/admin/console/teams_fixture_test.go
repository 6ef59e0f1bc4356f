package console_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const adminService = "/fairlead.admin.v1.AdminService/"

// teamsFixture is a bridge that teams share. Everything that belongs to a team has the team's name in its own name.
type teamsFixture struct {
	*fixture

	issueToken func(subject string, claims map[string]any) string
}

func newTeamsFixture(t *testing.T) teamsFixture {
	t.Helper()
	d := storetest.Migrated(t)
	c := bridgetest.NewConfig(t, d.DSN)
	issueToken := bridgetest.AddFakeIssuer(t, c,
		identity.TokenRule{Values: []string{"*"}, Role: identity.RoleTeamViewer, RolesClaim: "groups"},
		identity.TokenRule{Claim: "groups", Values: []string{"leads"}, Role: identity.RoleTeamManager,
			Accounts: []string{"lead-*"}},
		identity.TokenRule{Claim: "groups", Values: []string{"guests"}, Role: identity.RoleTeamViewer,
			Accounts: []string{"guest-*"}},
		identity.TokenRule{Claim: "groups", Values: []string{"auditors"}, Role: identity.RoleViewer})
	f := teamsFixture{&fixture{t: t, db: d, Bridge: bridgetest.Run(t, c)}, issueToken}
	f.WaitForReady()
	f.ConnectFakePlugin()
	return f
}

// teamAccounts returns accounts that only their team's role may read.
func teamAccounts(names ...string) (list []*linkv1.Account) {
	for _, name := range names {
		team, _, _ := strings.Cut(name, "-")
		roles := &linkv1.Roles{Roles: []string{team, "ops"}}
		list = append(list, &linkv1.Account{Name: name,
			Permissions: map[string]*linkv1.Roles{"READ": roles, "WRITE": roles}})
	}
	return list
}

// connectTeamAgent connects a fake agent with a token for pattern.
func (f teamsFixture) connectTeamAgent(name, pattern string, accounts []*linkv1.Account) *bridgetest.Agent {
	f.t.Helper()
	hello := bridgetest.NewHello(name)
	hello.Accounts = accounts
	agent := f.ConnectAgentWithToken(f.Token(pattern), hello)
	agent.SucceedOperations("{}")
	for _, a := range accounts {
		f.awaitResponse("ListAccounts", a.GetName())
	}
	return agent
}

func (f teamsFixture) awaitResponse(procedure, text string) {
	f.t.Helper()
	f.WaitFor(procedure+" returns "+text, func() bool {
		return strings.Contains(f.callAdmin(procedure, map[string]any{}), text)
	})
}

// addTeam adds one of everything that the admin API can return.
func (f teamsFixture) addTeam(team string) {
	f.t.Helper()
	account := team + "-1"
	f.connectTeamAgent(team+"-agent", team+"-*", teamAccounts(account)).Send(&linkv1.SessionUp{
		Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: account,
			Namespaces: []string{team + "-namespace"}, Problem: team + "-problem"}}})
	f.awaitResponse("ListAccounts", team+"-problem")
	f.awaitResponse("ListAgents", `"`+account+`"`)
	f.db.SeedCache(f.t, account, append(crashingWorkload(team+"app"), crashingWorkload("sharedapp")...)...)
	f.saveGroup(fmt.Sprintf(
		`{"name":"%[1]s-group","accounts":["%[1]s-*"],"substitute":true,"values":{"owner":"%[1]s"}}`, team))
	f.addStoppedRollout(team+"-rollout", team+"-group", account)
	definition, err := json.Marshal(map[string]string{"name": team + "-dynamic", "kubeconfigContents": kubeconfig})
	must.NoError(f.t, err)
	f.callAdmin("PutDynamicAccounts", map[string]any{"definitions": []string{string(definition)}})
	f.callAdmin("SetOperationsMode", map[string]any{"pattern": team + "-*", "mode": "distributed"})
	f.callAdmin("CreateToken", map[string]any{"accounts": []string{account}})
	f.freeze(account)
	must.NoError(f.t, f.db.Open(f.t).PutOperations(f.t.Context(), []store.Operation{{ID: team + "-operation",
		Account: account, Verb: "apply", Target: "shop/Deployment " + team + "app", Mutation: true,
		Outcome: "failed"}}))
}

func (f teamsFixture) freeze(patterns ...string) {
	f.t.Helper()
	f.callAdmin("FreezeAccounts", map[string]any{"patterns": patterns, "reason": "sale",
		"until": time.Now().Add(time.Hour)})
}

func (f teamsFixture) addStoppedRollout(id, group string, accounts ...string) {
	f.t.Helper()
	state := rollout.State{Outcome: rollout.Stopped}
	for _, name := range accounts {
		state.Members = append(state.Members,
			rollout.Member{Name: name, Wave: 1, Phase: rollout.Failed, Changed: true})
	}
	f.recordFakeRollout(id, group, state)
	f.db.Exec(f.t, `UPDATE fairlead_group_change SET target = ? WHERE id = ?`, "shop/Deployment "+id, id)
}

// declare replaces the accounts of a connected agent.
func declare(agent *bridgetest.Agent, accounts []*linkv1.Account) {
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Accounts: accounts}}})
}

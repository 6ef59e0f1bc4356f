package bridge_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// forEachManager runs a test with each role that has account patterns.
func forEachManager(t *testing.T, test func(t *testing.T, f teamFixture, manager apiUser)) {
	t.Parallel()
	for _, role := range []string{"account-manager", "team-manager"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			f := newTeamFixture(t)
			test(t, f, f.operator.createToken(&adminv1.CreateTokenRequest{Role: role, Accounts: []string{"team-a-*"}}))
		})
	}
}

// connectAgent starts a fake agent in the zone "lab", with a new token that the user has issued.
func (p apiUser) connectAgent(name string, accounts ...*linkv1.Account) *bridgetest.Agent {
	p.t.Helper()
	hello := bridgetest.NewHello(name)
	hello.Accounts = accounts
	hello.Agent.Zone = "lab"
	token := p.createToken(&adminv1.CreateTokenRequest{Accounts: []string{"team-a-*"}})
	return p.b.ConnectAgentWithToken(token.token, hello)
}

func TestManager_CannotAddClusterToForeignGroup(t *testing.T) {
	forEachManager(t, func(_ *testing.T, f teamFixture, manager apiUser) {
		const put, lab, prod = "POST /v1/accounts", `,"zoneId":"lab"`, `,"labels":{"env":"prod"}`
		f.addForeignGroups()
		manager.expect(http.StatusForbidden, put, accountDefinition("team-a-1", lab, prod))
		manager.expect(http.StatusForbidden, put, accountDefinition("team-a-2", `,"zoneId":"eu"`))
		manager.expect(http.StatusForbidden, "PUT /armory/accounts/dynamic", accountDefinition("team-a-edge", lab))

		otherServer := strings.NewReplacer("10.0.0.1", "127.0.0.1")
		own := accountDefinition("team-a-own", lab)
		manager.expect(http.StatusOK, put, own)
		manager.expect(http.StatusOK, put, otherServer.Replace(own))
		manager.expect(http.StatusForbidden, put, accountDefinition("team-a-own", lab, prod))

		member := accountDefinition("team-a-member", lab, prod)
		f.operator.expect(http.StatusOK, put, member)
		manager.expect(http.StatusOK, put, strings.ReplaceAll(member, "s3cret", "rotated"))
		manager.expect(http.StatusForbidden, put, otherServer.Replace(member))
		manager.expect(http.StatusForbidden, "POST /v1/accounts/team-a-member/activate", "")

		trusted := f.operator.createToken(&adminv1.CreateTokenRequest{Role: "account-manager", Accounts: []string{"*"}})
		trusted.expect(http.StatusOK, put, accountDefinition("team-a-3", lab, prod))
	})
}

func TestManager_CannotAddAgentToForeignGroup(t *testing.T) {
	forEachManager(t, func(t *testing.T, f teamFixture, manager apiUser) {
		member := func(name string) *linkv1.Account {
			return &linkv1.Account{Name: name, Labels: map[string]string{"env": "prod"}, Cluster: []string{"uid:1"}}
		}
		expect := func(isAccepted bool, issuer apiUser, agent string, account *linkv1.Account) {
			t.Helper()
			if v := awaitVerdict(issuer.connectAgent(agent, account)); v.GetAccepted() != isAccepted {
				t.Errorf("agent %s: got %v, want accepted: %t", agent, v, isAccepted)
			}
		}
		expect(true, manager, "early", member("team-a-early"))
		expect(true, f.operator, "first", member("team-a-handed-over"))
		expect(true, manager, "second", member("team-a-handed-over"))
		f.addForeignGroups()

		expect(true, manager, "new-token", member("team-a-early"))
		expect(true, manager, "third", member("team-a-handed-over"))
		expect(false, manager, "by-label", member("team-a-1"))
		expect(false, manager, "by-name", &linkv1.Account{Name: "team-a-edge"})

		expect(true, f.operator, "platform", member("team-a-platform"))
		expect(false, manager, "replica", member("team-a-platform"))
		expect(true, f.operator, "takeover", member("team-a-handed-over"))
		expect(false, manager, "after-takeover", member("team-a-handed-over"))

		squatter := manager.connectAgent("squatter", &linkv1.Account{Name: "team-a-next"})
		squatter.WaitForFrame("the acceptance", func(f *linkv1.SessionDown) bool {
			return f.GetVerdict().GetAccepted()
		})
		expect(true, f.operator, "next", member("team-a-next"))
		squatter.WaitForFrame("the rejection", func(f *linkv1.SessionDown) bool {
			return f.GetVerdict().GetReason() != ""
		})

		moved := member("team-a-early")
		moved.FormerCluster = moved.GetCluster()
		moved.Cluster = []string{"uid:2"}
		expect(false, manager, "moved", moved)
	})
}

func TestManager_AgentGetsNoKubeconfigOfForeignMember(t *testing.T) {
	t.Parallel()
	f := newTeamFixture(t)
	const put, lab = "POST /v1/accounts?activate=true", `,"zoneId":"lab"`
	f.addForeignGroups()
	member := accountDefinition("team-a-1", lab, `,"labels":{"env":"prod"}`)
	f.operator.expect(http.StatusOK, "POST /v1/accounts", member)
	// Declaring the name without the label must not entitle the agent to the kubeconfig.
	agent := f.manager.connectAgent("hub", &linkv1.Account{Name: "team-a-1"})
	awaitVerdict(agent)

	f.operator.expect(http.StatusAccepted, "POST /v1/accounts/team-a-1/activate", "")
	f.WaitFor("the account has the reason", func() bool {
		_, body := f.Get("/v1/accounts/team-a-1")
		return strings.Contains(body, "ask an operator for a token")
	})

	f.operator.expect(http.StatusAccepted, put, accountDefinition("team-a-other", lab))
	first := agent.WaitForFrame("an assignment", func(f *linkv1.SessionDown) bool { return f.GetAssign() != nil })
	if account := first.GetAssign().GetAccount(); account != "team-a-other" {
		t.Errorf("the agent received the kubeconfig of %s", account)
	}
}

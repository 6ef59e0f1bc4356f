package bridge_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// teamFixture is a bridge with a team-manager of "team-a-*".
type teamFixture struct {
	*bridgetest.Bridge

	t                        *testing.T
	operator, manager, team  apiUser
	viewerAndTeam, twoGrants apiUser
}

func newTeamFixture(t *testing.T) teamFixture {
	t.Helper()
	cfg := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	issueToken := bridgetest.AddFakeIssuer(t, cfg,
		identity.TokenRule{Values: []string{"*"}, Role: identity.RoleViewer},
		identity.TokenRule{Claim: "groups", Values: []string{"team-a"}, Role: identity.RoleTeamManager,
			Accounts: []string{"team-a-*"}},
		identity.TokenRule{Claim: "groups", Values: []string{"platform"}, Role: identity.RoleAccountManager,
			Accounts: []string{"team-*"}})
	f := teamFixture{Bridge: bridgetest.Run(t, cfg), t: t}
	f.WaitForReady()
	f.operator, f.manager = operatorAndManager(t, f.Bridge)
	f.team = f.operator.createToken(&adminv1.CreateTokenRequest{Role: "team-manager", Accounts: []string{"team-a-*"}})
	memberOf := func(groups ...string) apiUser {
		return apiUser{t: t, b: f.Bridge, token: issueToken("ada", map[string]any{"groups": groups})}
	}
	f.viewerAndTeam, f.twoGrants = memberOf("team-a"), memberOf("team-a", "platform")
	return f
}

// connect starts a fake agent with a token from the operator, and waits until its account is connected.
func (f teamFixture) connect(account *linkv1.Account, handle func(*linkv1.Start) (string, *linkv1.Failure)) {
	f.t.Helper()
	hello := bridgetest.NewHello("agent-" + account.GetName())
	hello.Accounts = []*linkv1.Account{account}
	f.ConnectAgent(hello).HandleOperations(handle)
	f.WaitFor("the account is connected", func() bool {
		_, body := f.operator.post("GetAccount", fmt.Sprintf(`{"name":%q}`, account.GetName()))
		return strings.Contains(body, `"connected"`)
	})
}

// kubectl runs a command as "fairlead kubectl" does. It returns the error message, or "" on success.
func (p apiUser) kubectl(account, command, stdin string) (problem string) {
	p.t.Helper()
	httpClient := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	request := connect.NewRequest(&adminv1.ExecuteRequest{Account: account, Stdin: []byte(stdin),
		Arguments: strings.Fields(command)})
	request.Header().Set("Authorization", "Bearer "+p.token)
	stream, err := adminv1connect.NewAdminServiceClient(httpClient, p.b.URL).Execute(p.t.Context(), request)
	must.NoError(p.t, err)
	defer func() { _ = stream.Close() }()
	var stderr string
	for stream.Receive() {
		if stderr += string(stream.Msg().GetStderr()); stream.Msg().GetExitCode() != 0 {
			problem = "failed: " + stderr
		}
	}
	if err := stream.Err(); err != nil {
		return err.Error()
	}
	return problem
}

const (
	applyCommand        = "apply -o json -f -"
	clusterRoleManifest = `{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRole","metadata":{"name":"private"}}`
)

func TestTeamRole_KubectlStaysInNamespaces(t *testing.T) {
	t.Parallel()
	f, clusters := newTeamFixture(t), &bridgetest.FakeClusters{}
	var requests sync.Map
	f.connect(&linkv1.Account{Name: "team-a-1", Namespaces: []string{"shop"}},
		func(start *linkv1.Start) (string, *linkv1.Failure) {
			requests.Store(start.GetOperation().GetCaller().GetUser(), true)
			return clusters.Handle(start)
		})
	if code, body := setGroup(f.Bridge, "team-a-all", "team-a-*"); code != http.StatusOK {
		t.Fatal(code, body)
	}
	foreign := strings.Replace(settingsManifest, "shop", "billing", 1)
	for _, target := range []string{"team-a-1", "team-a-all"} {
		for _, c := range [][2]string{
			{"get secret db -n billing -o json"}, {"delete secret db -n billing"}, {"get secret db -o json"},
			{"get secrets -A -o json"}, {"get events -n billing -o json"}, {"logs web -n billing"},
			{"get nodes -n shop -o json"}, {"delete namespace billing -n shop"}, {"delete namespace shop"},
			{applyCommand, foreign}, {applyCommand + " -n shop", clusterRoleManifest},
			{applyCommand, `{"apiVersion":"v1","kind":"List","items":[` + settingsManifest + `,` + foreign + `]}`},
		} {
			for _, user := range []apiUser{f.team, f.viewerAndTeam} {
				if problem := user.kubectl(target, c[0], c[1]); !strings.Contains(problem, "team roles") {
					t.Errorf("%s: %q: got %q, want a denial", target, c, problem)
				}
			}
		}
	}
	for _, target := range []string{"team-a-1", "team-a-all"} {
		_, body := f.operator.post("ListAudit", `{"target":"`+target+`"}`)
		if !strings.Contains(body, "PermissionDenied") || strings.Contains(body, "exit code") {
			t.Errorf("the audit log does not show the commands as denied: %.600s", body)
		}
	}
	requests.Range(func(user, _ any) bool {
		t.Errorf("a denied command of %q reached the agent", user)
		return true
	})
	for _, target := range []string{"team-a-1", "team-a-all"} {
		for _, c := range [][2]string{{applyCommand, settingsManifest}, {"get cm settings -n shop -o json"}} {
			if problem := f.team.kubectl(target, c[0], c[1]); problem != "" {
				t.Errorf("%s: %q: %s", target, c, problem)
			}
		}
	}
	for _, user := range []apiUser{f.operator, f.manager, f.twoGrants} {
		if problem := user.kubectl("team-a-1", applyCommand, foreign); problem != "" {
			t.Errorf("a role without the limit: %s", problem)
		}
	}
}

func TestTeamRole_OtherRoutesStayInNamespaces(t *testing.T) {
	t.Parallel()
	f, clusters := newTeamFixture(t), &bridgetest.FakeClusters{}
	var teamRequests sync.Map
	f.connect(&linkv1.Account{Name: "team-a-1", OmitNamespaces: []string{"billing"}},
		func(start *linkv1.Start) (string, *linkv1.Failure) {
			if op := start.GetOperation(); op.GetCaller().GetUser() == "token "+f.team.id {
				teamRequests.Store(op.String(), true)
			}
			return clusters.Handle(start)
		})
	if code, body := setGroup(f.Bridge, "team-a-all", "team-a-*"); code != http.StatusOK {
		t.Fatal(code, body)
	}
	for _, c := range [][2]string{{"team-a-1", settingsManifest}, {"team-a-all", clusterRoleManifest},
		{"team-a-1", strings.NewReplacer("shop", "billing", "settings", "ledger").Replace(settingsManifest)}} {
		if problem := f.operator.kubectl(c[0], applyCommand, c[1]); problem != "" {
			t.Fatal(problem)
		}
	}
	for _, c := range [][2]string{
		{"DiffManifests", fmt.Sprintf(`{"account":"team-a-1","manifests":%s}`, base64JSON(t, clusterRoleManifest))},
		{"DiffManifests", fmt.Sprintf(`{"account":"team-a-all","manifests":%s}`,
			base64JSON(t, strings.Replace(settingsManifest, `,"namespace":"shop"`, "", 1)))},
		{"GetGroupDrift", `{"group":"team-a-all"}`},
		{"SyncGroup", `{"group":"team-a-all","overwrite":true}`},
		{"RollBackRollout", `{"group":"team-a-all"}`},
	} {
		if _, body := f.team.post(c[0], c[1]); !strings.Contains(body, "team roles") {
			t.Errorf("%s: got %s, want a denial", c[0], body)
		}
	}
	teamRequests.Range(func(op, _ any) bool {
		t.Errorf("the agent received %s", op)
		return true
	})
	if problem := f.operator.kubectl("team-a-all", "get cm ledger -n billing -o json", ""); problem != "" {
		t.Fatal(problem)
	}
	for _, method := range []string{"ListOperations", "ListReceipts", "ListAudit"} {
		f.WaitFor(method+" has the operator's change", func() bool {
			_, body := f.operator.post(method, "{}")
			return strings.Contains(body, "ledger")
		})
		if _, body := f.team.post(method, "{}"); strings.Contains(body, "ledger") ||
			!strings.Contains(body, "shop/ConfigMap settings") {
			t.Errorf("%s: got %s, want only the resources in the account's namespaces", method, body)
		}
	}
}

// base64JSON returns text as the value of a bytes field.
func base64JSON(t *testing.T, text string) []byte {
	t.Helper()
	value, err := json.Marshal([]byte(text))
	must.NoError(t, err)
	return value
}

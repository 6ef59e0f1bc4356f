package console_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestDoctor_ReportsAccountsThatNeverConnected(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const service = "/fairlead.admin.v1.AdminService/"
	definition := fmt.Sprintf(`{"name":"unassigned","kubeconfigContents":%q}`, kubeconfig)
	if code, response := f.Post(service+"PutDynamicAccounts",
		fmt.Sprintf(`{"definitions":[%q],"activate":true}`, definition)); code != http.StatusOK ||
		strings.Contains(response, "invalid") {
		t.Fatal(code, response)
	}
	f.ConnectAgentWithToken(f.Token("allowed"), bridgetest.NewHello("agent", "allowed", "rejected"))
	f.WaitFor("both accounts are disconnected", func() bool {
		_, list := f.Post(service+"ListAccounts", "{}")
		return strings.Count(list, `"disconnected"`) == 2 && strings.Contains(list, `"refused"`)
	})
	_, findings := f.Post(service+"Diagnose", "{}")
	expectText(t, findings, "no agent is connected for unassigned,")
	expectText(t, findings, "the bridge rejected an agent's declaration of rejected,")
}

func TestDoctor_ReportsFailingPollsOnce(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		failure *linkv1.Failure
		texts   []string
	}{
		"denied": {&linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "Forbidden", Code: 403,
			Message: "pods is forbidden: no Role allows it"},
			[]string{"polls are denied for account prod", "list permission"}},
		"failed": {&linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "InternalError", Code: 500,
			Message: "etcd timed out"},
			[]string{"polls fail for account prod", "check the API server"}},
	} {
		t.Run(name, func(t *testing.T) {
			operator := failPoll(t, test.failure)
			operator.expectGet("/console/doctor", http.StatusOK, test.texts...)
			if _, page := operator.get("/console/doctor"); strings.Count(page, "views are") != 1 {
				t.Errorf("want one entry for the polls in\n%s", page)
			}
		})
	}
}

// failPoll starts a bridge in polling mode, fails one poll of the account prod, and returns a logged-in operator.
func failPoll(t *testing.T, failure *linkv1.Failure) *httpClient {
	t.Helper()
	d := storetest.Migrated(t)
	c := bridgetest.NewConfig(t, d.DSN)
	c.Cache.Mode = config.CacheModePolling
	f := &fixture{t: t, db: d, Bridge: bridgetest.Run(t, c)}
	f.WaitForReady()
	f.ConnectFakePlugin()
	agent := f.ConnectAgent(bridgetest.NewHello("agent", "prod"))
	agent.HandleOperations(func(*linkv1.Start) (string, *linkv1.Failure) { return "", failure })
	operator := f.logIn(f.adminToken())
	f.awaitPage(operator, "/console/accounts?state=connected", `data-key="prod"`)

	request := connect.NewRequest(&clouddriverv1.ExecuteRequest{Account: "prod", Poll: true,
		Arguments: strings.Fields("-o json get pod")})
	stream, err := f.PluginClient().Execute(t.Context(), request)
	must.NoError(t, err)
	defer stream.Close()
	for stream.Receive() {
		continue
	}
	must.NoError(t, stream.Err())
	return operator
}

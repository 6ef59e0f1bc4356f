package console_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
)

func TestDoctor_ReportsAccountsThatNeverConnected(t *testing.T) {
	f := newFixture(t)
	const service = "/fairlead.admin.v1.AdminService/"
	if code, response := f.Post(service+"PutDynamicAccounts",
		`{"definitions":["{\"name\":\"unassigned\",\"kubeconfigFile\":\"/kubeconfig\"}"],"activate":true}`); code != http.StatusOK {
		t.Fatal(code, response)
	}
	f.ConnectAgentWithToken(f.Token("allowed"), bridgetest.NewHello("agent", "allowed", "rejected"))
	f.WaitFor("both accounts are disconnected", func() bool {
		_, list := f.Post(service+"ListAccounts", "{}")
		return strings.Count(list, `"disconnected"`) == 2 && strings.Contains(list, `"refused"`)
	})
	_, findings := f.Post(service+"Diagnose", "{}")
	expectText(t, findings, "no agent is connected for rejected, unassigned,")
}

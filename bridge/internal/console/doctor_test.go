package console_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
)

func TestDoctor_ReportsAccountsThatNeverConnected(t *testing.T) {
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
	expectText(t, findings, "no agent is connected for rejected, unassigned,")
}

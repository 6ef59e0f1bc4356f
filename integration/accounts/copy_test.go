package accounts

import (
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

const (
	runsInCopy      = "this agent runs in a copy of that cluster"
	rejectedAccount = "bridge rejected the account"
)

// restoreAgent installs an agent from a backup of the original. It serves the second cluster, which reports the first
// cluster's UID.
func (f *bindingFixture) restoreAgent(t *testing.T, original *edgeAgent, token string, bridge int) *edgeAgent {
	proxies := f.newProxies(t)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("fieldSelector") == "metadata.name=kube-system" {
			proxies[0].ServeHTTP(w, r)
			return
		}
		proxies[1].ServeHTTP(w, r)
	}))

	restored := f.installAgent(t, token, edgeAccount, 1, bridge)
	must.NoError(t, os.Rename(startAPIServer(t, server), restored.file("kubeconfig")))
	for _, name := range []string{"certificate.pem", "certificate.pem.replicas"} {
		content, err := os.ReadFile(original.file(name))
		must.NoError(t, err)
		must.NoError(t, os.WriteFile(restored.file(name), content, 0o600))
	}
	return restored
}

func TestClusterCopy_IsDifferentCluster(t *testing.T) {
	t.Parallel()
	f := newBindingFixtureWith(t, 2, map[string]any{})
	token := f.createToken(t, edgeAccount)
	original := f.installAgent(t, token, edgeAccount, 0, 0)
	first := original.start(t)
	f.awaitCluster(t, edgeAccount, 0)

	original.config["clouddriver"].(map[string]any)["grpc"] = f.Bridges[1].Agents
	replica := original.start(t)
	replica.awaitLog(t, "account is on standby")
	restored := f.restoreAgent(t, original, token, 1)
	if log := first.log(t) + replica.log(t); strings.Contains(log, rejectedAccount) {
		t.Fatalf("a replica was rejected:\n%s", log)
	}

	var copied *agentProcess
	f.expectFirstClusterDuring(t, edgeAccount, func() {
		copied = restored.start(t)
		copied.awaitLog(t, runsInCopy)
		f.awaitOutput(t, "fairlead status", runsInCopy, true)

		// The replica has the copy's mark until it reads the new one.
		first.kill()
		replica.awaitLog(t, "msg=attached")
		f.awaitCluster(t, edgeAccount, 0)

		// The copy stays rejected when everything restarts, and its agent connects first.
		replica.kill()
		copied.kill()
		must.NoError(t, f.Restart(t.Context(), "bridge", 1, false))
		copied = restored.start(t)
		copied.awaitLog(t, runsInCopy)
		first = original.start(t)
		f.awaitCluster(t, edgeAccount, 0)
	})
	if log := first.log(t); strings.Contains(log, rejectedAccount) {
		t.Fatalf("the restarted agent was rejected:\n%s", log)
	}

	command := regexp.MustCompile(`fairlead account allow-replacement \S+ --cluster copy:\w+`).FindString(copied.log(t))
	f.awaitOutput(t, "fairlead status", command, true)
	f.run(t, command)
	f.awaitCluster(t, edgeAccount, 1)
	first.awaitLog(t, runsInCopy)
	f.expectAudit(t, edgeAccount, replacementMove, 1)
}

package main

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
)

func TestJoinWarnsOfAnAddressThatTheBridgesCertificateLacks(t *testing.T) {
	c := bridgetest.Configure(t, storetest.Start(t).Database(t).DSN)
	c.Agents.TLSNames = []string{"grpc.spinnaker.svc", "192.0.2.7"}
	b := bridgetest.Run(t, c)
	b.UntilReady()
	t.Setenv("FAIRLEAD_BRIDGE", b.URL)
	t.Setenv("FAIRLEAD_ADMIN_TOKEN_FILE", c.Admin.TokenFile)
	for address, warns := range map[string]bool{
		"bridges.example.com:9091":           true,
		"192.0.2.8:9091":                     true,
		"GRPC.spinnaker.svc:443":             false,
		"192.0.2.7:9091":                     false,
		"bridges.example.com:9091 --proxied": false, // the agent sees the proxy's certificate
	} {
		out, code := typed(t, "agent join --account prod --address "+address)
		if code != 0 || !strings.Contains(out, "# --- Helm") ||
			strings.Contains(out, "FAIRLEAD_AGENTS_TLS_NAMES") != warns {
			t.Errorf("%s: exit code %d, want a warning: %t\n%s", address, code, warns, out)
		}
	}
}

func TestAgentJoin_SupportsRBACAndStructuredOutput(t *testing.T) {
	begin(t, "test")
	const join = "agent join --account prod --address bridge.invalid:9091 "
	expectOutput(t, join+"--rbac view -o json", 0, `"rbac": "view"`, `"token": "flt_`, "rbac.level=view")
	expectOutput(t, join+"--rights admin -o yaml", 0, "rbac: admin", "name: Helm")
	expectOutput(t, join+"--rbac root", exitUsage, "--rbac: ")
}

func TestAgentJoin_RejectsTTLThatWouldNeverExpire(t *testing.T) {
	begin(t, "test")
	for _, ttl := range []string{"-1d", "500ms"} {
		expectOutput(t, "agent join --account prod --address bridge.invalid:9091 --ttl="+ttl, exitUsage,
			"--ttl: must be at least 1s")
	}
	expectOutput(t, "token list", 0, "No tokens found")
}

package cli

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	exposureMessage = "agents of several owners can join"
	setLabelGroup   = "group set prod --accounts * --labels env=prod"
	joinLabAgent    = "agent join --export --agent-address bridge.invalid:9091 --account lab-1"
)

func newOwnersFixture(t *testing.T) *groupFixture {
	t.Helper()
	f := &groupFixture{t: t, db: storetest.Migrated(t)}
	cfg := bridgetest.NewConfig(t, f.db.DSN)
	f.startBridge(cfg)
	return f
}

func (f *groupFixture) startBridge(cfg *config.Config) {
	f.t.Helper()
	f.bridge = bridgetest.Run(f.t, cfg)
	f.bridge.WaitForReady()
	setEnv(f.t, "FAIRLEAD_BRIDGE", f.bridge.URL)
	setEnv(f.t, "FAIRLEAD_ADMIN_TOKEN_FILE", cfg.Admin.TokenFile)
}

// connectLabeled connects an account with the label env=prod, and counts the manifests that its agent receives.
func (f *groupFixture) connectLabeled(token, account string) (manifests *atomic.Int32) {
	f.t.Helper()
	manifests = &atomic.Int32{}
	hello := bridgetest.NewHello("agent-"+account, account)
	hello.Accounts[0].Labels = map[string]string{"env": "prod"}
	f.bridge.ConnectAgentWithToken(token, hello).HandleOperations(func(s *linkv1.Start) (string, *linkv1.Failure) {
		if strings.Contains(s.GetOperation().String(), "hunter2") {
			manifests.Add(1)
		}
		return f.clusters.Handle(s)
	})
	f.await("account show "+account, " Connected")
	return manifests
}

func expectNoExposure(t *testing.T, args string) {
	t.Helper()
	if out := expectOutput(t, args, 0); strings.Contains(out, exposureMessage) {
		t.Errorf("fairlead %s reports an exposure", args)
	}
}

func (f *groupFixture) awaitNoExposure() {
	f.t.Helper()
	f.bridge.WaitFor("the status has no exposure", func() bool {
		out, _ := runCLI(f.t, "status")
		return !strings.Contains(out, exposureMessage)
	})
}

func TestUnnamedOwners_AreRejected(t *testing.T) {
	t.Parallel()
	f := newOwnersFixture(t)
	expectNoExposure(t, "token create --accounts edge-*")
	expectNoExposure(t, setLabelGroup)
	expectNoExposure(t, "token create --accounts edge-*")
	expectNoExposure(t, "token create --role account-manager --accounts team-*")
	expectOutput(t, "token create --accounts lab-*", cmdutil.ExitFailed, exposureMessage, `group "prod"`)
	expectOutput(t, joinLabAgent, cmdutil.ExitFailed, exposureMessage)
	if n := f.db.CountRows(t, "fairlead_token", "TRUE"); n != 3 {
		t.Errorf("%d tokens exist, want 3", n)
	}

	expectNoExposure(t, "group edit prod --accounts edge-*")
	expectNoExposure(t, "token create --accounts lab-*")
	for _, args := range []string{setLabelGroup, "group edit prod --accounts *-prod",
		"group create eu --accounts * --zones eu"} {
		expectOutput(t, args, cmdutil.ExitFailed, exposureMessage, "(edge-*)", "(lab-*)")
	}
	expectNoExposure(t, "group edit prod --accounts * --except lab-*")
}

func TestUnnamedOwners_GetNoManifestsFromConfiguredGroup(t *testing.T) {
	t.Parallel()
	f := newOwnersFixture(t)
	edgeToken := f.bridge.Token("edge-*")
	labToken := f.bridge.Token("lab-*")
	must.NoError(t, f.bridge.Stop())
	cfg := f.bridge.Config
	cfg.Accounts.Groups = []groupspec.Spec{
		{Name: "prod", Accounts: []string{"*"}, Labels: map[string]string{"env": "prod"}}}
	f.startBridge(cfg)
	edgeManifests := f.connectLabeled(edgeToken, "edge-1")
	labManifests := f.connectLabeled(labToken, "lab-1")

	file := writeTempFile(t, "secret.json", `{"apiVersion":"v1","kind":"Secret",`+
		`"metadata":{"name":"db","namespace":"shop"},"stringData":{"password":"hunter2"}}`)
	deploy := "kubectl prod -- apply -o json -f " + file
	for _, args := range []string{deploy, "diff prod -f " + file, "group drift prod"} {
		if out, code := runCLI(t, args); code == 0 || !strings.Contains(out, exposureMessage) {
			t.Errorf("fairlead %s: exit code %d: %s", args, code, out)
		}
	}
	if n := labManifests.Load(); n > 0 {
		t.Errorf("the other owner received the Secret %d times", n)
	}
	f.await("status", "in accounts.groups of the bridge configuration")

	labTokenID := f.db.QueryStrings(t, `SELECT id FROM fairlead_token WHERE patterns LIKE '%lab%'`)[0]
	expectOutput(t, "token revoke "+labTokenID, 0)
	f.await("account show lab-1", "Disconnected")
	expectOutput(t, "account remove lab-1 --yes", 0)
	f.awaitNoExposure()
	expectOutput(t, deploy, 0)
	if edgeManifests.Load() == 0 {
		t.Error("the remaining owner did not receive the Secret")
	}
}

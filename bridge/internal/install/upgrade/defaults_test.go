package upgrade

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestCheckDefaults_NamesAffectedAccountsAndGroups(t *testing.T) {
	d := storetest.Migrated(t)
	s := d.Open(t)
	for name, row := range map[string]struct{ declaration, facts string }{
		"moved":   {`{"movedFrom":["old-cluster"]}`, `{"serverVersion":"v1.34.0","cacheFields":"reduced"}`},
		"default": {`{}`, `{"serverVersion":"v1.34.0"}`},
	} {
		_, err := s.PutAccount(t.Context(), name, row.declaration, "agent", store.AccountPreconditions{})
		must.NoError(t, err)
		d.Exec(t, "UPDATE fairlead_account SET facts = ? WHERE name = ?", row.facts, name)
	}
	cfg := &config.Config{}
	cfg.Agents.Certificates = []identity.CertificateRule{{Accounts: []string{"shop-*"}}, {Accounts: []string{"bank-*"}}}
	labels := map[string]string{"env": "prod"}
	groups := []groupspec.Spec{
		{Name: "open", Accounts: []string{"*"}, Labels: labels},
		{Name: "named", Accounts: []string{"shop-*"}, Labels: labels},
	}

	findings, err := checkDefaults(t.Context(), s, cfg, groups, []string{firstMigration})
	must.NoError(t, err)

	want := []struct {
		level        doctor.Level
		part, suffix string
	}{
		{doctor.Fault, `rejects the rollouts of group "open"`, ""},
		{doctor.Warning, "cache only the fields", ": default"},
		{doctor.Warning, "needs approval", ": moved"},
		{doctor.Warning, "fails a stage", ": default, moved"},
	}
	if len(findings) != len(want) {
		t.Fatalf("got the findings %v", findings)
	}
	for i, w := range want {
		f := findings[i]
		if f.Level != w.level || !strings.Contains(f.Text, w.part) || !strings.HasSuffix(f.Text, w.suffix) {
			t.Errorf("got the finding %v, want %v", f, w)
		}
	}
}

func TestChecks_RejectPeersBeforeThePreviousRelease(t *testing.T) {
	running := []store.RunningProcess{
		{Name: "old", Version: "v0.6.0", Capability: 6}, {Name: "previous", Version: "v0.7.0", Capability: 6},
	}
	byPeer := map[string][]doctor.Finding{"bridge": checkBridges(running), "agent": checkAgents(running)}
	for peer, findings := range byPeer {
		if len(findings) != 2 || findings[0].Level != doctor.Fault || !strings.Contains(findings[0].Text, peer+" old") {
			t.Errorf("%s: got the findings %v", peer, findings)
		}
	}
}

func TestCheck_NamesEachRemovedSettingAndVariable(t *testing.T) {
	file := filepath.Join(t.TempDir(), "fairlead-bridge.yml")
	must.NoError(t, os.WriteFile(file, []byte("accounts: {groupBrake: 10, maximumOfIdentity: 5}"), 0o600))

	findings, err := Check(t.Context(), file, func(string) (string, bool) { return "", false },
		[]string{"FAIRLEAD_OPERATIONS_ABSENT_WAIT=10s"})
	must.NoError(t, err)

	want := []string{"groupBrake", "maximumOfIdentity", "FAIRLEAD_OPERATIONS_ABSENT_WAIT", "are checked after"}
	hasPart := func(f doctor.Finding, part string) bool { return strings.Contains(f.Text, part) }
	if !slices.EqualFunc(findings, want, hasPart) {
		t.Errorf("got the findings %v", findings)
	}
}

func TestCheckOwners_SuggestsNoCommandForConfiguredGroup(t *testing.T) {
	cfg := &config.Config{}
	cfg.Accounts.Groups = []groupspec.Spec{{Name: "open", Accounts: []string{"*"}, Zones: []string{"eu"}}}
	owners := []groupspec.Owner{{Identity: "a", Patterns: []string{"a-*"}}, {Identity: "b", Patterns: []string{"b-*"}}}

	findings := checkOwners(cfg, cfg.Accounts.Groups, owners)
	if len(findings) != 1 || findings[0].Command != "" || !strings.Contains(findings[0].Fix, "accounts.groups") {
		t.Errorf("got the findings %v", findings)
	}
}

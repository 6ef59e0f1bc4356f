package cli

import (
	"encoding/base64"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/testenv"
)

// These tests cover the period in which the Armory Scale Agent plugin is still enabled.

func armoryDynamicAccount(name string, extra map[string]any) testenv.KubesvcAccount {
	return testenv.KubesvcAccount{Name: name, Zone: "eu", Status: "ACTIVE", Agent: "old-1", Kubeconfig: testKubeconfig,
		ExtraFields: extra}
}

func writeKubeconfig(t *testing.T, dir, name string) string {
	t.Helper()
	file := filepath.Join(dir, name)
	if err := os.WriteFile(file, []byte(testKubeconfig), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestMigrateArmory_MigratesSecretReferences(t *testing.T) {
	t.Parallel()
	const reference = "encryptedFile:k8s!n:kubeconfig-t!k:config!ns:spinnaker"
	f := newArmoryFixture(t,
		armoryDynamicAccount("copied", map[string]any{"kubeconfigContents": reference,
			"kubeconfigEncoded": base64.StdEncoding.EncodeToString([]byte(testKubeconfig))}),
		armoryDynamicAccount("named", map[string]any{"kubeconfigContents": reference,
			"permissions": map[string]any{"WRITE": []string{"ops"}}}))
	f.connectAgent("eu")
	f.expectOutput(cmdutil.ExitCheckFailed, "migrate armory --plan --prepare", "copied ready", "named blocked",
		"--kubeconfigs")
	var plan struct {
		Steps []struct {
			Secret struct{ Namespace, Name, Key string }
		}
	}
	out, _ := f.run("migrate armory --plan --prepare --accounts named -o json")
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&plan); err != nil || len(plan.Steps) != 1 ||
		plan.Steps[0].Secret != (struct{ Namespace, Name, Key string }{"spinnaker", "kubeconfig-t", "config"}) {
		t.Errorf("the plan does not name the Secret: %v\n%s", err, out)
	}

	dir := t.TempDir()
	f.expectOutput(cmdutil.ExitUsage, "migrate armory --plan --kubeconfigs "+filepath.Join(dir, "nowhere"),
		"--kubeconfigs")
	if err := os.WriteFile(filepath.Join(dir, "named"), nil, 0o600); err != nil { // As left by a failed "kubectl ... >FILE".
		t.Fatal(err)
	}
	f.expectOutput(cmdutil.ExitUsage, "migrate armory --plan --kubeconfigs "+dir, "named is empty")
	writeKubeconfig(t, dir, "named")
	f.setArmoryCache("named", cachedKubeSystem("fake"))
	f.expectOutput(0, "migrate armory --apply --prepare --accounts * --wait 1m --kubeconfigs "+dir,
		"copied prepared zone eu", "named prepared zone eu")
	if _, body := f.Get("/v1/accounts/named"); !strings.Contains(body, "ops") {
		t.Errorf("the account's permissions were lost: %s", body)
	}
	f.expectOutput(0, "migrate armory --plan --prepare", "2 already migrated")
	if n := f.db.CountRows(t, "fairlead_audit", "detail LIKE '%s3cret%' OR target LIKE '%s3cret%'"); n != 0 {
		t.Error("the audit log contains a credential")
	}
}

func TestMigrateArmory_PrepareDetectsSourceChanges(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t, armoryDynamicAccount("changed", nil), armoryDynamicAccount("deleted", nil),
		armoryDynamicAccount("idle", nil), armoryDynamicAccount("same", nil))
	f.connectAgent("eu")
	const prepare = "migrate armory --apply --prepare --wait 1m --accounts "
	f.expectOutput(0, prepare+"*", "Wave 1: 4 usable")
	f.db.Exec(t, `UPDATE kubesvc_accounts SET definition = '{"namespaces":["shop"],"kubeconfigContents":"`+
		base64.StdEncoding.EncodeToString([]byte(testKubeconfig))+`"}' WHERE name = 'changed'`)
	f.db.Exec(t, `DELETE FROM kubesvc_accounts WHERE name = 'deleted'`)
	f.db.Exec(t, `UPDATE kubesvc_accounts SET status = 'INACTIVE' WHERE name = 'idle'`)
	f.expectOutput(cmdutil.ExitCheckFailed, "migrate armory --plan --prepare", "1 already migrated, 3 blocked",
		"settings have changed", "is not in kubesvc_accounts", "is now INACTIVE", "--rollback --accounts deleted --yes")
	f.expectOutput(cmdutil.ExitFailed, prepare+"*", "3 of 4 accounts")

	f.expectOutput(0, "migrate armory --rollback --accounts changed,deleted,idle --yes", "3 of 3")
	f.expectOutput(0, prepare+"changed", "changed prepared", "Wave 2")
	// Not "rolled back".
	f.expectOutput(0, prepare+"*", "changed migrated - migrated in wave 2", "idle stored", "Wave 1")
	f.expectOutput(0, "migrate armory --plan --prepare", "3 already migrated, 0 blocked")
	if _, body := f.Get("/v1/accounts/changed"); !strings.Contains(body, "shop") {
		t.Errorf("the change was not migrated: %s", body)
	}
	f.expectOutput(0, "migrate armory --apply --old-plugin-off --wait 1m --accounts *", "changed migrated - migrated in wave 2",
		"same usable")
}

func TestAccountAdd_DefersCachingOfArmoryAccount(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t, armoryDynamicAccount("theirs", nil))
	f.connectAgent("eu")
	file := writeKubeconfig(t, t.TempDir(), "kubeconfig")
	attached := func(name string) int {
		return f.db.CountRows(t, "fairlead_fence", "account = '"+name+"' AND holder <> ''")
	}
	f.expectOutput(0, "account add theirs --kubeconfig "+file, "ACTIVE")
	f.expectOutput(0, "account add ours --kubeconfig "+file, "ACTIVE")
	f.WaitFor("the new account is cached", func() bool { return attached("ours") == 1 })
	if attached("theirs") != 0 {
		t.Error("the account is cached while the Armory Scale Agent serves it")
	}
	f.expectOutput(0, "account resume theirs", "Resumed account theirs. Caching starts as soon as")
	f.WaitFor("the account is cached", func() bool { return attached("theirs") == 1 })
}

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

// This file is about the time in which the Armory Scale Agent's plugin is still on.

func oldDynamic(name string, more map[string]any) testenv.KubesvcAccount {
	return testenv.KubesvcAccount{Name: name, Zone: "eu", Status: "ACTIVE", Agent: "old-1", Kubeconfig: oldKubeconfig,
		More: more}
}

func kubeconfigIn(t *testing.T, dir, name string) string {
	t.Helper()
	file := filepath.Join(dir, name)
	if err := os.WriteFile(file, []byte(oldKubeconfig), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestAccountsThatNameASecretMoveWithTheirSettings(t *testing.T) {
	t.Parallel()
	const reference = "encryptedFile:k8s!n:kubeconfig-t!k:config!ns:spinnaker"
	o := beginOld(t,
		oldDynamic("copied", map[string]any{"kubeconfigContents": reference,
			"kubeconfigEncoded": base64.StdEncoding.EncodeToString([]byte(oldKubeconfig))}),
		oldDynamic("named", map[string]any{"kubeconfigContents": reference,
			"permissions": map[string]any{"WRITE": []string{"ops"}}}))
	o.agent("eu")
	o.types(cmdutil.ExitCheckFailed, "migrate armory --plan --prepare", "copied ready", "named blocked",
		"--kubeconfigs")
	var plan struct {
		Steps []struct {
			Secret struct{ Namespace, Name, Key string }
		}
	}
	out, _ := o.run("migrate armory --plan --prepare --accounts named -o json")
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&plan); err != nil || len(plan.Steps) != 1 ||
		plan.Steps[0].Secret != (struct{ Namespace, Name, Key string }{"spinnaker", "kubeconfig-t", "config"}) {
		t.Errorf("the plan does not name the Secret: %v\n%s", err, out)
	}

	dir := t.TempDir()
	o.types(cmdutil.ExitUsage, "migrate armory --plan --kubeconfigs "+filepath.Join(dir, "nowhere"), "--kubeconfigs")
	if err := os.WriteFile(filepath.Join(dir, "named"), nil, 0o600); err != nil { // kubectl has failed before a ">"
		t.Fatal(err)
	}
	o.types(cmdutil.ExitUsage, "migrate armory --plan --kubeconfigs "+dir, "named is empty")
	kubeconfigIn(t, dir, "named")
	o.types(0, "migrate armory --apply --prepare --accounts * --wait 1m --kubeconfigs "+dir,
		"copied prepared zone eu", "named prepared zone eu")
	if _, said := o.Get("/v1/accounts/named"); !strings.Contains(said, "ops") {
		t.Errorf("the account's permissions were lost: %s", said)
	}
	o.types(0, "migrate armory --plan --prepare", "2 already migrated")
	if n := o.d.Count(t, "fairlead_audit", "detail LIKE '%s3cret%' OR target LIKE '%s3cret%'"); n != 0 {
		t.Error("the audit log contains a credential")
	}
}

func TestPreparingAgainTellsWhatHasChangedInTheOldTable(t *testing.T) {
	t.Parallel()
	o := beginOld(t, oldDynamic("changed", nil), oldDynamic("deleted", nil), oldDynamic("idle", nil),
		oldDynamic("same", nil))
	o.agent("eu")
	const prepare = "migrate armory --apply --prepare --wait 1m --accounts "
	o.types(0, prepare+"*", "Wave 1: 4 usable")
	o.d.Exec(t, `UPDATE kubesvc_accounts SET definition = '{"namespaces":["shop"],"kubeconfigContents":"`+
		base64.StdEncoding.EncodeToString([]byte(oldKubeconfig))+`"}' WHERE name = 'changed'`)
	o.d.Exec(t, `DELETE FROM kubesvc_accounts WHERE name = 'deleted'`)
	o.d.Exec(t, `UPDATE kubesvc_accounts SET status = 'INACTIVE' WHERE name = 'idle'`)
	o.types(cmdutil.ExitCheckFailed, "migrate armory --plan --prepare", "1 already migrated, 3 blocked",
		"settings have changed", "is not in kubesvc_accounts", "is now INACTIVE", "--rollback --accounts deleted --yes")
	o.types(cmdutil.ExitFailed, prepare+"*", "3 of 4 accounts")

	o.types(0, "migrate armory --rollback --accounts changed,deleted,idle --yes", "3 of 3")
	o.types(0, prepare+"changed", "changed prepared", "Wave 2")
	o.types(0, prepare+"*", "changed migrated - migrated in wave 2", "idle stored", "Wave 1") // not "rolled back"
	o.types(0, "migrate armory --plan --prepare", "3 already migrated, 0 blocked")
	if _, said := o.Get("/v1/accounts/changed"); !strings.Contains(said, "shop") {
		t.Errorf("the change was not migrated: %s", said)
	}
	o.types(0, "migrate armory --apply --old-plugin-off --wait 1m --accounts *", "changed migrated - migrated in wave 2",
		"same usable")
}

func TestAnAccountThatIsAddedByHandWaitsWhileTheArmoryScaleAgentServesIt(t *testing.T) {
	t.Parallel()
	o := beginOld(t, oldDynamic("theirs", nil))
	o.agent("eu")
	file := kubeconfigIn(t, t.TempDir(), "kubeconfig")
	attached := func(name string) int {
		return o.d.Count(t, "fairlead_fence", "account = '"+name+"' AND holder <> ''")
	}
	o.types(0, "account add theirs --kubeconfig "+file, "ACTIVE")
	o.types(0, "account add ours --kubeconfig "+file, "ACTIVE")
	o.Until("the new account is cached", func() bool { return attached("ours") == 1 })
	if attached("theirs") != 0 {
		t.Error("the account is cached while the Armory Scale Agent serves it")
	}
	o.types(0, "account resume theirs", "Resumed account theirs. Caching starts as soon as")
	o.Until("the account is cached", func() bool { return attached("theirs") == 1 })
}

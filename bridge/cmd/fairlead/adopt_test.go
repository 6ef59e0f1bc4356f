package main

import (
	"strings"
	"testing"
)

func TestAdoptSaysOfEachAccountOfClouddriverWhetherAgentsCanServeIt(t *testing.T) {
	t.Parallel()
	o := beginOld(t)
	o.types(exitUnreachable, "adopt", "has not reported Clouddriver's accounts", "fairlead doctor")
	exec := strings.ReplaceAll(oldKubeconfig, `"token":"s3cret-of-a-cluster"`, `"exec":{"command":"tsh"}`)
	account := func(name, kubeconfig string) map[string]any {
		return map[string]any{"name": name, "kubeconfigContents": kubeconfig, "cacheThreads": 1.0}
	}
	o.Clouddriver(account("own-1", oldKubeconfig), account("own-2", oldKubeconfig), account("own-3", oldKubeconfig),
		account("own-exec", exec), account("own-exec-2", exec),
		map[string]any{"name": "own-file", "kubeconfigFile": "/etc/k"})
	o.agent("eu")

	o.types(exitFault, "adopt", "own-1 ready in Clouddriver's configuration dynamic, any zone",
		"3 ready, 0 already migrated, 3 blocked.", "2 blocked (own-exec, own-exec-2):",
		"1 blocked (own-file): kubeconfigFile:")
	o.types(0, "adopt --accounts own-1 -o json", `"verdict": "ready"`)
	o.types(0, "adopt --accounts nobody", "No matching accounts found")
}

func TestWithPlaceholder_ReplacesOnlyArguments(t *testing.T) {
	got := withPlaceholder("redeploy that agent with a token (fairlead token create --accounts agent)", "agent")
	if want := "redeploy that agent with a token (fairlead token create --accounts NAME)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHowManyAccountsAWaveHas(t *testing.T) {
	for _, c := range []struct {
		text string
		all  int
		want uint32
	}{{"10%", 300, 30}, {"10%", 5, 1}, {" 25 ", 300, 25}, {"100%", 7, 7}, {"1 %", 1001, 11}, {"10%", 0, 1}} {
		if got, err := portion(c.text, c.all); err != nil || got != c.want {
			t.Errorf("%q of %d: %d, %v; want %d", c.text, c.all, got, err, c.want)
		}
	}
	for _, wrong := range []string{"", "0", "0%", "101%", "-1", "ten", "%", "1.5%"} {
		if got, err := portion(wrong, 100); err == nil || !strings.Contains(err.Error(), "--wave") {
			t.Errorf("%q: %d, %v", wrong, got, err)
		}
	}
}

func TestAdoptRefusesFlagsThatItWouldNotFollow(t *testing.T) {
	for args, want := range map[string]string{
		"adopt --rollback --yes --wave 1":    "--wave can be used only with --apply",
		"adopt --rollback":                   "--yes",
		"adopt --watch 1m":                   "--watch can be used only with --apply",
		"adopt --apply --wait -1s":           "--wait must not be negative, got -1s",
		"adopt --rollback --yes --accounts=": "--accounts: at least one pattern",
		"adopt --accounts prod/eu":           `--accounts: pattern "prod/eu"`,
		"adopt --apply prod-eu":              "--accounts prod-eu",
	} {
		if out, code := typed(t, args); code != exitUsage || !strings.Contains(out, want) {
			t.Errorf("fairlead %s: exit code %d, want %q in\n%s", args, code, want, out)
		}
	}
}

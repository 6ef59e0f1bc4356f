package cli

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
)

func TestAdopt_PlansEachClouddriverAccount(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t)
	f.expectOutput(cmdutil.ExitUnreachable, "adopt", "has not reported Clouddriver's accounts", "fairlead doctor")
	exec := strings.ReplaceAll(testKubeconfig, `"token":"s3cret-of-a-cluster"`, `"exec":{"command":"tsh"}`)
	account := func(name, kubeconfig string) map[string]any {
		return map[string]any{"name": name, "kubeconfigContents": kubeconfig, "cacheThreads": 1.0}
	}
	f.StartFakePlugin(account("own-1", testKubeconfig), account("own-2", testKubeconfig),
		account("own-3", testKubeconfig), account("own-exec", exec), account("own-exec-2", exec),
		map[string]any{"name": "own-file", "kubeconfigFile": "/etc/k"})
	f.connectAgent("eu")

	f.expectOutput(cmdutil.ExitCheckFailed, "adopt", "own-1 ready in Clouddriver's configuration dynamic, any zone",
		"3 ready, 0 already moved, 3 blocked.", "2 blocked (own-exec, own-exec-2):",
		"1 blocked (own-file): kubeconfigFile:")
	f.expectOutput(0, "adopt --accounts own-1 -o json", `"verdict": "ready"`)
	f.expectOutput(0, "adopt --accounts nobody", "No matching accounts found", `matches "nobody"`)
}

func TestAdopt_RejectsInvalidFlags(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"adopt --rollback --yes --wave 1":    "--wave can be used only with --apply",
		"adopt --rollback":                   "--yes",
		"adopt --soak 1m":                    "--soak can be used only with --apply",
		"adopt --apply --wait -1s":           "--wait must not be negative, got -1s",
		"adopt --rollback --yes --accounts=": "--accounts: at least one pattern",
		"adopt --accounts prod/eu":           `--accounts: pattern "prod/eu"`,
		"adopt --apply prod-eu":              "--accounts prod-eu",
	} {
		if out, code := runCLI(t, args); code != cmdutil.ExitUsage || !strings.Contains(out, want) {
			t.Errorf("fairlead %s: exit code %d, want %q in\n%s", args, code, want, out)
		}
	}
}

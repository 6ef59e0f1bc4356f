package kubectlcmd

import "testing"

func TestMayBePartial_RequiresARejectionAndSeveralManifests(t *testing.T) {
	const manifest = `{"kind":"Service"}`
	for stderr, want := range map[string]bool{
		`Error from server (NotFound): error when creating "STDIN": namespaces "a" not found`: true,
		`The Service "web" is invalid: spec.ports: Required value`:                            true,
		`error: account "demo" is frozen; this command was not started`:                       false,
		`error: unknown flag: --dry-run`:                                                      false,
	} {
		if mayBePartial([]byte(manifest+manifest), stderr) != want || mayBePartial([]byte(manifest), stderr) {
			t.Errorf("%s: want %t for two manifests, and false for one", stderr, want)
		}
	}
}

package build

import "testing"

func TestNeedsJava11_FollowsOfficialImages(t *testing.T) {
	for kork, want := range map[string]bool{
		"7.99.1": true, "7.136.3": true, "7.188.1": true, "7.206.0": false, "7.254.0": false, "2026.2.3": false,
	} {
		if got := NeedsJava11("/lib/orca-web-8.24.0.jar:/lib/kork-core-" + kork + ".jar"); got != want {
			t.Errorf("kork %s: got %t, want %t", kork, got, want)
		}
	}
}

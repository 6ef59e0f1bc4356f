package doctor

import "testing"

func TestPluginVersion_FailsOnlyForUnsupportedReleases(t *testing.T) {
	for plugin, want := range map[string]Level{
		"1.3.0":   Fault,
		"1.4.2":   Warning,
		"1.5.1":   OK,
		"1.6.0":   Warning,
		"1.7.0":   Fault,
		"2.5.0":   Fault,
		"unknown": Fault,
	} {
		target := &Target{BridgeVersion: "v1.5.0", Plugin: &PluginStatus{Version: plugin}}
		got := OK
		for _, f := range checkPluginVersion(t.Context(), &checkInput{Target: target}) {
			got = f.Level
			if f.IsProblem() != (want == Fault) {
				t.Errorf("plugin %s: IsProblem() = %t", plugin, f.IsProblem())
			}
		}
		if got != want {
			t.Errorf("plugin %s: got %s, want %s", plugin, got, want)
		}
	}
}

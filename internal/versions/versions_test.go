package versions_test

import (
	"testing"

	"github.com/fairlead/fairlead/internal/versions"
)

func TestIsOlder_OrdersReleasesAndDevelopmentBuilds(t *testing.T) {
	ordered := []string{
		"v1.4.0", "v1.5.0-dev", "v1.5.0-dev.20260101000000-gffffffffffff", "v1.5.0-dev.20260102000000-gaaaaaaaaaaaa",
		"v1.5.0+0123456789ab", "v1.6.0-dev.20260102000000-gaaaaaaaaaaaa",
	}
	for i, a := range ordered {
		for j, b := range ordered {
			isOlder, isSame := versions.IsOlder(a, b), versions.IsSame(a, b)
			if isOlder != (i < j) || isSame != (i == j) {
				t.Errorf("%s and %s: got older %t and same %t", a, b, isOlder, isSame)
			}
		}
	}
}

func TestIsSame_NeedsMoreThanEqualRank(t *testing.T) {
	const build = "v1.5.0-dev.20260102000000-gaaaaaaaaaaaa"
	for _, pair := range [][2]string{
		{build, "v1.5.0-dev.20260102000000-gbbbbbbbbbbbb"}, {build, build + ".dirty-89abcdef"},
		{"v1.5.0+0123456789ab", "v1.5.0+ba9876543210"}, {"devel", "devel"}, {"devel", build}, {"", build},
	} {
		if a, b := pair[0], pair[1]; versions.IsSame(a, b) || versions.IsOlder(a, b) || versions.IsOlder(b, a) {
			t.Errorf("%q and %q must be different and unordered", a, b)
		}
	}
	if !versions.IsSame("1.5.0", "v1.5.0+0123456789ab") {
		t.Error("a release's tag must name its build")
	}
}

func TestCheckPeer_RejectsOnlyEarlierReleases(t *testing.T) {
	for reported, isSupported := range map[string]bool{
		"v0.1.0": false, "0.6.0+0123456789ab": false, "v0.6.9": false,
		"v0.7.0-dev": true, "v0.7.0+0123456789ab": true, "v0.10.0": true, "v1.0.0": true, "devel": true,
	} {
		if err := versions.CheckPeer("the agent", reported); (err == nil) != isSupported {
			t.Errorf("%s: got %v", reported, err)
		}
	}
}

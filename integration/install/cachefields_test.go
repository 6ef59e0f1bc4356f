package install

import (
	"regexp"
	"testing"
)

// testChartCacheFields checks that the cached fields depend only on the values, and not on the installed release.
func (x *fixture) testChartCacheFields(t *testing.T) {
	const namespace = "fields"
	expectFields := func(manifest, want string) {
		t.Helper()
		if got := regexp.MustCompile(`cacheFields: (\w+)|$`).FindStringSubmatch(manifest)[1]; got != want {
			t.Errorf("got the setting %q, want %q", got, want)
		}
	}
	defaults := x.accountValues(t, namespace, "")
	expectFields(x.installChart(t, namespace, defaults).Manifest, "reduced")
	full := x.accountValues(t, namespace, "config: {kubernetes: {cacheFields: full}}")
	expectFields(x.deployChart(t, namespace, full, "upgrade").Manifest, "full")
	expectFields(x.deployChart(t, namespace, x.accountValues(t, namespace, ""), "upgrade").Manifest, "reduced")
}

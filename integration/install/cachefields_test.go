package install

import (
	"regexp"
	"testing"
)

// testChartCacheFields checks that only a new release gets reduced rows by default, and that upgrades keep the value.
func (x *fixture) testChartCacheFields(t *testing.T) {
	type step struct{ values, want string }
	for namespace, steps := range map[string][]step{
		"fields-new": {{"", "reduced"}, {"", "reduced"}, {"config: {kubernetes: {cacheFields: full}}", "full"},
			{"", "full"}},
		"fields-old": {{"image: {tag: 0.4.0}", ""}, {"", ""},
			{"config: {kubernetes: {cacheFields: reduced}}", "reduced"}},
	} {
		for i, s := range steps {
			var manifest string
			values := x.accountValues(t, namespace, s.values)
			if i == 0 {
				manifest = x.installChart(t, namespace, values).Manifest
			} else {
				manifest = x.deployChart(t, namespace, values, "upgrade").Manifest
			}
			if got := regexp.MustCompile(`cacheFields: (\w+)|$`).FindStringSubmatch(manifest)[1]; got != s.want {
				t.Errorf("%s, step %d: got the setting %q, want %q", namespace, i, got, s.want)
			}
		}
	}
}

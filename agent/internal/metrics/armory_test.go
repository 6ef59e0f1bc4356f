package metrics

import (
	"testing"
)

func TestAPIGroupOf_ReturnsGroupOfKind(t *testing.T) {
	for kind, want := range map[string]string{"pod": "", "replicaSet": "apps",
		"CronTab.stable.example.com": "stable.example.com"} {
		if got := apiGroupOf(kind); got != want {
			t.Errorf("%s: %q", kind, got)
		}
	}
}

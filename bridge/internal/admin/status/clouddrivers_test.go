package status

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
)

func TestMayReceiveReports_UnlessTheBridgeListsOthers(t *testing.T) {
	for name, test := range map[string]struct {
		findings []problem.Finding
		want     bool
	}{
		"unreachable":  {nil, true},
		"older":        {[]problem.Finding{pluginIsConnected()}, true},
		"lists it":     {[]problem.Finding{reportingFinding([]string{"b", "a"})}, true},
		"lists others": {[]problem.Finding{reportingFinding([]string{"ab"})}, false},
		"lists none":   {[]problem.Finding{reportingFinding(nil)}, false},
	} {
		if got := mayReceiveReports(test.findings, "a"); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

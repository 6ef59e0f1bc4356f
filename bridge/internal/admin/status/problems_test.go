package status

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
)

func TestMergeReports_ListsSharedCauseOnce(t *testing.T) {
	fault := func(check, text string) problem.Finding {
		return problem.Finding{Check: check, Level: problem.Fault, Text: text}
	}
	got := mergeReports([]problem.Finding{fault("database-reachable", "reset")},
		map[string][]problem.Finding{
			"b": {fault("database-reachable", "refused"), fault("plugin-loaded", "gone")},
			"c": {pluginIsConnected(), fault("metrics", "in use")},
		})
	if want := "[reset bridge b: gone bridge c: in use]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

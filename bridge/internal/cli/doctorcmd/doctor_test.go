package doctorcmd

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
)

func TestMergeFindings_ListsSkippedCheckOnce(t *testing.T) {
	local := doctor.Run(t.Context(), &doctor.Target{})
	remote := doctor.Run(t.Context(), &doctor.Target{Config: &config.Config{}, Plugin: &doctor.PluginStatus{}})
	reasons := map[string]string{}
	for _, f := range mergeFindings(slices.Concat(local, remote)) {
		if f.Level != doctor.Skipped {
			continue
		}
		if previous, found := reasons[f.Check]; found {
			t.Errorf("%s is skipped twice: %q and %q", f.Check, previous, f.Text)
		}
		reasons[f.Check] = f.Text
	}
	if reason := reasons["plugin-version"]; reason == "" || reason == "requires a running bridge" {
		t.Errorf("plugin-version is skipped with the reason %q", reason)
	}
}

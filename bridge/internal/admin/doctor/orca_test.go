package doctor

import (
	"slices"
	"strings"
	"testing"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func TestOrca_ShowsResultOfPlugin(t *testing.T) {
	for level, reported := range map[Level]*string{Skipped: nil, OK: new(""), Warning: new("HTTP 403")} {
		result := &clouddriverv1.SelfCheck{OrcaError: reported}
		all := Run(t.Context(), &Target{Groups: &GroupsStatus{SelfCheck: result}})
		f := all[slices.IndexFunc(all, func(f Finding) bool { return f.Check == "groups-orca" })]
		if f.Level != level || !strings.Contains(f.Text, result.GetOrcaError()) {
			t.Errorf("got %+v, want %s with %q", f, level, result.GetOrcaError())
		}
	}
}

package console

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
)

func TestDescribeImageChange_SaysThatClustersDiffer(t *testing.T) {
	updateFrom := func(before string) diff.Variant {
		return diff.Variant{Result: diff.Result{Action: diff.Updated, Changes: []diff.Change{
			{Path: "containers[app].image", Field: "image", Type: diff.FieldChanged, Before: before, After: "3"}}}}
	}
	const same, varies = "image 1 → 3", "image 1 → 3 (varies by cluster)"
	for name, test := range map[string]struct {
		other diff.Variant
		want  string
	}{
		"same image":         {updateFrom("1"), same},
		"additional changes": {diff.Variant{Result: diff.Result{Action: diff.Updated}, Also: true}, same},
		"other image":        {updateFrom("2"), varies},
		"already deployed":   {diff.Variant{Result: diff.Result{Action: diff.Unchanged}}, varies},
	} {
		report := &diff.Report{Resources: []diff.Resource{{Variants: []diff.Variant{updateFrom("1"), test.other}}}}
		if got := describeImageChange(report.ToProto()); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

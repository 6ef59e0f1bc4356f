package output

import "testing"

func TestWrapLastColumn_KeepsCommandsWhole(t *testing.T) {
	const unchanged = "BRIDGES  2\n  fairlead group sync eu-shops --overwrite\nRun this sentence past the last column.\n"
	got := WrapLastColumn(unchanged+`PROBLEM  a rollout stopped in wave 1; run "fairlead group status eu".`, 30)
	want := unchanged + "PROBLEM  a rollout stopped in\n         wave 1; run\n" + `         "fairlead group status eu".`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

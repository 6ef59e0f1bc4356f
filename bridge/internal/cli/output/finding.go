package output

import (
	"io"
	"time"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// PrintFinding writes a finding as up to three lines: the severity, the problem and the fix.
func PrintFinding(w io.Writer, f *adminv1.Finding, now time.Time) {
	since := ""
	if f.GetSince() != nil {
		since = " (since " + Ago(f.GetSince(), now) + ")"
	}
	level := f.GetLevel()
	if level == "fault" {
		level = "error"
	}
	Row(w, level, f.GetCheck()+since)
	Row(w, "why", f.GetText())
	if f.GetFix() != "" {
		Row(w, "fix", f.GetFix())
	}
}

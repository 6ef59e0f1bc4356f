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
		since = " (since " + FormatAgo(f.GetSince(), now) + ")"
	}
	level := f.GetLevel()
	if level == "fault" {
		level = "error"
	}
	PrintRow(w, level, f.GetCheck()+since)
	PrintRow(w, "why", f.GetText())
	if f.GetFix() != "" {
		PrintRow(w, "fix", f.GetFix())
	}
}

package output

import (
	"io"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// commandLabel starts a row with a command. Such a row is never wrapped, so that it can be copied.
const commandLabel = "run"

// PrintFinding writes a finding's severity, problem, fix and next command, each in its own row.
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
	for _, line := range problem.Lines(f.GetText()) {
		PrintRow(w, "why", line)
	}
	for _, line := range problem.Lines(problem.FromProto(f).Fix) {
		PrintRow(w, "fix", line)
	}
	if f.GetCommand() != "" {
		PrintRow(w, commandLabel, f.GetCommand())
	}
}

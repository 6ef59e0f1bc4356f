package statuscmd

import (
	"fmt"
	"io"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// printProblems prints the number of problems, and then one block for each.
func printProblems(w io.Writer, s *adminv1.GetStatusResponse, now time.Time) {
	if len(s.GetFindings()) == 0 {
		output.PrintRow(w, "PROBLEMS", "none")
		return
	}

	output.PrintRow(w, "PROBLEMS", countBySeverity(s.GetFindings()))
	isTeam := s.GetSealingKey() == "" // The bridge omits its key for a team role.
	for _, message := range s.GetFindings() {
		f := problem.FromProto(message)
		f.Command = nextCommand(f, isTeam)
		fmt.Fprintln(w)
		output.PrintFinding(w, f.ToProto(), now)
	}
	fmt.Fprintln(w)
}

func countBySeverity(findings []*adminv1.Finding) string {
	errorCount := 0
	for _, f := range findings {
		if problem.Level(f.GetLevel()) == problem.Fault {
			errorCount++
		}
	}
	return english.Pluralize(errorCount, "error") + ", " + english.Pluralize(len(findings)-errorCount, "warning")
}

// nextCommand returns a finding's command, or else the command that shows more about its subject.
func nextCommand(f problem.Finding, isTeam bool) string {
	if f.Command != "" {
		return f.Command
	}
	if accounts := f.Accounts.Names(); len(accounts) > 0 {
		return "fairlead account show " + shell.Quote(accounts[0])
	}
	if isTeam {
		return "" // A team cannot run the doctor.
	}
	return "fairlead doctor"
}

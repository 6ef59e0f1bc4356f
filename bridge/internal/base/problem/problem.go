package problem

import (
	"cmp"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// Level is the severity of a finding.
type Level string

// The severity levels.
const (
	OK Level = "ok"
	// Warning means that the installation works, but may fail later or for some users.
	Warning Level = "warning"
	Fault   Level = "fault"
	// Skipped means that the check could not run.
	Skipped Level = "skipped"
)

// Finding is one result of a check.
type Finding struct {
	// Check is the name of the check. Names are stable, and docs/reference/problems.md lists them.
	Check string
	Level Level
	// Text describes the result in one sentence. Fix is the remedy, or empty if none is needed.
	Text, Fix string
	// Command is the next command to run, or empty. It is shown on its own line, so that it can be copied.
	Command string
	// Accounts has all accounts that the finding is about. It is empty for a finding about the installation.
	// Text, Fix and Command must name no other account.
	Accounts AccountList
	// Summary is the condition without names or quoted messages, for a team that may not see Text. It is optional. If
	// it is set, Fix must name no account.
	Summary string
	// Code is the reason for the result. A check that passed or was skipped can leave it empty.
	Code reasoncode.Code
	// ProblemCode replaces Code in the list of problems, and thus in the doctor of a running bridge. It is set where
	// "fairlead doctor --config" has released another code for the condition.
	ProblemCode reasoncode.Code
	// IsNote marks a finding that is not a problem: advice, an intentional state, or a restart that is still on time.
	// Only the doctor shows notes.
	IsNote bool
}

// IsProblem reports whether the finding belongs in the list of problems.
func (f Finding) IsProblem() bool { return (f.Level == Fault || f.Level == Warning) && !f.IsNote }

// String returns the text, the fix and the command on one line, in the format of the released API.
func (f Finding) String() string {
	if f.Advice() == "" {
		return f.Text
	}
	return f.Text + "; " + f.Advice()
}

// Advice returns the fix and the command as one text, for clients that do not show the command separately.
func (f Finding) Advice() string {
	if f.Command == "" {
		return f.Fix
	}
	if f.Fix == "" {
		return `run "` + f.Command + `"`
	}
	return f.Fix + `. Run "` + f.Command + `"`
}

// WithAdvice is the reverse of Advice. It returns the finding with a fix that does not repeat the command.
func (f Finding) WithAdvice(advice, command string) Finding {
	f.Command = command
	f.Fix = ""
	if advice != f.Advice() {
		f.Fix = strings.TrimSuffix(advice, `. Run "`+command+`"`)
	}
	return f
}

// ToProto returns the API message for the finding, which always has a reason code.
func (f Finding) ToProto() *adminv1.Finding {
	defaults := map[Level]reasoncode.Code{OK: reasoncode.Succeeded, Skipped: reasoncode.Skipped}
	return &adminv1.Finding{Check: f.Check, Level: string(f.Level), Text: f.Text, Fix: f.Advice(), Command: f.Command,
		Accounts: f.Accounts.Names(), Summary: f.Summary,
		ReasonCode: string(cmp.Or(f.Code, defaults[f.Level], reasoncode.Unknown))}
}

// FromProto returns the finding in an API message.
func FromProto(m *adminv1.Finding) Finding {
	f := Finding{Check: m.GetCheck(), Level: Level(m.GetLevel()), Text: m.GetText(), Summary: m.GetSummary(),
		Accounts: NewAccountList(m.GetAccounts()...), Code: reasoncode.Parse(m.GetReasonCode())}
	return f.WithAdvice(m.GetFix(), m.GetCommand())
}

package problem

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

const (
	maxNamedAccounts = 10
	askOperatorFix   = `ask an operator to run "fairlead doctor"`
)

// ForTeam returns the problems of a bridge as a team may see them. The result names only accounts that isVisible
// accepts. Problems of the installation keep their check and severity, because they affect every team.
func ForTeam(list []Finding, isVisible func(account string) bool) (visible []Finding) {
	for _, f := range list {
		shown, isShown := f.forTeam(isVisible)
		if isShown && !slices.Contains(visible, shown) {
			visible = append(visible, shown)
		}
	}
	return visible
}

func (f Finding) forTeam(isVisible func(account string) bool) (_ Finding, isShown bool) {
	if !f.IsProblem() {
		return Finding{}, false
	}
	accounts := f.Accounts.Names()
	isAboutAgents := strings.HasPrefix(f.Check, "agents-")
	// A finding can lack its accounts, so the name of the check also counts.
	isAboutAccounts := len(accounts) > 0 || strings.HasPrefix(f.Check, "accounts-")
	if !isAboutAgents && !isAboutAccounts {
		return Finding{Check: f.Check, Level: f.Level, Code: reasoncode.Degraded, Fix: askOperatorFix,
			Text: "the installation has a problem that can affect your accounts"}, true
	}

	own := slices.DeleteFunc(slices.Clone(accounts), func(name string) bool { return !isVisible(name) })
	if len(own) == 0 {
		return Finding{}, false
	}
	// An agent's message can quote its configuration, which may have accounts that the agent does not serve.
	if len(own) == len(accounts) && !isAboutAgents {
		return f, true
	}
	return f.summarizeFor(own), true
}

// summarizeFor returns the finding for some of its accounts, without any text that can name the others.
func (f Finding) summarizeFor(accounts []string) Finding {
	noun := "account "
	if len(accounts) > 1 {
		noun = "accounts "
	}
	condition := cmp.Or(f.Summary, "the check reports "+string(f.Code))

	f.Accounts = NewAccountList(accounts...)
	f.Text = noun + english.List(accounts, maxNamedAccounts) + ": " + condition
	f.Command = "fairlead account show " + shell.Quote(accounts[0])
	if f.Summary == "" {
		f.Fix = "ask an operator if the account does not show the cause"
	}
	return f
}

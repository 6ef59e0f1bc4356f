package doctor

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

// The text of a cause has one of these placeholders.
const namesPlaceholder, accountsPlaceholder = accounthealth.NamesPlaceholder, accounthealth.AccountsPlaceholder

// accountCauses merges the equal findings of different accounts. The zero value is empty.
type accountCauses struct {
	list  []*accountCause
	byKey map[causeKey]*accountCause
	// countByCode has keys without a text.
	countByCode map[causeKey]int
}

// causeKey has neither a fix nor a command, because both can name their account.
type causeKey struct {
	level  Level
	code   reasoncode.Code
	isNote bool
	text   string
}

type accountCause struct {
	finding Finding
	names   []string
}

func (c *accountCauses) add(account string, f Finding) {
	if c.byKey == nil {
		c.byKey = map[causeKey]*accountCause{}
		c.countByCode = map[causeKey]int{}
	}
	code := causeKey{level: f.Level, code: f.Code, isNote: f.IsNote}
	key := code
	key.text = f.Text
	if c.byKey[key] == nil && c.countByCode[code] >= maxCausesPerCode {
		key = code
		f.Text = fmt.Sprintf("other accounts with the reason %s: %s", f.Code, namesPlaceholder)
		f.Fix = "list the accounts to see their problems"
		f.Command = "fairlead account list"
	}

	if c.byKey[key] == nil {
		f.Command = cmp.Or(f.Command, "fairlead account show "+shell.Quote(account))
		c.byKey[key] = &accountCause{finding: f}
		c.list = append(c.list, c.byKey[key])
		c.countByCode[code]++
	}
	cause := c.byKey[key]
	isListed := len(cause.names) > 0 && cause.names[len(cause.names)-1] == account
	if !isListed {
		cause.names = append(cause.names, account)
	}
}

// findings returns one finding for each cause, with the fix of its first account.
func (c *accountCauses) findings() (findings []Finding) {
	for _, cause := range c.list {
		f, names, noun := cause.finding, summarizeNames(cause.names), "account "
		if len(cause.names) > 1 {
			noun = "accounts "
		}
		// The placeholder precedes any text from an agent, which must stay as it is.
		end := strings.Index(f.Text, "}") + 1
		f.Text = strings.NewReplacer(namesPlaceholder, names, accountsPlaceholder, noun+names).Replace(f.Text[:end]) +
			f.Text[end:]
		f.Accounts = problem.NewAccountList(cause.names...)
		findings = append(findings, f)
	}
	return findings
}

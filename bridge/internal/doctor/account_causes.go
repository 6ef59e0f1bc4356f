package doctor

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/problem"
)

// The text of a cause has one of these placeholders, for "a, b" or for "accounts a, b".
const namesPlaceholder, accountsPlaceholder = "{names}", "{accounts}"

// accountCauses merges the equal findings of different accounts. The zero value is empty.
type accountCauses struct {
	list []*accountCause
	// byFinding has keys without a fix, because a fix can name its account. countByCode's keys also have no text.
	byFinding   map[problem.Key]*accountCause
	countByCode map[problem.Key]int
}

type accountCause struct {
	finding Finding
	names   []string
}

func (c *accountCauses) add(account string, f Finding) {
	if c.byFinding == nil {
		c.byFinding, c.countByCode = map[problem.Key]*accountCause{}, map[problem.Key]int{}
	}
	key, code := f, f
	key.Fix, code.Fix, code.Text = "", "", ""
	if c.byFinding[key.Key()] == nil && c.countByCode[code.Key()] >= maxCausesPerCode {
		key, f.Text = code, fmt.Sprintf("other accounts with the reason %s: %s", cmp.Or(f.ProblemCode, f.Code),
			namesPlaceholder)
		f.Fix = `run "fairlead account list" to list them`
	}
	if c.byFinding[key.Key()] == nil {
		c.byFinding[key.Key()] = &accountCause{finding: f}
		c.list = append(c.list, c.byFinding[key.Key()])
		c.countByCode[code.Key()]++
	}
	c.byFinding[key.Key()].names = append(c.byFinding[key.Key()].names, account)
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
		findings = append(findings, f)
	}
	return findings
}

package rolloutview

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const maxNamedBehindMembers = 3

// DescribeBehind returns a text such as "2 clusters behind (a, b): missed deployment/shop/web".
func DescribeBehind(b *adminv1.BehindMembers) string {
	if len(b.GetAccounts()) == 0 {
		return b.GetReason()
	}
	return fmt.Sprintf("%s (%s): %s", SummarizeBehind([]*adminv1.BehindMembers{b}),
		english.List(b.GetAccounts(), maxNamedBehindMembers), b.GetReason())
}

// SummarizeBehind returns a text such as "2 clusters behind", or "" if the list is empty.
func SummarizeBehind(list []*adminv1.BehindMembers) string {
	var parts []string
	behind, unknown := 0, 0
	for _, b := range list {
		switch n := len(b.GetAccounts()); {
		case n == 0:
			parts = append(parts, b.GetReason())
		case b.GetUnknown():
			unknown += n
		default:
			behind += n
		}
	}
	if behind > 0 {
		parts = append(parts, english.Pluralize(behind, "cluster")+" behind")
	}
	if unknown > 0 {
		parts = append(parts, english.Pluralize(unknown, "cluster")+" possibly behind")
	}
	return strings.Join(parts, ", ")
}

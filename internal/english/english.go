// Package english formats counts and lists for messages.
package english

import (
	"fmt"
	"strings"
)

// Pluralize returns a number with its noun, such as "1 account" or "2 accounts". The noun must have a regular plural.
func Pluralize(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// List joins the first maxItems items and counts the others, as in "a, b and 3 more".
func List(items []string, maxItems int) string { return PartialList(items, maxItems, len(items)) }

// PartialList is like List for a list with total items, of which the caller has only the first ones.
func PartialList(items []string, maxItems, total int) string {
	items = items[:min(len(items), maxItems)]
	return AndMore(strings.Join(items, ", "), total-len(items))
}

// AndMore appends the number of omitted items to text, if that number is positive.
func AndMore(text string, omitted int) string {
	if omitted <= 0 {
		return text
	}
	return fmt.Sprintf("%s and %d more", text, omitted)
}

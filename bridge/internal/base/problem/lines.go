package problem

import "strings"

// minChainLength is the number of clauses from which a text is shown as a list.
const minChainLength = 3

// Lines splits a chain of semicolons into its clauses. Checks write no such chains, but they quote agents and
// clusters. Text in quotes or parentheses stays intact.
func Lines(text string) []string {
	if text == "" {
		return nil
	}

	var clauses []string
	var start, depth int
	isQuoted := false
	for i, r := range text {
		if r == '"' {
			isQuoted = !isQuoted
		}
		if isQuoted {
			continue
		}
		switch {
		case r == '(':
			depth++
		case r == ')':
			depth = max(depth-1, 0)
		case depth == 0 && strings.HasPrefix(text[i:], "; "):
			clauses = append(clauses, text[start:i])
			start = i + len("; ")
		}
	}
	clauses = append(clauses, text[start:])

	if len(clauses) < minChainLength {
		return []string{text}
	}
	return clauses
}

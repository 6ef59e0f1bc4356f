// Package shell writes words into commands that people are given to paste. A name is its owner's: it may hold spaces,
// quotes and what a shell would run.
package shell

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

var safeWordPattern = regexp.MustCompile(`^[A-Za-z0-9_./:@%+,-]+$`)

// Word is a text as one word of a command line: as it is where it means nothing to a shell, otherwise quoted. A text
// with characters that a terminal does not show is quoted as Bash, Zsh and ksh read it.
func Word(text string) string {
	switch {
	case safeWordPattern.MatchString(text):
		return text
	case strings.IndexFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) < 0:
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	var b strings.Builder
	for _, r := range text {
		switch {
		case r == '\'' || r == '\\':
			b.WriteString(`\` + string(r))
		case unicode.IsPrint(r):
			b.WriteRune(r)
		default:
			for _, c := range []byte(string(r)) {
				fmt.Fprintf(&b, `\%03o`, c)
			}
		}
	}
	return "$'" + b.String() + "'"
}

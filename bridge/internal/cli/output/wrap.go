package output

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// WrapLastColumn continues the long rows of a formatted table below their last cell. It leaves other text alone, and
// breaks no quoted command, so that both can be copied.
func WrapLastColumn(table string, width int) string {
	lines := strings.Split(table, "\n")
	for i, line := range lines {
		start := strings.LastIndex(line, "  ") + 2
		if start < 2 || strings.HasPrefix(line, " ") || strings.HasPrefix(line, commandLabel+"  ") {
			continue
		}
		if indent := utf8.RuneCountInString(line[:start]); indent <= width/2 {
			lines[i] = line[:start] + strings.Join(wrapWords(line[start:], width-indent),
				"\n"+strings.Repeat(" ", indent))
		}
	}
	return strings.Join(lines, "\n")
}

// wordPattern treats quoted text as part of one word.
var wordPattern = regexp.MustCompile(`(?:"[^"]*"|\S)+`)

func wrapWords(text string, width int) (lines []string) {
	for _, word := range wordPattern.FindAllString(text, -1) {
		if last := len(lines) - 1; last >= 0 && utf8.RuneCountInString(lines[last]+word) < width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}

// Truncate shortens text to at most width characters.
func Truncate(text string, width int) string {
	if runes := []rune(text); len(runes) > width {
		return string(runes[:width-1]) + "…"
	}
	return text
}

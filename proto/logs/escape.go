package logs

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// escaping escapes what slog's handlers leave in a line although a terminal obeys it or turns text around: DEL, the
// controls beyond ASCII, marks of direction. Such characters stand only in texts, where JSON reads the escape back.
type escapingWriter struct{ out io.Writer }

// Write takes one line.
func (e escapingWriter) Write(line []byte) (int, error) {
	text := strings.TrimSuffix(string(line), "\n")
	if strings.IndexFunc(text, needsEscape) < 0 {
		return e.out.Write(line)
	}
	if _, err := io.WriteString(e.out, escapeControlChars(text)+"\n"); err != nil {
		return 0, err
	}
	return len(line), nil
}

func needsEscape(r rune) bool {
	return r != utf8.RuneError && !unicode.IsPrint(r) && !unicode.Is(unicode.Zs, r)
}

func escapeControlChars(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case !needsEscape(r):
			b.WriteRune(r)
		case r > 0xffff:
			high, low := (r-0x10000)>>10+0xd800, (r-0x10000)&0x3ff+0xdc00
			fmt.Fprintf(&b, `\u%04x\u%04x`, high, low)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	return b.String()
}

// JSON is a JSON document that says the same and steers no terminal that shows it: what is not ASCII stands only in its
// texts.
func JSON(document []byte) []byte {
	lines := strings.Split(string(document), "\n")
	for i, line := range lines {
		lines[i] = escapeControlChars(line)
	}
	return []byte(strings.Join(lines, "\n"))
}

// Legible is a text of several lines for a terminal, without what steers it: clusters, databases and files have their
// say in what a program ends with.
func Legible(text string) string {
	lines := strings.Split(strings.ReplaceAll(text, "\r\n", "\n"), "\n")
	for i, line := range lines {
		lines[i] = escapeControlChars(strings.ReplaceAll(line, "\t", " "))
	}
	return strings.Join(lines, "\n")
}

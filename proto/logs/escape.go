package logs

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// escapingWriter escapes the characters that slog's handlers pass through but that can control a terminal or reorder
// text: DEL, non-ASCII control characters and bidirectional marks. They occur only inside strings, so the escaped JSON
// decodes to the same values.
type escapingWriter struct{ out io.Writer }

// Write escapes and writes one line.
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

// JSON returns an equivalent JSON document that is safe to print on a terminal. Escaping preserves the meaning, because
// non-ASCII characters occur only inside strings.
func JSON(document []byte) []byte {
	lines := strings.Split(string(document), "\n")
	for i, line := range lines {
		lines[i] = escapeControlChars(line)
	}
	return []byte(strings.Join(lines, "\n"))
}

// EscapeControlCharacters escapes terminal control characters in multiline text. Use it for error messages, which may
// contain untrusted text from clusters, databases or files.
func EscapeControlCharacters(text string) string {
	lines := strings.Split(strings.ReplaceAll(text, "\r\n", "\n"), "\n")
	for i, line := range lines {
		lines[i] = escapeControlChars(strings.ReplaceAll(line, "\t", " "))
	}
	return strings.Join(lines, "\n")
}

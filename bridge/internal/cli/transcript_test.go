package cli

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

var update = flag.Bool("update", false, "write the transcripts of testdata/doctor.md")

// transcriptFileMu protects testdata/doctor.md, which parallel tests rewrite with -update.
var transcriptFileMu sync.Mutex

// transcripts collects CLI output for testdata/doctor.md.
type transcripts struct{ text strings.Builder }

// normalizers replace the values that vary between runs. They are applied in order.
var normalizers = []struct {
	pattern *regexp.Regexp
	replace func(string) string
}{
	{regexp.MustCompile(`/\S*/Test[^\s,:)"]*`), func(path string) string {
		return strings.Replace(filepath.Base(path), "bridge.yml", "fairlead-bridge.yml", 1)
	}},
	{regexp.MustCompile(`127\.0\.0\.1:\d+/\w+`), func(string) string { return "mysql:3306/clouddriver" }},
	{regexp.MustCompile(`dial tcp 127\.0\.0\.1:\d+`), func(string) string { return "dial tcp 10.0.0.7" }},
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), func(string) string { return "bridges.example.com:9091" }},
	{regexp.MustCompile(`'?\bu[a-z2-7]{10}\b'?`), func(user string) string {
		if user == "unreachable" { // This word looks like a generated database user.
			return user
		}
		return "fairlead"
	}},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\dZ?`), func(string) string { return "2026-11-02T08:00:00Z" }},
	{regexp.MustCompile(`\b(\d+h)?(\d+m)?\d+(\.\d+)?(ms|s)\b`), func(d string) string {
		if strings.Contains(d, "h") || strings.Contains(d, "59m") {
			return "1h0m0s"
		}
		return "1s"
	}},
	{regexp.MustCompile(`\bID [0-9a-f]{8}`), func(string) string { return "ID 1a2b3c4d" }},
	{regexp.MustCompile(`\b[0-9a-f]{12} for `), func(string) string { return "12ab34cd56ef for " }},
	{regexp.MustCompile(`sha256:[0-9a-f]{8,}`), func(string) string { return "sha256:…" }},
}

// add records a command and its output.
func (n *transcripts) add(name, args, out string, code int) {
	text := fmt.Sprintf("$ fairlead doctor %s\n%s", args, out)
	for _, s := range normalizers {
		text = s.pattern.ReplaceAllStringFunc(text, s.replace)
	}
	text = strings.ReplaceAll(strings.TrimRight(text, "\n"), "doctor \n", "doctor\n")
	fmt.Fprintf(&n.text, "**%s**\n\n    %s\n    $ echo $?\n    %d\n\n", name,
		strings.ReplaceAll(strings.ReplaceAll(text, "\n", "\n    "), "    \n", "\n"), code)
}

// compare checks the recorded output against a section of the golden file. With -update, it rewrites the section.
func (n *transcripts) compare(t *testing.T, section string) {
	t.Helper()
	transcriptFileMu.Lock()
	defer transcriptFileMu.Unlock()

	const file = "testdata/doctor.md"
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	from, to := "<!-- "+section+": written by a test (-update) -->\n\n", "<!-- end of "+section+" -->"
	before, rest, found := strings.Cut(string(content), from)
	current, after, closed := strings.Cut(rest, to)
	switch {
	case !found || !closed:
		t.Errorf("%s has no section %q", file, section)
	case current == n.text.String():
	case *update:
		if err := os.WriteFile(file, []byte(before+from+n.text.String()+to+after), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s differs from the actual output (go test ./bridge/internal/cli -run Doctor -update):\n%s",
			file, n.text.String())
	}
}

func TestDoctor_ManualExampleMatchesTranscript(t *testing.T) {
	page, err := os.ReadFile("../../../docs/guides/troubleshoot.md")
	if err != nil {
		t.Fatal(err)
	}
	all, err := os.ReadFile("testdata/doctor.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(page), "    $ fairlead doctor ")
	example, _, ended := strings.Cut(example, "    $ echo $?\n    6\n")
	if !ended || !strings.Contains(string(all), "    $ fairlead doctor "+example+"    $ echo $?\n    6\n") {
		t.Errorf("docs/guides/troubleshoot.md shows output that fairlead doctor does not print:\n%s", example)
	}
}

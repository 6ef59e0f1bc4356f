package install

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

const quickstartPage = "docs/guides/new-spinnaker.md"

// pageStep is a block of commands, and the indented output that directly follows it.
type pageStep struct{ commands, output string }

func readQuickstart(t *testing.T) (steps []pageStep) {
	t.Helper()
	text := readFile(t, filepath.Join("../..", quickstartPage))
	blocks, err := runnableBlocks(quickstartPage, text)
	must.NoError(t, err)
	indented := regexp.MustCompile(`^(\n|    .*\n)*`)
	for _, block := range blocks {
		_, text, _ = strings.Cut(text, block+"```\n")
		steps = append(steps, pageStep{block, strings.TrimSpace(indented.FindString(text))})
	}
	return steps
}

// findMissingLine returns the first line of want that got does not have in the same order, or "". Spacing is ignored,
// and "..." stands for any text in a line.
func findMissingLine(want, got string) string {
	for line := range strings.Lines(want) {
		line = strings.Join(strings.Fields(line), " ")
		if line == "" || line == "..." {
			continue
		}
		pattern := strings.NewReplacer(`\.\.\.`, ".*", " ", " +").Replace(regexp.QuoteMeta(line))
		match := regexp.MustCompile(`(?m)^ *` + pattern + ` *$`).FindStringIndex(got)
		if match == nil {
			return line
		}
		got = got[match[1]:]
	}
	return ""
}

func TestFindMissingLine(t *testing.T) {
	for want, missing := range map[string]string{
		"demo Healthy ...\n...\nTERMINAL": "",
		"SUCCEEDED":                       "SUCCEEDED",
		"demo Healthy":                    "demo Healthy",
		"TERMINAL\ndemo ...":              "demo ...",
	} {
		if got := findMissingLine(want, "demo   Healthy  4s\nTERMINAL\n"); got != missing {
			t.Errorf("%q: got %q, want %q", want, got, missing)
		}
	}
}

func TestQuickstartPage_ShowsOutputOfEveryStep(t *testing.T) {
	steps := readQuickstart(t)
	if want := strings.Count(readFile(t, filepath.Join("../..", quickstartPage)), "```sh"); len(steps) != want ||
		want == 0 {
		t.Errorf("the test runs %d of the page's %d blocks", len(steps), want)
	}
	for _, step := range steps {
		if step.output == "" {
			t.Errorf("no output follows:\n%s", step.commands)
		}
	}
}

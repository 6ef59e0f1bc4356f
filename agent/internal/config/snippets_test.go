package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestLoad_AcceptsDocumentationSnippets loads the configuration examples from the manual.
func TestLoad_AcceptsDocumentationSnippets(t *testing.T) {
	count := 0
	for _, page := range []string{"reference/accounts.md", "reference/credentials.md"} {
		content, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", page))
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range configSnippets(string(content)) {
			if !strings.HasPrefix(block, "kubernetes:") && !strings.HasPrefix(block, "secrets:") {
				continue
			}
			count++
			e := newFixture(t)
			e.writeFile("opt/fairlead/kubeconfigs/prod-eu", "")
			c, err := e.load(strings.ReplaceAll(block, "/opt/fairlead", "ROOT/opt/fairlead"))
			if err != nil || len(c.Refused) > 0 || len(c.Accounts) == 0 || len(c.Notes) > 0 {
				t.Errorf("%s\n%s\n%v %+v", page, block, err, c)
			}
		}
	}
	if count < 7 {
		t.Errorf("only %d snippets", count)
	}
}

// configSnippets returns a page's code blocks. It expands each bare kubeconfigFile line into a complete configuration.
func configSnippets(page string) (all []string) {
	for _, block := range indentedBlocks(page) {
		if !strings.HasPrefix(block, "kubeconfigFile:") {
			all = append(all, block)
			continue
		}
		for line := range strings.Lines(block) {
			all = append(all, "kubernetes:\n  accounts:\n    - name: prod-eu\n      "+line)
		}
	}
	return all
}

// indentedBlocks returns a page's indented code blocks.
func indentedBlocks(page string) []string {
	var all []string
	var block strings.Builder
	for line := range strings.Lines(page + "\nend\n") {
		if code, ok := strings.CutPrefix(line, "    "); ok {
			block.WriteString(code)
			continue
		}
		if block.Len() > 0 {
			all = append(all, block.String())
			block.Reset()
		}
	}
	return all
}

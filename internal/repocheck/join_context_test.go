package repocheck_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	lineContinuationPattern = regexp.MustCompile(`([|\\])\n[ \t#]+`)
	exportedJoinPattern     = regexp.MustCompile(`agent join .*--export`)
	kubectlApplyPattern     = regexp.MustCompile("kubectl [^|`\n]*(apply|create) [^|`\n]*-[fk] [^|`\n]*")
	helmInstallPattern      = regexp.MustCompile("helm [^`\n]*\\binstall [^`\n]*fairlead-agent[^`\n]*")
	helmUninstallPattern    = regexp.MustCompile("helm uninstall (--|RELEASE|fairlead-agent)[^`\n]*")
)

// findJoinsWithoutContext returns the commands in text that install an agent in the current context, or
// uninstall the one that is there.
func findJoinsWithoutContext(text string) (found []string) {
	text = lineContinuationPattern.ReplaceAllString(text, "$1 ")
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		for _, command := range kubectlApplyPattern.FindAllString(paragraph, -1) {
			before, _, _ := strings.Cut(paragraph, command)
			appliesJoin := exportedJoinPattern.MatchString(before) || strings.Contains(command, "agent.yaml")
			if appliesJoin && !strings.Contains(command, "--context") {
				found = append(found, command)
			}
		}
	}
	helmCommands := append(helmInstallPattern.FindAllString(text, -1), helmUninstallPattern.FindAllString(text, -1)...)
	for _, command := range helmCommands {
		if !strings.Contains(command, "--kube-context") {
			found = append(found, command)
		}
	}
	return found
}

func TestFindJoinsWithoutContext(t *testing.T) {
	for text, want := range map[string]int{
		"fairlead agent join --export | kubectl apply -f -":                    1,
		"fairlead --context a agent join \\\n --export |\n kubectl apply -f -": 1,
		"fairlead agent join --export >a.yml\nkubectl -n a apply -f a.yml":     1,
		"kubectl apply -f agent.yaml":                                          1,
		"helm upgrade --install a charts/fairlead-agent":                       1,
		"helm uninstall fairlead-agent -n fairlead":                            1,
		"helm install a charts/fairlead-agent \\\n --kube-context a":           0,
		"fairlead agent join --export | kubectl --context a apply -f -":        0,
		"kubectl apply -k fairlead-install\nfairlead agent join --export":      0,
	} {
		if got := findJoinsWithoutContext(text); len(got) != want {
			t.Errorf("%q: got %q, want %d commands", text, got, want)
		}
	}
}

// The CLI finds the bridge through the current context, so an example without a context installs the agent in
// Spinnaker's own cluster. Package join tests the generated scripts.
func TestJoinExamples_NameTheirContext(t *testing.T) {
	skipped := []string{".git", "bin", "dist", "node_modules", "testdata"}
	extensions := []string{".md", ".go", ".html", ".txt", ".tpl", ".yml", ".yaml"}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains(skipped, entry.Name()) {
			return filepath.SkipDir
		}
		if !slices.Contains(extensions, filepath.Ext(path)) || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		content, err := os.ReadFile(path)
		for _, command := range findJoinsWithoutContext(string(content)) {
			t.Errorf("%s: add the target cluster's context to: %s", path, command)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

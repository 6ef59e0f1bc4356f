package repocheck_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// testReferencePattern matches a package and a test name in integration/field-bugs.md.
var testReferencePattern = regexp.MustCompile("`([a-z][a-z0-9/-]*)` (?:`(\\w+)`|\"([^\"]+)\")")

func TestFieldBugs_ReferencedTestsExist(t *testing.T) {
	content, err := os.ReadFile(root + "/integration/field-bugs.md")
	if err != nil {
		t.Fatal(err)
	}
	sources := map[string]string{}
	references := 0
	for number, line := range strings.Split(string(content), "\n") {
		if !strings.HasPrefix(line, "| ") || strings.HasPrefix(line, "| what went") ||
			strings.HasPrefix(line, "| case ") {
			continue
		}
		found := testReferencePattern.FindAllStringSubmatch(line, -1)
		if len(found) == 0 {
			t.Errorf("line %d names no test", number+1)
		}
		for _, f := range found {
			references++
			dir, name, subtest := filepath.Join(root, f[1]), f[2], f[3]
			if _, ok := sources[dir]; !ok {
				sources[dir] = testSources(t, dir)
			}
			if !testExists(dir, sources[dir], name, subtest) {
				t.Errorf("line %d: %s has no test %q", number+1, f[1], name+subtest)
			}
		}
	}
	if references < 60 {
		t.Errorf("only %d names were found", references)
	}
}

func testExists(dir, source, name, subtest string) bool {
	if subtest != "" {
		return strings.Contains(source, `"`+subtest+`"`)
	}
	if strings.Contains(source, "\nfunc "+name+"(") {
		return true
	}
	_, err := os.Stat(filepath.Join(dir, "testdata", name+".txt"))
	return err == nil
}

func testSources(t *testing.T, dir string) string {
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil || len(files) == 0 {
		t.Errorf("%s: no tests (%v)", dir, err)
	}
	var all strings.Builder
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(content)
	}
	return all.String()
}

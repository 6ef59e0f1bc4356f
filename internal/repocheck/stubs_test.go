package repocheck_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/generated"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const (
	printedLinksFile = "testdata/printed-links.txt"
	stubPrefix       = "This page has moved to "
)

// isStub reports whether a page only forwards its readers to other pages.
func isStub(text string) bool { return strings.HasPrefix(text, stubPrefix) }

// stub is the page at an old address.
type stub struct {
	// links lead to the subjects of the whole page.
	links []string
	// sections has a sentence for each old anchor.
	sections []string
}

func (s *stub) String() string {
	text := stubPrefix + strings.Join(s.links, " and ") + ".\n"
	if len(s.sections) > 0 {
		text += strings.Join(s.sections, " ") + "\n"
	}
	return text
}

func TestLinks_KeepThoseThatReleasesPrint(t *testing.T) {
	stubs := buildStubs(t)
	for page, s := range stubs {
		if len(s.links) == 0 {
			t.Errorf("%s has anchors of %s, but no line for the page itself", printedLinksFile, page)
			continue
		}
		file := filepath.Join(manual, page)
		if content, err := os.ReadFile(file); err == nil && !isStub(string(content)) {
			t.Errorf("%s says that %s has moved, but it is a current page", printedLinksFile, page)
			continue
		}
		if *update {
			must.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		}
		generated.Check(t, file, s.String(), *update)
	}

	must.NoError(t, fs.WalkDir(os.DirFS(manual), ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(page) != ".md" {
			return err
		}
		content, err := os.ReadFile(filepath.Join(manual, page))
		if isStub(string(content)) && stubs[page] == nil {
			t.Errorf("%s is a stub that %s does not list", page, printedLinksFile)
		}
		return err
	}))
}

// buildStubs returns the stubs that the printed links need, by page. It checks that every current address exists.
func buildStubs(t *testing.T) map[string]*stub {
	t.Helper()
	table, err := os.ReadFile(printedLinksFile)
	must.NoError(t, err)

	stubs := map[string]*stub{}
	for line := range strings.Lines(string(table)) {
		addresses := strings.Fields(line)
		if len(addresses) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		printed, targets := addresses[0], addresses[1:]
		if len(targets) == 0 {
			readTitle(t, printed)
			continue
		}

		page, anchor, _ := strings.Cut(printed, "#")
		var links []string
		for _, target := range targets {
			toManual := strings.Repeat("../", strings.Count(page, "/"))
			links = append(links, fmt.Sprintf("[%s](%s%s)", readTitle(t, target), toManual, target))
		}
		if stubs[page] == nil {
			stubs[page] = &stub{}
		}
		s := stubs[page]
		if anchor == "" {
			s.links = links
		} else {
			sentence := fmt.Sprintf("<a id=%q></a>See also %s.", anchor, strings.Join(links, " and "))
			s.sections = append(s.sections, sentence)
		}
	}
	return stubs
}

// readTitle returns the heading at an address in the manual, or else the title of its page. It fails the test unless
// the address is in a current page.
func readTitle(t *testing.T, address string) string {
	t.Helper()
	page, anchor, _ := strings.Cut(address, "#")
	content, err := os.ReadFile(filepath.Join(manual, page))
	must.NoError(t, err)
	text := string(content)
	headings := headingPattern.FindAllStringSubmatch(text, -1)
	if isStub(text) || len(headings) == 0 {
		t.Fatalf("%s: %s is not a current page", printedLinksFile, page)
	}
	if anchor != "" && !pageAnchors(text)[anchor] {
		t.Errorf("%s: %s has no anchor %q", printedLinksFile, page, anchor)
	}

	for _, heading := range headings {
		if headingAnchor(heading[1]) == anchor {
			return heading[1]
		}
	}
	return headings[0][1]
}

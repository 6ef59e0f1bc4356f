package repocheck_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"
)

var (
	linkPattern    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	headingPattern = regexp.MustCompile(`(?m)^#+ (.*)$`)
	anchorPattern  = regexp.MustCompile(`<a id="([^"]+)">`)
	// docReferencePattern matches references to documentation pages in source code and manifests.
	docReferencePattern = regexp.MustCompile(`\bdocs/([a-zA-Z/-]+\.md)(?:#([a-z0-9-]+))?`)
	// recordingPattern matches the paths of files that an earlier release wrote.
	recordingPattern = regexp.MustCompile(`/testdata/.*(\d+\.\d+\.\d+|e9634e3)/`)
)

// This test checks the relative links in every Markdown file, and the pages that source code and manifests refer to.
func TestLinks_ResolveToFilesAndHeadings(t *testing.T) {
	pages, sources, links := map[string]string{}, map[string]string{}, 0
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && path != root && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "node_modules") {
			return filepath.SkipDir
		}
		contents := sources
		switch filepath.Ext(path) {
		case ".md":
			contents = pages
		case ".go", ".java", ".yml", ".yaml", ".tpl", ".html", ".ts", ".tsx", ".proto":
		default:
			if entry.Name() != "Makefile" && entry.Name() != "NOTES.txt" {
				return nil
			}
		}
		content, err := os.ReadFile(path)
		contents[path] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for page, text := range pages {
		for _, found := range linkPattern.FindAllStringSubmatch(text, -1) {
			if strings.Contains(found[1], "://") {
				continue
			}
			links++
			file, fragment, _ := strings.Cut(found[1], "#")
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %s: there is no such file", page, found[1])
			} else if fragment != "" && !pageAnchors(pages[target])[fragment] {
				t.Errorf("%s: %s: there is no such heading", page, found[1])
			}
		}
	}
	for source, text := range sources {
		if recordingPattern.MatchString(filepath.ToSlash(source)) {
			continue
		}
		for _, found := range docReferencePattern.FindAllStringSubmatch(text, -1) {
			page, ok := pages[filepath.Join(manual, found[1])]
			if !ok || found[2] != "" && !pageAnchors(page)[found[2]] {
				t.Errorf("%s names %s, which is not there", source, found[0])
			}
		}
	}
	if links < 150 {
		t.Errorf("only %d links are found", links)
	}
}

// pageAnchors returns a page's explicit anchors and the anchors that GitHub generates for its headings.
func pageAnchors(text string) map[string]bool {
	list := map[string]bool{}
	for _, a := range anchorPattern.FindAllStringSubmatch(text, -1) {
		list[a[1]] = true
	}
	for _, h := range headingPattern.FindAllStringSubmatch(text, -1) {
		list[headingAnchor(h[1])] = true
	}
	return list
}

// headingAnchor returns the anchor that GitHub generates for a heading.
func headingAnchor(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-', r == '_', unicode.IsLetter(r), unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)
}

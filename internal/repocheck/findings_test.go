package repocheck_test

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

var findingLiteralPattern = regexp.MustCompile(`\b(problem|doctor|adminv1)\.Finding\{`)

// Texts are assembled from several literals, so a single semicolon in each can add up to a chain.
func TestFindings_HaveNoSemicolons(t *testing.T) {
	must.NoError(t, filepath.WalkDir(root+"/bridge/internal", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		isCheck := filepath.Base(filepath.Dir(path)) == "doctor"
		if isCheck || findingLiteralPattern.Match(source) {
			rejectSemicolons(t, path, source)
		}
		return err
	}))
}

func rejectSemicolons(t *testing.T, path string, source []byte) {
	file := token.NewFileSet().AddFile(path, -1, len(source))
	var s scanner.Scanner
	s.Init(file, source, nil, 0)
	for position, kind, text := s.Scan(); kind != token.EOF; position, kind, text = s.Scan() {
		if kind == token.STRING && strings.Contains(text, "; ") {
			t.Errorf("%s: write one sentence, and put the command in Finding.Command: %s", file.Position(position), text)
		}
	}
}

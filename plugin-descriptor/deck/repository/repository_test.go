package repository

import (
	"archive/zip"
	"bytes"
	"crypto/sha512"
	"encoding/json"
	"fmt"
	"io/fs"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

type indexEntry struct{ Version, URL, SHA512Sum string }

func build(t *testing.T, script string) (entry indexEntry, bundle []byte) {
	t.Helper()
	files, err := Files([]byte(script))
	must.NoError(t, err)
	var index []struct{ Releases []indexEntry }
	must.NoError(t, json.Unmarshal(files[IndexFile], &index))
	entry = index[0].Releases[0]
	return entry, files[entry.URL]
}

func TestFiles_ListsABundleWithTheScript(t *testing.T) {
	entry, content := build(t, "script")
	if got := fmt.Sprintf("%x", sha512.Sum512(content)); got != entry.SHA512Sum {
		t.Errorf("the bundle has checksum %s, want %s", got, entry.SHA512Sum)
	}
	for _, name := range []string{"deck.zip", "index.js"} {
		archive, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
		must.NoError(t, err)
		content, err = fs.ReadFile(archive, name)
		must.NoError(t, err)
	}
	if string(content) != "script" {
		t.Errorf("index.js = %q", content)
	}
}

func TestFiles_ChangesTheVersionOnlyWithTheScript(t *testing.T) {
	first, _ := build(t, "a")
	if same, _ := build(t, "a"); same != first {
		t.Errorf("one script gave %v and %v", first, same)
	}
	if other, _ := build(t, "b"); other.Version == first.Version {
		t.Errorf("two scripts have version %s", first.Version)
	}
}

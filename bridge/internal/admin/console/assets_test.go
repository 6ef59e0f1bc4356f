package console

import (
	"testing"
	"testing/fstest"
)

func TestAssets_BundleSharedFileFirst(t *testing.T) {
	files := fstest.MapFS{}
	for _, name := range []string{"a.css", "console.css", "z.css", "a.js", "console.js", "icon.svg"} {
		files["static/"+name] = &fstest.MapFile{Data: []byte(name)}
	}
	before := newAssets(files)
	for name, want := range map[string]string{
		"console.css": "console.css\na.css\nz.css\n",
		"console.js":  "console.js\na.js\n",
	} {
		if got := string(before.bundles[name]); got != want {
			t.Errorf("%s = %q, want %q", name, got, want)
		}
	}
	files["static/z.css"].Data = []byte("changed")
	if newAssets(files).hash == before.hash {
		t.Error("the hash does not depend on a page's style sheet")
	}
}

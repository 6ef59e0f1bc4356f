package console

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"time"
)

// assets are the style sheet and the script that every page loads.
type assets struct {
	// bundles maps "console.css" and "console.js" to the content of all static files with the same extension.
	bundles map[string][]byte
	// hash is a hash of the bundles. It is part of their URLs, so browsers reload them after an upgrade.
	hash string
}

func newAssets(files fs.FS) assets {
	a := assets{bundles: map[string][]byte{}}
	sum := sha256.New()
	for _, name := range []string{"console.css", "console.js"} {
		a.bundles[name] = concatenateStatic(files, name)
		sum.Write(a.bundles[name])
	}
	a.hash = hex.EncodeToString(sum.Sum(nil)[:6])
	return a
}

// concatenateStatic returns the static file named first, followed by the other static files with its extension in
// alphabetical order. The rules of a page therefore override the shared rules. Scripts share one scope, so each script
// must wrap its code in a function.
func concatenateStatic(files fs.FS, first string) []byte {
	first = "static/" + first
	names, _ := fs.Glob(files, "static/*"+path.Ext(first)) // The pattern is valid.
	names = slices.DeleteFunc(names, func(name string) bool { return name == first })
	var bundle []byte
	for _, name := range slices.Insert(names, 0, first) {
		content, _ := fs.ReadFile(files, name) // Embedded files are always readable.
		bundle = append(append(bundle, content...), '\n')
	}
	return bundle
}

func (c *Console) handleStatic(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("v") == c.assets.hash {
		w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	name := r.PathValue("file")
	if bundle, found := c.assets.bundles[name]; found {
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(bundle))
		return
	}
	http.ServeFileFS(w, r, embeddedFiles, "static/"+name)
}

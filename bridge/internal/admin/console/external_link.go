package console

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"path"
	"slices"
)

// startsDryRun reports whether opening a page may start audited dry runs in many clusters. Another site must not be
// able to cause that in the user's name.
func startsDryRun(page *url.URL) bool {
	return slices.Contains([]string{"drift", "sync", "rollback"}, path.Base(path.Clean(page.Path)))
}

// isExternalDryRun reports whether another origin has sent the browser to a page that starts dry runs.
func isExternalDryRun(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	return (site == "cross-site" || site == "same-site") && startsDryRun(r.URL)
}

// writeContinuePage shows a link to a page of the console, which only the user can follow.
func writeContinuePage(w http.ResponseWriter, target string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprintf(w, `<!doctype html><html lang="en"><meta name="color-scheme" content="light dark">`+
		`<meta name="viewport" content="width=device-width"><title>Fairlead</title><main><h1>Start a dry run?</h1>`+
		`<p>The page <code>%[1]s</code> starts a dry run in your name in each cluster of a group. It changes nothing.`+
		`<p><a href="%[1]s">Continue</a></main></html>`, html.EscapeString(target))
}

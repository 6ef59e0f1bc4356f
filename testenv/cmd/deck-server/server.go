package main

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
)

// contentSecurityPolicy blocks only other origins.
const contentSecurityPolicy = "default-src 'self' 'unsafe-inline' 'unsafe-eval' data: blob:"

const localSettings = `Object.assign(window.spinnakerSettings, {
  gateUrl: location.origin + "/gate", authEnabled: true, authEndpoint: location.origin + "/gate/auth/user",
  checkForUpdates: false, defaultTimeZone: "UTC",
});
window.spinnakerSettings.feature.fiatEnabled = %t;
`

type server struct {
	htmlDir, jqueryDir string
	gate               *url.URL
	defaultUser        string
	hasFiat            bool
}

func (s *server) routes() http.Handler {
	gate := http.StripPrefix("/gate", &httputil.ReverseProxy{Rewrite: s.rewriteGateRequest})
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServer(http.Dir(s.htmlDir)))
	mux.Handle("/jquery/", http.StripPrefix("/jquery", http.FileServer(http.Dir(s.jqueryDir))))
	mux.HandleFunc("/{$}", s.serveIndex)
	mux.HandleFunc("/settings-local.js", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/javascript")
		_, _ = fmt.Fprintf(w, localSettings, s.hasFiat)
	})
	mux.Handle("/gate/", gate)
	mux.HandleFunc("/gate/plugins/deck/plugin-manifest.json", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		if pageQuery(r).Get("plugin") != "off" {
			gate.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprint(w, "[]")
	})
	return mux
}

func (s *server) serveIndex(w http.ResponseWriter, _ *http.Request) {
	page, err := os.ReadFile(filepath.Join(s.htmlDir, "index.html"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Security-Policy", contentSecurityPolicy)
	_, _ = w.Write(bytes.ReplaceAll(page, []byte("https://code.jquery.com/"), []byte("/jquery/")))
}

func (s *server) rewriteGateRequest(r *httputil.ProxyRequest) {
	// Deck starts pipelines through Echo, which the environment does not run. Gate's older route takes the same
	// request, and calls Orca directly.
	if pipeline, ok := strings.CutPrefix(r.Out.URL.Path, "/pipelines/v2/"); ok {
		r.Out.URL.Path, r.Out.URL.RawPath = "/pipelines/"+pipeline, ""
	}
	r.SetURL(s.gate)
	r.Out.Host = r.In.Host
	// A session in Gate would take precedence over the header.
	r.Out.Header.Del("Cookie")
	r.Out.Header.Set("X-Spinnaker-User", cmp.Or(pageQuery(r.In).Get("user"), s.defaultUser))
}

// pageQuery returns the query of the page that sent a request. Deck's router changes only the fragment, so the query
// lasts as long as the tab. Unlike a cookie, it can differ between tabs.
func pageQuery(r *http.Request) url.Values {
	page, err := url.Parse(r.Referer())
	if err != nil {
		return nil
	}
	return page.Query()
}

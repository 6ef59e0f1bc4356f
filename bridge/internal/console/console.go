// Package console is the fleet in a browser: pages that each bridge serves beside its admin API.
//
// Invariants:
//   - the console knows nothing by itself: all that it shows and does goes through the admin API of its bridge, as the
//     person who is logged in, with the roles, the errors and the audit trail of that API;
//   - nothing is kept here: a session is a sealed cookie, good at every bridge that has the key;
//   - pages work without scripts; the script only brings them up to date, row by row;
//   - every text of agents, clusters and people is text: no template takes markup from Go but for prose.
package console

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"errors"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"runtime/debug"
	"strings"
	"sync/atomic"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/api/admin"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// Path is where the console is.
const Path = "/console/"

//go:embed templates static
var files embed.FS

// Sealer is the key that all bridges of an install have (identity.Key).
type Sealer interface {
	Seal(name string, secret []byte) ([]byte, error)
	Open(name string, sealed []byte) ([]byte, error)
}

// Options is what a Console is made of.
type Options struct {
	// Bridge and Version are those of this process.
	Bridge, Version string
	// NoAgentReason returns why no connected agent can serve a dynamic account, or "" if an agent can.
	NoAgentReason func(account, zone string) string
	Key           Sealer
	Log           *slog.Logger
}

// Console makes the pages.
type Console struct {
	o     Options
	door  admin.Door
	api   adminv1connect.AdminServiceClient
	pages map[string]*template.Template
	// assets is a hash of what browsers keep: another version has other addresses.
	assets string
	// latest is what was last known of all accounts.
	latest atomic.Pointer[accountsThen]
}

// New makes the console behind a door.
func New(o Options, door admin.Door) *Console {
	c := &Console{o: o, door: door, api: door.API(), pages: map[string]*template.Template{}}
	sum := sha256.New()
	for _, name := range []string{"console.css", "console.js"} {
		content, _ := files.ReadFile("static/" + name) // it is embedded
		sum.Write(content)
	}
	c.assets = hex.EncodeToString(sum.Sum(nil)[:6])
	names, _ := fs.Glob(files, "templates/*.html")
	for _, name := range names {
		name = strings.TrimSuffix(strings.TrimPrefix(name, "templates/"), ".html")
		if name != "layout" && name != "parts" {
			c.pages[name] = template.Must(template.New("layout.html").Funcs(functions).ParseFS(files,
				"templates/layout.html", "templates/parts.html", "templates/"+name+".html"))
		}
	}
	return c
}

// Handler serves everything below Path.
func (c *Console) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+Path+"static/{file}", c.static)
	mux.HandleFunc("GET "+Path+"login", c.showLogin)
	mux.HandleFunc("POST "+Path+"login", c.login)
	mux.HandleFunc("POST "+Path+"logout", c.logout)
	for pattern, page := range c.routes() {
		method, path, _ := strings.Cut(pattern, " ")
		mux.HandleFunc(method+" "+Path+path, c.inside(page))
	}
	mux.HandleFunc(Path, c.inside(func(*visit) error {
		return connect.NewError(connect.CodeNotFound, errors.New("this page does not exist"))
	}))
	// What changes something must come from a page of this host; the cookie does not travel otherwise either.
	own := http.NewCrossOriginProtection()
	own.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.o.Log.Warn("request rejected", "path", r.URL.Path, "remote", r.RemoteAddr, "reason",
			"cross-origin request")
		http.Error(w, "cross-origin request rejected; nothing was changed", http.StatusForbidden)
	}))
	return c.shielded(own.Handler(mux))
}

// routes are the pages for people who are logged in.
func (c *Console) routes() map[string]func(*visit) error {
	return map[string]func(*visit) error{
		"GET {$}":                       c.fleet,
		"GET accounts":                  c.accounts,
		"GET accounts/{name}":           c.account,
		"GET accounts/{name}/{action}":  c.confirm,
		"POST accounts/{name}/{action}": c.act,
		"GET operations":                c.operations,
		"GET operations/{id}":           c.operation,
		"GET applications":              c.applications,
		"GET applications/{name}":       c.application,
		"GET groups":                    c.groups,
		"GET groups/{name}":             c.group,
		"POST groups/{name}/lacking":    c.lacking,
		"POST groups/{name}/sync":       c.sync,
		"POST groups/{name}/delete":     c.deleteGroup,
		"GET set-group":                 c.showSetGroup,
		"POST set-group":                c.setGroup,
		"GET join":                      c.showJoin,
		"POST join":                     c.join,
		"GET join/arrival":              c.arrival,
		"GET join/kubeconfig":           c.showGive,
		"POST join/kubeconfig":          c.check,
		"POST join/kubeconfig/store":    c.give,
	}
}

// shielded has browsers take nothing from elsewhere, run nothing that stands in a page, and show no page in another.
func (c *Console) shielded(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "+
			"connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
		h.Set("X-Frame-Options", "DENY")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		r.Body = &form{ReadCloser: http.MaxBytesReader(w, r.Body, limits.FormBytes), all: r.Body}
		next.ServeHTTP(w, r)
	})
}

// form is a body with a limit. Browsers read an answer only once they have sent everything, so what is beyond the limit
// is read too, and thrown away.
type form struct {
	io.ReadCloser

	all io.Reader
}

func (f *form) Read(p []byte) (int, error) {
	n, err := f.ReadCloser.Read(p)
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		// Beyond that the browser says that the connection broke.
		_, _ = io.CopyN(io.Discard, f.all, limits.RequestBytes)
	}
	return n, err
}

func (c *Console) static(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("v") == c.assets {
		w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	http.ServeFileFS(w, r, files, "static/"+r.PathValue("file"))
}

// visit is a request of somebody who is logged in. Its context is theirs.
type visit struct {
	*http.Request

	w   http.ResponseWriter
	who identity.Identity
}

// inside lets those in who are logged in, and words errors as pages.
func (c *Console) inside(page func(*visit) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		who, err := c.known(r)
		if errors.Is(err, identity.ErrUnavailable) {
			c.fail(&visit{r, w, who}, connect.NewError(connect.CodeUnavailable,
				errors.New("the bridge cannot verify your token right now; check the bridge log for details")))
			return
		}
		if err != nil {
			c.askToLogIn(w, r)
			return
		}
		ctx, end := c.door.Enter(r, who)
		defer end()
		v := &visit{r.WithContext(ctx), w, who}
		defer func() {
			if p := recover(); p != nil {
				c.o.Log.Error("panic while serving a console page", "path", r.URL.Path, "panic", p,
					"stack", string(debug.Stack()))
				c.fail(v, errors.New("failed to render this page; check the bridge log for details"))
			}
		}()
		if v.Method == http.MethodPost && v.ParseForm() != nil {
			c.fail(v, connect.NewError(connect.CodeInvalidArgument,
				fmt.Errorf("the submitted form is invalid or larger than %d MiB", limits.FormBytes>>20)))
			return
		}
		if err := page(v); err != nil {
			c.fail(v, err)
		}
	}
}

// page is what every page has.
type page struct {
	Title, Nav string
	Console    *Console
	Who        identity.Identity
	// Done says what has just been done.
	Done string
	// Still: the page does not change by itself.
	Still bool
	Body  any
}

// Assets, Bridge and Version are for templates.
func (p page) Assets() string  { return p.Console.assets }
func (p page) Bridge() string  { return p.Console.o.Bridge }
func (p page) Version() string { return p.Console.o.Version }

// show writes a page. It is made whole before its first byte is sent.
func (c *Console) show(v *visit, status int, name string, p page) error {
	p.Console, p.Who = c, v.who
	var text bytes.Buffer
	if err := c.pages[name].Execute(&text, p); err != nil {
		return fmt.Errorf("failed to render page %s: %w", name, err)
	}
	v.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	v.w.WriteHeader(status)
	_, _ = v.w.Write(text.Bytes()) // the reader is gone, if it fails
	return nil
}

// failure is what a page says that there is not.
type failure struct{ Text, Heading string }

// fail shows an error of the API, in its words.
func (c *Console) fail(v *visit, err error) {
	status := statusOf(err)
	heading := map[int]string{
		http.StatusNotFound:           "Not found",
		http.StatusForbidden:          "Permission denied",
		http.StatusUnauthorized:       "Login required",
		http.StatusServiceUnavailable: "Temporarily unavailable",
		http.StatusBadRequest:         "Invalid request",
	}[status]
	heading = cmp.Or(heading, "Request failed")
	if err := c.show(v, status, "failure", page{Title: heading, Body: failure{said(err), heading}}); err != nil {
		c.o.Log.Error("failed to render console page", "error", err)
		http.Error(v.w, "failed to render this page; check the bridge log for details", http.StatusInternalServerError)
	}
}

// statusOf is what an error of the API is to a browser.
func statusOf(err error) int {
	switch connect.CodeOf(err) {
	case connect.CodeNotFound:
		return http.StatusNotFound
	case connect.CodePermissionDenied:
		return http.StatusForbidden
	case connect.CodeUnauthenticated:
		return http.StatusUnauthorized
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded:
		return http.StatusServiceUnavailable
	case connect.CodeInvalidArgument, connect.CodeFailedPrecondition:
		return http.StatusBadRequest
	}
	return http.StatusInternalServerError
}

// said is the text of an error without the API's code.
func said(err error) string {
	if c := new(connect.Error); errors.As(err, &c) {
		return plainError(c.Message())
	}
	return err.Error()
}

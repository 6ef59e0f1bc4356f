// Package console implements the web console, which each bridge serves alongside its admin API.
//
// Invariants:
//   - The console stores no data. It calls the bridge's admin API as the logged-in user, so the API's role checks and
//     audit log also cover the console.
//   - There is no server-side session state. A session is an encrypted cookie, which is valid on every bridge that has
//     the encryption key.
//   - Pages work without JavaScript. The script only refreshes the displayed rows.
//   - Text from agents, clusters and users is always escaped. Only formatMessageHTML and formatTime pass unescaped HTML
//     to templates.
package console

import (
	"bytes"
	"cmp"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/adminclient"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
	"github.com/fairlead/fairlead/internal/limits"
)

// PathPrefix is the URL prefix of the console.
const PathPrefix = "/console/"

//go:embed templates static
var embeddedFiles embed.FS

// Encrypter encrypts and decrypts with the key that all bridges of an installation share (identity.Keyring).
type Encrypter interface {
	Encrypt(name string, secret []byte) ([]byte, error)
	Decrypt(name string, ciphertext []byte) ([]byte, error)
}

// Options configure a Console.
type Options struct {
	// BridgeName and BridgeVersion are the name and version of this bridge.
	BridgeName, Version string
	// NoAgentReason returns why no connected agent can serve a dynamic account, or "" if an agent can.
	NoAgentReason func(account, zone string) string
	Encrypter     Encrypter
	Log           *slog.Logger
	// DeckURL is the address of Deck. It may be empty.
	DeckURL string
	// Polling is set if the bridge runs in polling mode.
	Polling bool
	// SSO logs users in with an identity provider, which redirects them to ExternalURL. It is nil if that is disabled.
	SSO         *sso.Client
	ExternalURL string
}

// Console renders and serves the pages.
type Console struct {
	opts          Options
	backend       admin.ConsoleBackend
	api           adminclient.Client
	pageTemplates map[string]func() *template.Template
	fleetPages    admin.ListLimiter
	assets        assets
	actions       []accountAction
	// cachedAccounts is the most recent list of all accounts.
	cachedAccounts atomic.Pointer[accountsSnapshot]
	refreshes      refreshCache
}

// New returns a Console that uses backend for authentication and API calls.
func New(opts Options, backend admin.ConsoleBackend) *Console {
	c := &Console{opts: opts, backend: backend, api: backend.API(),
		fleetPages: make(admin.ListLimiter, maxConcurrentFleetPages)}
	c.assets = newAssets(embeddedFiles)
	c.actions = accountActionsForMode(opts.Polling)
	c.pageTemplates = c.newPageTemplates()
	return c
}

// Handler returns the handler for all URLs under PathPrefix.
func (c *Console) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+PathPrefix+"static/{file}", c.handleStatic)
	mux.HandleFunc("GET "+PathPrefix+"login", c.handleLoginForm)
	mux.HandleFunc("POST "+PathPrefix+"login", c.handleLogin)
	mux.HandleFunc("POST "+PathPrefix+"logout", c.handleLogout)
	c.mountSSO(mux)
	for pattern, page := range c.routes() {
		method, path, _ := strings.Cut(pattern, " ")
		mux.HandleFunc(method+" "+PathPrefix+path, c.requireLogin(page))
	}
	mux.HandleFunc(PathPrefix, c.requireLogin(func(*pageRequest) error {
		return connect.NewError(connect.CodeNotFound, errors.New("this page does not exist"))
	}))
	// Reject cross-origin writes. The SameSite cookie is a second line of defense.
	csrf := http.NewCrossOriginProtection()
	csrf.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.opts.Log.Warn("request rejected", "path", r.URL.Path, "remote", r.RemoteAddr, "reason",
			"cross-origin request")
		http.Error(w, "cross-origin request rejected; nothing was changed", http.StatusForbidden)
	}))
	return c.withSecurityHeaders(csrf.Handler(mux))
}

// routes returns the handlers that require a login, by pattern.
func (c *Console) routes() map[string]func(*pageRequest) error {
	return map[string]func(*pageRequest) error{
		"GET {$}":                       c.limitConcurrency(c.handleFleet),
		"GET accounts":                  c.limitConcurrency(c.handleAccounts),
		"GET accounts/{name}":           c.limitConcurrency(c.handleAccount),
		"GET accounts/{name}/{action}":  c.handleConfirm,
		"POST accounts/{name}/{action}": c.handleAction,
		"GET operations":                c.handleOperations,
		"GET operations/{id}":           c.handleOperation,
		"GET applications":              c.requireCache("Applications", "applications", c.handleApplications),
		"GET applications/{name}":       c.requireCache("Applications", "applications", c.handleApplication),
		"GET search":                    c.requireCache("Search", "", c.handleSearch),
		"GET resources/{path...}":       c.requireCache("Applications", "applications", c.handleResource),
		"GET groups":                    c.handleGroups,
		"GET groups/{name}":             c.handleGroup,
		"GET rollouts":                  c.handleRollouts,
		"GET rollouts/{id}":             c.handleRollout,
		"GET rollouts/{id}/abort":       c.handleConfirmAbort,
		"POST rollouts/{id}/abort":      c.handleAbort,
		"GET rollouts/{id}/rollback":    c.handleConfirmRollback,
		"POST rollouts/{id}/rollback":   c.handleRollback,
		"GET join":                      c.handleJoinForm,
		"POST join":                     c.handleJoin,
		"GET join/arrival":              c.handleJoinStatus,
		"GET join/kubeconfig":           c.handleKubeconfigForm,
		"POST join/kubeconfig":          c.handleValidateKubeconfig,
		"POST join/kubeconfig/store":    c.handleStoreKubeconfig,

		"GET set-group":             c.handleCreateGroupForm,
		"POST set-group":            c.handleSetGroup,
		"GET groups/{name}/edit":    c.handleEditGroupForm,
		"POST groups/{name}/edit":   c.handleSetGroup,
		"GET groups/{name}/drift":   c.handleDrift,
		"GET groups/{name}/sync":    c.handlePreviewSync,
		"POST groups/{name}/sync":   c.handleSync,
		"GET groups/{name}/delete":  c.handleConfirmDeleteGroup,
		"POST groups/{name}/delete": c.handleDeleteGroup,
		"GET freezes":               c.handleFreezes,
		"GET freezes/new":           c.handleFreezeForm,
		"POST freezes/new":          c.handleFreeze,
		"GET freezes/lift":          c.handleConfirmUnfreeze,
		"POST freezes/lift":         c.handleUnfreeze,
		"GET agents":                c.limitConcurrency(c.handleAgents),
		"GET doctor":                c.handleDoctor,
		"GET audit":                 c.handleAudit,
		"GET tokens":                c.handleTokens,
		"GET tokens/{id}/revoke":    c.handleConfirmRevoke,
		"POST tokens/{id}/revoke":   c.handleRevoke,
	}
}

// withSecurityHeaders sets headers that block third-party content, inline scripts and framing. It also limits the size
// of the request body.
func (c *Console) withSecurityHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "+
			"connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
		h.Set("X-Frame-Options", "DENY")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		r.Body = &drainingBody{ReadCloser: http.MaxBytesReader(w, r.Body, limits.FormBytes), originalBody: r.Body}
		next.ServeHTTP(w, r)
	})
}

// drainingBody is a request body with a size limit. If the body exceeds the limit, drainingBody reads and discards the
// rest. Otherwise the user would not see the error page, because browsers read the response only after they have sent
// the whole request.
type drainingBody struct {
	io.ReadCloser

	originalBody io.Reader
}

func (f *drainingBody) Read(p []byte) (int, error) {
	n, err := f.ReadCloser.Read(p)
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		// Discard at most limits.RequestBytes. If the body is even larger, the browser reports a broken connection.
		_, _ = io.CopyN(io.Discard, f.originalBody, limits.RequestBytes)
	}
	return n, err
}

// pageRequest is a request from a logged-in user. Its context carries the user's identity.
type pageRequest struct {
	*http.Request

	w    http.ResponseWriter
	user identity.Identity
}

// requireLogin authenticates the user, calls handler, and renders any error as a page.
func (c *Console) requireLogin(handler func(*pageRequest) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if isExternalDryRun(r) {
			writeContinuePage(w, r.URL.RequestURI())
			return
		}
		user, err := c.authenticate(w, r)
		if errors.Is(err, identity.ErrUnavailable) {
			c.renderError(&pageRequest{r, w, user}, connect.NewError(connect.CodeUnavailable,
				errors.New("the bridge cannot verify your token right now; check the bridge log for details")))
			return
		}
		if err != nil {
			c.redirectToLogin(w, r)
			return
		}
		ctx, cancel := c.backend.RequestContext(r, user)
		defer cancel()
		req := &pageRequest{r.WithContext(ctx), w, user}
		defer func() {
			if p := recover(); p != nil {
				c.opts.Log.Error("panic while serving a console page", "path", r.URL.Path, "panic", p,
					"stack", string(debug.Stack()))
				c.renderError(req, errors.New("failed to render this page; check the bridge log for details"))
			}
		}()
		release, err := c.receiveForm(req)
		if err != nil {
			c.renderError(req, err)
			return
		}
		defer release()
		if query, _ := url.QueryUnescape(r.URL.RawQuery); !utf8.ValidString(query) {
			c.renderError(req, connect.NewError(connect.CodeInvalidArgument,
				errors.New("the query in this address is not valid UTF-8")))
			return
		}
		if err := handler(req); err != nil {
			c.renderError(req, err)
		}
	}
}

// receiveForm parses the form of a POST request. The caller must call release when it has handled the request.
func (c *Console) receiveForm(req *pageRequest) (release func(), err error) {
	if req.Method != http.MethodPost {
		return func() {}, nil
	}
	release, err = c.backend.Admit(req.w, req.Request)
	if connect.CodeOf(err) == connect.CodeUnavailable {
		return nil, err
	}
	if err != nil {
		return nil, invalidFormError()
	}
	if req.ParseForm() != nil {
		release()
		return nil, invalidFormError()
	}
	return release, nil
}

func invalidFormError() error {
	return connect.NewError(connect.CodeInvalidArgument,
		fmt.Errorf("the submitted form is invalid or larger than %d MiB", limits.FormBytes>>20))
}

// page is the template data that all pages share. ActiveTab names the active navigation tab, and Body holds the
// page-specific data.
type page struct {
	Title, ActiveTab string
	Console          *Console
	User             identity.Identity
	// Breadcrumbs are the pages above this one. If a handler sets none, render derives them from ActiveTab and the URL.
	Breadcrumbs []breadcrumb
	// SuccessMessage is the success message of the action that just finished.
	SuccessMessage string
	// DisableAutoRefresh disables the automatic refresh of the page.
	DisableAutoRefresh bool
	Body               any
}

// AssetsHash returns the hash of the static files. The layout template calls AssetsHash, BridgeName and BridgeVersion.
func (p page) AssetsHash() string    { return p.Console.assets.hash }
func (p page) BridgeName() string    { return p.Console.opts.BridgeName }
func (p page) BridgeVersion() string { return p.Console.opts.Version }

// render writes a page. It buffers the output, so a template error never produces a partial response.
func (c *Console) render(req *pageRequest, status int, name string, p page) error {
	p.Console, p.User = c, req.user
	if p.Breadcrumbs == nil {
		p.Breadcrumbs = breadcrumbs(req.user, p.ActiveTab, req.URL)
	}
	var text bytes.Buffer
	if err := c.pageTemplates[name]().Execute(&text, p); err != nil {
		return fmt.Errorf("failed to render page %s: %w", name, err)
	}
	req.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	req.w.WriteHeader(status)
	_, _ = req.w.Write(text.Bytes()) // The browser may have disconnected.
	return nil
}

// errorPage is the template data for an error.
type errorPage struct{ Message, Heading string }

// renderError renders an API error as a page.
func (c *Console) renderError(req *pageRequest, err error) {
	status := httpStatus(err)
	heading := map[int]string{
		http.StatusNotFound:           "Not found",
		http.StatusForbidden:          "Permission denied",
		http.StatusUnauthorized:       "Login required",
		http.StatusServiceUnavailable: "Temporarily unavailable",
		http.StatusBadRequest:         "Invalid request",
	}[status]
	heading = cmp.Or(heading, "Request failed")
	if err := c.render(req, status, "error", page{Title: heading, Body: errorPage{errorMessage(err),
		heading}}); err != nil {
		c.opts.Log.Error("failed to render console page", "error", err)
		http.Error(req.w, "failed to render this page; check the bridge log for details", http.StatusInternalServerError)
	}
}

// httpStatus returns the HTTP status code for an API error.
func httpStatus(err error) int {
	switch connect.CodeOf(err) {
	case connect.CodeNotFound:
		return http.StatusNotFound
	case connect.CodePermissionDenied:
		return http.StatusForbidden
	case connect.CodeUnauthenticated:
		return http.StatusUnauthorized
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded:
		return http.StatusServiceUnavailable
	case connect.CodeAlreadyExists, connect.CodeAborted:
		return http.StatusConflict
	case connect.CodeInvalidArgument, connect.CodeFailedPrecondition:
		return http.StatusBadRequest
	}
	return http.StatusInternalServerError
}

// errorMessage returns the message of an error without the API's status code.
func errorMessage(err error) string {
	if c := new(connect.Error); errors.As(err, &c) {
		return stripStatusCode(c.Message())
	}
	return err.Error()
}

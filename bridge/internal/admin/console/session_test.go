package console_test

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/limits"
)

// loginCookie logs in and returns the session cookie.
func (f *fixture) loginCookie(token string, header http.Header) *http.Cookie {
	f.t.Helper()
	r := f.newClient()
	r.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	request, err := http.NewRequestWithContext(f.t.Context(), http.MethodPost, f.URL+"/console/login",
		strings.NewReader(url.Values{"token": {token}}.Encode()))
	if err != nil {
		f.t.Fatal(err)
	}
	request.Header = header.Clone()
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := r.Do(request)
	if err != nil {
		f.t.Fatal(err)
	}
	defer response.Body.Close()
	if len(response.Cookies()) != 1 {
		f.t.Fatalf("%d, %d cookies", response.StatusCode, len(response.Cookies()))
	}
	return response.Cookies()[0]
}

// isValidSession reports whether a bridge accepts a session cookie value.
func isValidSession(t *testing.T, b *bridgetest.Bridge, value string) bool {
	t.Helper()
	_, port, _ := strings.Cut(b.Config.Admin.Address, ":")
	r := &httpClient{t: t, url: b.URL, Client: http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
	_, text := r.send(http.MethodGet, "/console/", "", http.Header{"Cookie": {"fairlead_console_" + port + "=" +
		value}})
	return strings.Contains(text, "Log out")
}

func TestSession_IsValidOnAllBridgesUntilExpiry(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	viewer := f.createToken("viewer", "")
	sessions := map[string]string{"the bridge's own token": f.loginCookie(f.adminToken(), http.Header{}).Value,
		"a viewer's": f.loginCookie(viewer, http.Header{}).Value}

	other := bridgetest.NewConfig(t, f.db.DSN)
	other.Name, other.KeyFile = "other-bridge", f.Config.KeyFile
	second := bridgetest.Run(t, other)
	second.WaitForReady()
	for owner, value := range sessions {
		if !isValidSession(t, f.Bridge, value) || !isValidSession(t, second, value) {
			t.Errorf("a session of %s token does not open both bridges", owner)
		}
	}
	if err := f.Stop(); err != nil {
		t.Fatal(err)
	}
	restarted := bridgetest.Run(t, f.Config)
	restarted.WaitForReady()
	for owner, value := range sessions {
		if !isValidSession(t, restarted, value) {
			t.Errorf("a session of %s token does not outlive a restart", owner)
		}
	}

	id, _, _ := strings.Cut(strings.Split(bodyOnly(restarted.Post("/fairlead.admin.v1.AdminService/ListTokens", "{}")),
		`"id":"`)[1], `"`)
	if code, body := restarted.Post("/fairlead.admin.v1.AdminService/RevokeToken", `{"id":"`+id+`"}`); code != http.StatusOK {
		t.Fatalf("%d %s", code, body)
	}
	if isValidSession(t, restarted, sessions["a viewer's"]) {
		t.Error("the session is still valid after its token was revoked")
	}
	restarted.WaitFor("the other bridge rejects the session", func() bool { return !isValidSession(t, second, sessions["a viewer's"]) })

	key, err := identity.ReadKeyring(f.Config.KeyFile)
	if err != nil {
		t.Fatal(err)
	}
	for expiresAt, want := range map[time.Time]bool{time.Now().Add(-time.Second): false,
		time.Now().Add(time.Hour): true} {
		encrypted, err := key.Encrypt("console session", []byte(`{"name":"ada","role":"viewer","ends":"`+
			expiresAt.Format(time.RFC3339)+`"}`))
		if err != nil {
			t.Fatal(err)
		}
		if isValidSession(t, restarted, base64.RawURLEncoding.EncodeToString(encrypted)) != want {
			t.Errorf("a session that ends at %s, now %s: want %v", expiresAt, time.Now(), want)
		}
	}
	if isValidSession(t, restarted, base64.RawURLEncoding.EncodeToString([]byte(`{"role":"operator"}`))) {
		t.Error("an unencrypted cookie was accepted")
	}
}

func bodyOnly(_ int, text string) string { return text }

func TestSession_RejectsCrossOriginRequestsAndRedirects(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, test := range []struct {
		header http.Header
		secure bool
	}{{http.Header{}, false}, {http.Header{"X-Forwarded-Proto": {"https"}}, true}} {
		if c := f.loginCookie(f.adminToken(), test.header); !c.HttpOnly || c.SameSite != http.SameSiteStrictMode ||
			c.Secure != test.secure || c.Path != "/console/" || time.Until(c.Expires) > 12*time.Hour {
			t.Errorf("%v: %+v", test.header, c)
		}
	}
	r := f.logIn(f.adminToken())
	for _, from := range []http.Header{{"Sec-Fetch-Site": {"cross-site"}}, {"Origin": {"https://example.com"}}} {
		if code, _ := r.send(http.MethodPost, "/console/logout", "", from); code != http.StatusForbidden {
			t.Errorf("cross-origin request: %d", code)
		}
	}
	if code, text := r.get("/console/"); code != http.StatusOK || !strings.Contains(text, "Log out") {
		t.Errorf("the session has ended: %d", code)
	}
	if code, text := r.get("/console/nowhere"); code != http.StatusNotFound ||
		!strings.Contains(text, "page does not exist") {
		t.Errorf("unknown page: %d %s", code, text)
	}
	if _, text := r.post("/console/logout", nil); !strings.Contains(text, `id="token"`) {
		t.Errorf("after logout: %s", text)
	}
	if _, text := r.get("/console/"); !strings.Contains(text, `id="token"`) {
		t.Errorf("the first page after logout: %s", text)
	}
	if code, text := r.post("/console/login", url.Values{"token": {"fla_guessed"}}); code != http.StatusUnauthorized ||
		!strings.Contains(text, "Invalid token") {
		t.Errorf("a guessed token: %d %s", code, text)
	}
	for to, want := range map[string]string{"/console/?x=1": "/console/?x=1", "//example.com/console/": "/console/",
		"https://example.com/console/": "/console/", "/console/../v1/accounts": "/console/", "/consoles": "/console/",
		`/\example.com`: "/console/", "/console/logout": "/console/", "javascript:alert(1)": "/console/",
		"///example.com/../console/": "/console/", "/console/x/../login/sso": "/console/"} {
		if _, text := r.get("/console/login?to=" + url.QueryEscape(to)); !strings.Contains(text,
			`name="to" value="`+want+`"`) {
			t.Errorf("%s does not redirect to %s: %s", to, want, text)
		}
	}
}

func TestForm_RejectsOversizedBody(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	r := f.logIn(f.adminToken())
	code, text := r.post("/console/join/kubeconfig",
		url.Values{"kubeconfig": {strings.Repeat("x", 10*limits.FormBytes)}})
	if code != http.StatusBadRequest || !strings.Contains(text, "larger than 2 MiB") {
		t.Errorf("%d %.500s", code, text)
	}
	if code, _ := r.get("/console/"); code != http.StatusOK {
		t.Errorf("the next page: %d", code)
	}
}

func TestLogin_RejectsOversizedForm(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for size, want := range map[int]int{100: http.StatusOK, 10 * limits.LoginFormBytes: http.StatusUnauthorized} {
		form := url.Values{"token": {f.adminToken()}, "padding": {strings.Repeat("x", size)}}
		if code, text := f.newClient().post("/console/login", form); code != want {
			t.Errorf("with %d bytes, got %d %.500s", size, code, text)
		}
	}
}

func TestRoot_RedirectsOnlyBrowsers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	r := f.newClient()
	code, text := r.send(http.MethodGet, "/", "", http.Header{"Accept": {"text/html,*/*;q=0.8"}})
	if code != http.StatusOK || !strings.Contains(text, "Log in") {
		t.Errorf("a browser: %d %s", code, text)
	}
	if code, _ := r.send(http.MethodGet, "/", "", http.Header{"Accept": {"*/*"}}); code != http.StatusUnauthorized {
		t.Errorf("another program: %d", code)
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, f.URL+"/console/login", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := r.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	policy := response.Header.Get("Content-Security-Policy")
	for _, want := range []string{"default-src 'none'", "script-src 'self';", "style-src 'self';",
		"frame-ancestors 'none'"} {
		if !strings.Contains(policy, want) {
			t.Errorf("%s is not in %s", want, policy)
		}
	}
}

func TestForm_ExplainsExpiredSessionAndReturnsAfterLogin(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newShopsFixture(t)
	const notice = "nothing was changed"
	f.newClient().expectGet("/console/freezes/new", http.StatusOK, "!"+notice)
	for path, want := range map[string]string{
		"accounts/prod-01/pause": "accounts/prod-01/pause", "freezes/lift?pattern=a": "freezes/lift?pattern=a",
		"join/kubeconfig/store": "join/kubeconfig",
	} {
		f.newClient().expectPost("/console/"+path, "", http.StatusOK, notice, `name="to" value="/console/`+want+`"`)
	}

	b := f.startBrowser(f.adminToken())
	const form = "/console/freezes/new?account=prod-01"
	b.open(form)
	b.fillIn("reason", "sale")
	if _, err := chromedp.Run(b, chromedp.Evaluate[bool](`fetch("/console/logout", {method: "POST"}).then(r => r.ok)`,
		chromedp.EvalAwaitPromise)); err != nil {
		t.Fatal(err)
	}
	b.clickAndLoad("main form button")
	b.expectVisible("main", "session has expired", notice)
	b.inspect("login-expired")
	b.fillIn("token", f.adminToken())
	b.clickAndLoad(".login button")
	if got := evaluate[string](b, "location.pathname + location.search"); got != form {
		t.Errorf("the login opened %s, want %s", got, form)
	}
}

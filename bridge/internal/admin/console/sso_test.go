package console_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// ssoFixture is a bridge whose users log in with a fake provider.
type ssoFixture struct {
	*fixture

	provider *bridgetest.FakeProvider
}

type behavior = bridgetest.ProviderBehavior

func inGroups(groups ...string) behavior { return behavior{Claims: map[string]any{"groups": groups}} }

func TestSSO_WithFakeProvider(t *testing.T) {
	t.Parallel()
	d, provider := storetest.Migrated(t), bridgetest.StartFakeProvider(t)
	c := bridgetest.NewConfig(t, d.DSN)
	provider.Configure(t, c)
	b := bridgetest.Run(t, c)
	b.WaitForReady()
	for _, test := range []struct {
		name string
		run  func(ssoFixture, *testing.T)
	}{
		{"GrantsEachRole", ssoFixture.testRoles},
		{"ReturnsToThePageInABrowser", ssoFixture.testBrowser},
		{"ReturnsOnlyToTheConsole", ssoFixture.testReturnURL},
		{"ExplainsFailures", ssoFixture.testFailures},
		{"RejectsForeignExpiredAndReplayedState", ssoFixture.testState},
		{"LimitsCookies", ssoFixture.testCookieLimits},
		{"RefreshesOnce", ssoFixture.testRefresh},
		{"KeepsRotatedRefreshToken", ssoFixture.testRotatedRefreshToken},
		{"EndsSessions", ssoFixture.testSessionEnd},
		{"LogsOutDuringRefresh", ssoFixture.testLogoutDuringRefresh},
		{"AsksBeforeDryRuns", ssoFixture.testLinksToDryRuns},
	} {
		t.Run(test.name, func(t *testing.T) {
			provider.Set(behavior{})
			test.run(ssoFixture{&fixture{t: t, db: d, Bridge: b}, provider}, t)
		})
	}
	_, audit := b.Post("/fairlead.admin.v1.AdminService/ListAudit", "{}")
	expectText(t, audit, `"login"`, "client=console", "subject u1 (ada@example.com)", "no rule matches")
	for _, secret := range append(provider.Stats().Secrets, bridgetest.FakeClientSecret) {
		if strings.Contains(b.Log()+audit, secret) {
			t.Errorf("the log or the audit trail contains the secret %s", secret)
		}
	}
}

func expectText(t *testing.T, page string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(html.UnescapeString(page), want) {
			t.Errorf("no %q in %.3000s", want, page)
		}
	}
}

// logInWithSSO returns a client that has completed a login.
func (f ssoFixture) logInWithSSO() *httpClient {
	f.t.Helper()
	client := f.newClient()
	if code, page := client.get("/console/login/sso"); code != http.StatusOK {
		f.t.Fatalf("login: %d %s", code, page)
	}
	return client
}

// beginSSO logs in at the provider, and returns the path that the provider redirects to.
func beginSSO(client *httpClient) (callback string) {
	client.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if callback = r.URL.RequestURI(); r.URL.Path == "/console/login/callback" {
			return http.ErrUseLastResponse
		}
		return nil
	}
	client.get("/console/login/sso")
	client.CheckRedirect = nil
	return callback
}

func (f ssoFixture) cookies(client *httpClient, path string) []*http.Cookie {
	address, err := url.Parse(f.URL + path)
	must.NoError(f.t, err)
	return client.Jar.Cookies(address)
}

// editCookie changes the content of the client's only cookie for path, which simulates the passing of time.
func (f ssoFixture) editCookie(client *httpClient, path, label string, edit func(map[string]any)) {
	f.t.Helper()
	key, err := identity.ReadKeyring(f.Config.KeyFile)
	must.NoError(f.t, err)
	cookie := f.cookies(client, path)[0]
	encrypted, err := base64.RawURLEncoding.DecodeString(cookie.Value)
	must.NoError(f.t, err)
	text, err := key.Decrypt(label, encrypted)
	must.NoError(f.t, err)
	var content map[string]any
	must.NoError(f.t, json.Unmarshal(text, &content))
	edit(content)
	text, err = json.Marshal(content)
	must.NoError(f.t, err)
	encrypted, err = key.Encrypt(label, text)
	must.NoError(f.t, err)
	cookie.Value, cookie.Path = base64.RawURLEncoding.EncodeToString(encrypted), path
	address, err := url.Parse(f.URL)
	must.NoError(f.t, err)
	client.Jar.SetCookies(address, []*http.Cookie{cookie})
}

// ageSession moves times of the session to the past: "at" is the refresh, "ends" the ID token, and "until" the login.
func (f ssoFixture) ageSession(client *httpClient, fields ...string) {
	f.t.Helper()
	f.editCookie(client, "/console/", "console session", func(session map[string]any) {
		for _, field := range fields {
			if field == "ends" {
				session[field] = time.Unix(1, 0)
			} else {
				session["refresh"].(map[string]any)[field] = time.Unix(1, 0)
			}
		}
	})
}

// expectRole checks the role in the page header. An empty role means that the client must get the login page.
func expectRole(client *httpClient, role string) {
	client.t.Helper()
	_, page := client.get("/console/operations")
	if isLoggedIn := strings.Contains(page, "Log out"); isLoggedIn != (role != "") ||
		isLoggedIn && !strings.Contains(page, ">"+role+"<") {
		client.t.Errorf("want the role %q, got %.3000s", role, page)
	}
}

func (f ssoFixture) testRoles(*testing.T) {
	for group, role := range map[string]string{"sre": "operator", "team-a": "account-manager", "staff": "viewer"} {
		f.provider.Set(inGroups(group))
		expectRole(f.logInWithSSO(), role)
	}
}

func (f ssoFixture) testBrowser(t *testing.T) {
	b := f.startBrowser(f.createToken("viewer", ""))
	b.do(chromedp.Click(chromedp.CSS(".who button")), chromedp.WaitVisible(chromedp.ID("sso")))
	b.saveScreenshots("login-sso")
	b.open("/console/accounts?q=prod")
	f.provider.Set(behavior{AsksConsent: true, AuthorizationError: "access_denied"})
	logIn := []chromedp.Action[chromedp.Void]{chromedp.Click(chromedp.ID("sso")),
		chromedp.Click(chromedp.ID("approve"))}
	b.do(append(logIn, chromedp.WaitVisible(chromedp.ID("sso-problem")), chromedp.Click(chromedp.CSS("summary")))...)
	expectText(t, evaluate[string](b, "document.body.innerText"), "<b>the provider's reason</b>",
		f.URL+"/console/login/callback")
	b.saveScreenshots("login-sso-denied")
	f.provider.Set(behavior{AsksConsent: true})
	b.do(append(logIn, chromedp.WaitVisible(chromedp.CSS(".who")))...)
	if got := evaluate[string](b, "location.href"); got != f.URL+"/console/accounts?q=prod" {
		t.Errorf("the login ended at %s", got)
	}
	if referrer := evaluate[string](b, "document.referrer"); strings.Contains(referrer, "code=") {
		t.Errorf("the referrer contains the code: %s", referrer)
	}
}

func (f ssoFixture) testReturnURL(t *testing.T) {
	for to, want := range map[string]string{
		"/console/groups?a=1&b=2": "/console/groups?a=1&b=2", "https://example.com/console/": "/console/",
		"///example.com/../console/": "/console/", `/\example.com/../console/`: "/console/",
		"/console/login/sso": "/console/", "/console/?q=" + strings.Repeat("a", 5000): "/console/",
	} {
		_, page := f.newClient().get("/console/login/sso?to=" + url.QueryEscape(to))
		expectText(t, page, `content="0;url=`+want+`"`)
	}
}

func (f ssoFixture) testFailures(t *testing.T) {
	expectFailure := func(status int, want string) {
		t.Helper()
		client := f.newClient()
		code, page := client.get("/console/login/sso?to=/console/groups")
		if code != status {
			t.Errorf("%s: status %d, want %d", want, code, status)
		}
		expectText(t, page, want, `name="to" value="/console/groups"`)
		expectRole(client, "")
	}
	for want, b := range map[string]behavior{
		"approve the request":      {AuthorizationError: "access_denied"},
		"set admin.sso.scopes":     {AuthorizationError: "invalid_scope"},
		"check the redirect URLs":  {TokenError: "redirect_uri_mismatch"},
		"rejected [redacted]":      {TokenError: "invalid_grant"},
		"wrong nonce":              {Claims: map[string]any{"nonce": "other"}},
		`audience "fairlead-cli"`:  {Claims: map[string]any{"aud": bridgetest.FakeCLIClientID}},
		`issuer "https://other"`:   {Claims: map[string]any{"iss": "https://other"}},
		"reason in the bridge log": {Claims: map[string]any{"exp": 1}},
	} {
		f.provider.Set(b)
		expectFailure(http.StatusUnauthorized, want)
	}
	f.provider.Set(inGroups("guests"))
	expectFailure(http.StatusForbidden, "ask an operator to add one to a rule in admin.oidc")

	f.provider.Set(behavior{IsDown: true})
	expectFailure(http.StatusServiceUnavailable, "log in with a token")
	expectRole(f.logIn(f.createToken("viewer", "")), "viewer")

	// The secret is read for each login, so a corrected file needs no restart.
	f.provider.Set(behavior{})
	must.NoError(t, os.WriteFile(f.Config.Admin.SSO.ClientSecretFile, []byte("outdated"), 0o600))
	expectFailure(http.StatusUnauthorized, "check the client ID and secret in admin.sso")
	must.NoError(t, os.WriteFile(f.Config.Admin.SSO.ClientSecretFile, []byte(bridgetest.FakeClientSecret), 0o600))
	expectRole(f.logInWithSSO(), "operator")
}

func (f ssoFixture) testState(t *testing.T) {
	const rejected = "has expired, was already used, or was started in another browser"
	client, other := f.newClient(), f.newClient()
	firstTab, secondTab, otherCallback := beginSSO(client), beginSSO(client), beginSSO(other)
	for _, path := range []string{firstTab, "/console/login/callback"} {
		_, page := other.get(path)
		expectText(t, page, rejected)
	}
	f.editCookie(other, "/console/login/", "console login", func(a map[string]any) { a["ends"] = time.Unix(1, 0) })
	_, page := other.get(otherCallback)
	expectText(t, page, rejected)
	expectRole(other, "")

	for _, callback := range []string{firstTab, secondTab} {
		_, page = client.get(callback)
		expectText(t, page, "Continue")
		_, page = client.get(callback)
		expectText(t, page, rejected)
	}

	// The code of one attempt is useless in another, because the PKCE verifier differs.
	firstTab, secondTab = beginSSO(other), beginSSO(other)
	code, _, _ := strings.Cut(firstTab, "&state=")
	_, state, _ := strings.Cut(secondTab, "&state=")
	_, page = other.get(code + "&state=" + state)
	expectText(t, page, "invalid_grant")
	expectRole(other, "")
}

func (f ssoFixture) testCookieLimits(t *testing.T) {
	client := f.newClient()
	for range 10 {
		beginSSO(client)
	}
	if n := len(f.cookies(client, "/console/login/")); n != 4 {
		t.Errorf("%d cookies for abandoned logins, want 4", n)
	}
	var groups []string
	for i := range 1000 {
		groups = append(groups, fmt.Sprint("team-with-a-long-name-", i))
	}
	for _, padding := range []int{2000, 5000} {
		f.provider.Set(behavior{Claims: inGroups(groups...).Claims, RefreshTokenPadding: padding})
		client = f.logInWithSSO()
		expectRole(client, "account-manager")
		if size := len(f.cookies(client, "/console/")[0].String()); size > 4096 || padding == 2000 && size < padding {
			t.Errorf("the cookie has %d bytes with a refresh token of %d", size, padding)
		}
	}
}

func (f ssoFixture) testRefresh(t *testing.T) {
	client, before := f.logInWithSSO(), f.provider.Stats().Refreshes
	expectRole(client, "operator")
	f.provider.Set(inGroups("staff"))
	for round := 1; round <= 2; round++ {
		f.ageSession(client, "at", "ends")
		var tabs sync.WaitGroup
		for range 5 {
			tabs.Go(func() { expectRole(client, "viewer") })
		}
		tabs.Wait()
		if n := f.provider.Stats().Refreshes - before; n != round {
			t.Errorf("%d refreshes, want %d", n, round)
		}
	}
	// An outage does not end a session whose ID token is still valid, and the session resumes after the outage.
	f.provider.Set(behavior{IsDown: true})
	f.ageSession(client, "at")
	expectRole(client, "viewer")
	f.ageSession(client, "ends")
	expectRole(client, "")
	f.provider.Set(behavior{})
	f.WaitFor("the session resumes", func() bool {
		_, page := client.get("/console/operations")
		return strings.Contains(page, "Log out")
	})
}

func (f ssoFixture) testRotatedRefreshToken(t *testing.T) {
	client, before := f.logInWithSSO(), f.provider.Stats().Refreshes
	f.provider.Set(behavior{Claims: inGroups("staff").Claims, HasUnavailableKey: true})
	f.ageSession(client, "at")
	expectRole(client, "operator")
	f.ageSession(client, "at", "ends")
	expectRole(client, "")
	f.provider.Set(inGroups("staff"))
	f.ageSession(client, "at")
	expectRole(client, "viewer")
	if n := f.provider.Stats().Refreshes - before; n < 3 {
		t.Errorf("%d refreshes, want one for each of three refresh tokens", n)
	}
}

func (f ssoFixture) testSessionEnd(t *testing.T) {
	for _, c := range []struct {
		behavior behavior
		aged     []string
	}{
		{inGroups("guests"), []string{"at"}},
		{behavior{TokenError: "invalid_grant"}, []string{"at", "ends"}},
		{behavior{Claims: map[string]any{"sub": "u2"}}, []string{"at", "ends"}},
		{behavior{}, []string{"at", "ends", "until"}},
	} {
		f.provider.Set(behavior{})
		client := f.logInWithSSO()
		f.provider.Set(c.behavior)
		f.ageSession(client, c.aged...)
		expectRole(client, "")
	}
	client, before := f.logInWithSSO(), f.provider.Stats().Revocations
	client.post("/console/logout", nil)
	expectRole(client, "")
	if f.provider.Stats().Revocations != before+1 {
		t.Error("the logout did not revoke the refresh token")
	}
}

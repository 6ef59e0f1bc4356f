package sso

import (
	"context"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
	"golang.org/x/oauth2"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestConsole_LogsInWithDex(t *testing.T) {
	for name, secret := range map[string]string{"ConfidentialClient": "a secret with +/= in it", "PublicClient": ""} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, secret, 20*time.Second) // The session is refreshed every ten seconds.
			b := f.startBrowser(t)
			page := f.url + "/console/accounts?q=demo"
			logIn := func(user string) {
				t.Helper()
				b.do(chromedp.Navigate(page), chromedp.Click(chromedp.ID("sso")))
				b.logInToDex(user)
			}
			logIn("guest")
			b.waitForText("your user has no role", "add one to a rule in admin.oidc")
			for _, role := range []string{"viewer", "account-manager"} {
				logIn(role)
				b.waitForText("Log out", page+"\n")
				b.expectRole(role)
				b.do(chromedp.Click(chromedp.CSS(".who button")), chromedp.WaitVisible(chromedp.ID("sso")))
			}

			// Dex refuses the code without the verifier, even with the client's credentials, and then accepts it from
			// the bridge.
			callbacks := make(chan url.Values, 1)
			observe := func(query url.Values) {
				expectContains(t, f.redeem(t, query.Get("code"), ""), "invalid_grant", "code_verifier")
				expectContains(t, f.redeem(t, query.Get("code"), oauth2.GenerateVerifier()), "Invalid code_verifier")
				callbacks <- query
			}
			f.onCallback.Store(&observe)
			logIn("operator")
			b.waitForText("Log out", page+"\n")
			b.expectRole("operator")
			callback := must.Receive(t, waitTimeout, "the callback", callbacks)

			// The live page renews its session. The second renewal needs the rotated refresh token.
			for range 2 {
				previous := b.sessionCookie()
				must.Eventually(t, waitTimeout, "the page renews its session", func() bool {
					return b.sessionCookie() != previous
				})
			}
			if text := b.text(); strings.Contains(text, "expired") {
				t.Errorf("the session has expired: %s", text)
			}

			b.do(chromedp.Navigate(f.url + callbackPath + "?" + callback.Encode()))
			b.waitForText("was already used")
			log, err := os.ReadFile(f.env.Bridges[1].Log)
			must.NoError(t, err)
			expectContains(t, string(log), "client=console", "operator@example.com", "guest@example.com")
			if strings.Contains(string(log), callback.Get("code")) || strings.Contains(string(log), "eyJ") {
				t.Errorf("the log contains a code or a token:\n%s", log)
			}
		})
	}
}

// sessionCookie returns the value of the session cookie, and checks the attributes of all cookies.
func (b browser) sessionCookie() (value string) {
	b.t.Helper()
	b.do(chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
		result, err := cdp.Call(ctx, target, network.GetCookies, network.GetCookiesParams{})
		if err != nil {
			return err
		}
		var sessions []string
		for _, cookie := range result.Cookies {
			if !cookie.Secure || !cookie.HTTPOnly || cookie.SameSite != network.CookieSameSiteStrict {
				b.t.Fatalf("cookie %s is not Secure, HttpOnly and SameSite=Strict", cookie.Name)
			}
			if !strings.HasSuffix(cookie.Name, "_logout") { // That cookie marks the previous user's logout.
				sessions = append(sessions, cookie.Value)
			}
		}
		if len(sessions) != 1 {
			b.t.Fatalf("%d session cookies, want 1", len(sessions))
		}
		value = sessions[0]
		return nil
	}))
	return value
}

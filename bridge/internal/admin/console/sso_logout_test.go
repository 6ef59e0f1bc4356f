package console_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// copySession puts the session cookie of one client into another, as a late response or a copied cookie would.
func (f ssoFixture) copySession(from, to *httpClient) *httpClient {
	address, err := url.Parse(f.URL)
	must.NoError(f.t, err)
	cookie := f.cookies(from, "/console/")[0]
	cookie.Path = "/console/"
	to.Jar.SetCookies(address, []*http.Cookie{cookie})
	return to
}

func (f ssoFixture) testLogoutDuringRefresh(t *testing.T) {
	for _, hasNewCookie := range []bool{false, true} {
		client := f.logInWithSSO()
		f.ageSession(client, "at")
		old, renewed := f.copySession(client, f.newClient()), f.copySession(client, f.newClient())
		expectRole(renewed, "operator")
		if hasNewCookie {
			f.copySession(renewed, client)
		}
		before := f.provider.Stats().Revocations
		client.post("/console/logout", nil)
		if f.provider.Stats().Revocations == before {
			t.Errorf("new cookie %v: the logout did not revoke the current refresh token", hasNewCookie)
		}
		expectRole(f.copySession(renewed, client), "")
		expectRole(old, "")
		client.get("/console/login/sso")
		expectRole(client, "operator")
	}
}

func (f ssoFixture) testLinksToDryRuns(t *testing.T) {
	user := f.logInWithSSO()
	for _, path := range []string{"/console/groups/a/drift", "/console/groups/a/syn%63?x=1",
		"/console/rollouts/1/rollback"} {
		// A browser withholds the cookie from another site, but sends it from another host of the same site.
		_, crossSite := f.newClient().send(http.MethodGet, path, "", http.Header{"Sec-Fetch-Site": {"cross-site"}})
		_, sameSite := user.send(http.MethodGet, path, "", http.Header{"Sec-Fetch-Site": {"same-site"}})
		_, afterLogin := f.newClient().get("/console/login/sso?to=" + url.QueryEscape(path))
		for _, page := range []string{crossSite, sameSite, afterLogin} {
			if strings.Contains(page, "http-equiv") || !strings.Contains(page, `href="`+path+`">Continue<`) {
				t.Errorf("%s: want only a link, got %.300s", path, page)
			}
		}
		_, page := user.send(http.MethodGet, path, "", http.Header{"Sec-Fetch-Site": {"same-origin"}})
		expectText(t, page, "Log out")
	}
	_, page := f.newClient().send(http.MethodGet, "/console/groups/a", "",
		http.Header{"Sec-Fetch-Site": {"cross-site"}})
	expectText(t, page, `http-equiv="refresh"`)
}

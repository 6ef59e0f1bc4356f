package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"time"

	"github.com/fairlead/fairlead/testenv"
)

// startIdentityProvider starts a fake OAuth 2.0 provider that logs everyone in as the developer.
func startIdentityProvider() *httptest.Server {
	mux := http.NewServeMux()
	mux.HandleFunc("/authorize", func(w http.ResponseWriter, r *http.Request) {
		query := url.Values{"code": {"code"}, "state": {r.FormValue("state")}}
		http.Redirect(w, r, r.FormValue("redirect_uri")+"?"+query.Encode(), http.StatusFound)
	})
	for path, body := range map[string]object{
		"/token": {"access_token": "token", "token_type": "Bearer"},
		"/user":  {"email": testenv.DeveloperUser},
	} {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(body) // Gate reports a failed login.
		})
	}
	return httptest.NewServer(mux)
}

// configureLogin makes Gate use the provider. Header authentication has no sessions, so Gate would log the user in to
// Fiat again for every request.
func configureLogin(gate object, provider string) {
	delete(gate, "header")
	gate["spring.security.oauth2.client"] = object{
		"registration.fake": object{
			"client-id": "gate", "client-secret": "unused", "authorization-grant-type": "authorization_code",
			"redirect-uri": "{baseUrl}/login/oauth2/code/fake",
		},
		"provider.fake": object{
			"authorization-uri": provider + "/authorize", "token-uri": provider + "/token",
			"user-info-uri": provider + "/user", "user-name-attribute": "email",
		},
	}
}

// logIn returns a client with a new Gate session that has all current accounts.
func (b *bench) logIn(ctx context.Context) (*testenv.REST, error) {
	gate := &testenv.REST{URL: b.env.Gate.URL}
	transport := &http.Transport{MaxIdleConnsPerHost: 100, IdleConnTimeout: 10 * time.Second}
	return gate, b.poll(ctx, setupTimeout, func(ctx context.Context) error {
		jar, err := cookiejar.New(nil)
		if err != nil {
			return err
		}
		gate.Client = &http.Client{Jar: jar, Transport: transport}
		if err := gate.Get(ctx, "/version", nil); err != nil { // The client follows the redirects of the login.
			return err
		}
		var user struct{ AllowedAccounts []string }
		err = gate.Get(ctx, "/auth/user", &user)
		if got, want := len(user.AllowedAccounts), len(b.accountNames()); err == nil && got < want {
			err = fmt.Errorf("the Gate session has %d of %d accounts", got, want)
		}
		return err
	})
}

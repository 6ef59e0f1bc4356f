package sso

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"github.com/chromedp/chromedp"
	"golang.org/x/oauth2"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

type object = map[string]any

// keycloak is the URL of a Keycloak server.
type keycloak string

// call sends a request to the admin API, and returns the response if it is a list.
func (k keycloak) call(t *testing.T, method, path string, body any) (list []object) {
	t.Helper()
	admin := oauth2.Config{ClientID: "admin-cli", Endpoint: oauth2.Endpoint{AuthStyle: oauth2.AuthStyleInParams,
		TokenURL: string(k) + "/realms/master/protocol/openid-connect/token"}}
	token, err := admin.PasswordCredentialsToken(t.Context(), testenv.KeycloakAdmin, testenv.KeycloakAdmin)
	must.NoError(t, err)
	content, err := json.Marshal(body)
	must.NoError(t, err)
	request, err := http.NewRequestWithContext(t.Context(), method, string(k)+"/admin/realms"+path,
		bytes.NewReader(content))
	must.NoError(t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := admin.Client(t.Context(), token).Do(request)
	must.NoError(t, err)
	defer response.Body.Close()
	if content, err = io.ReadAll(response.Body); err != nil || response.StatusCode >= http.StatusMultipleChoices {
		t.Fatalf("%s %s: %s %s (%v)", method, path, response.Status, content, err)
	}
	if method == http.MethodGet {
		must.NoError(t, json.Unmarshal(content, &list))
	}
	return list
}

// find returns the item with a name from the list at path, and the item's own path.
func (k keycloak) find(t *testing.T, path, name string) (item object, itemPath string) {
	t.Helper()
	for _, item := range k.call(t, http.MethodGet, path, nil) {
		if item["name"] == name || item["username"] == name {
			return item, path + "/" + item["id"].(string)
		}
	}
	t.Fatalf("no %q in %s", name, path)
	return nil, ""
}

// createRealm registers the clients as docs/reference/access.md describes, and a user with the realm role
// "staff".
func (k keycloak) createRealm(t *testing.T, f *fixture) (issuer string) {
	k.call(t, http.MethodPost, "", object{"realm": "acme", "enabled": true, "accessTokenLifespan": 30,
		"roles": object{"realm": []object{{"name": "sre"}, {"name": "staff"}}},
		"clients": []object{
			{"clientId": consoleClient, "secret": f.clientSecret, "redirectUris": []string{f.url + callbackPath}},
			{"clientId": cliClient, "publicClient": true, "redirectUris": []string{"http://127.0.0.1/callback"},
				"attributes": object{"oauth2.device.authorization.grant.enabled": "true"}},
		}})
	k.call(t, http.MethodPost, "/acme/users", object{"username": "ada", "enabled": true, "firstName": "Ada",
		"lastName": "Lovelace", "email": "ada@example.com", "emailVerified": true,
		"credentials": []object{{"type": "password", "value": password}}})
	k.changeRole(t, http.MethodPost, "staff")
	return string(k) + "/realms/acme"
}

// changeRole assigns a realm role to the user with POST, and removes it with DELETE.
func (k keycloak) changeRole(t *testing.T, method, name string) {
	role, _ := k.find(t, "/acme/roles", name)
	_, user := k.find(t, "/acme/users", "ada")
	k.call(t, method, user+"/role-mappings/realm", []object{role})
}

// sendRolesIn makes the "realm roles" mapper add its claim only to the ID token ("id") or to UserInfo ("userinfo").
func (k keycloak) sendRolesIn(t *testing.T, target string) {
	_, scope := k.find(t, "/acme/client-scopes", "roles")
	mapper, path := k.find(t, scope+"/protocol-mappers/models", "realm roles")
	config := mapper["config"].(object)
	config["id.token.claim"], config["userinfo.token.claim"] = "false", "false"
	config[target+".token.claim"] = "true"
	k.call(t, http.MethodPut, path, mapper)
}

// logInToKeycloak fills in the password form, unless Keycloak still has a session and shows the next page.
func (b browser) logInToKeycloak(nextPageSelector string) {
	b.t.Helper()
	b.waitForPageWith("#kc-form-login, " + nextPageSelector)
	hasForm, err := chromedp.Run(b, chromedp.Evaluate[bool](`document.querySelector("#kc-form-login") !== null`))
	must.NoError(b.t, err)
	if hasForm {
		b.do(chromedp.SendKeys(chromedp.ID("username"), "ada"), chromedp.SendKeys(chromedp.ID("password"), password),
			chromedp.Click(chromedp.ID("kc-login")))
	}
	b.waitForPageWith(nextPageSelector)
}

func TestLogin_FollowsKeycloakRecipe(t *testing.T) {
	k := keycloak(testenv.Keycloak(t))
	f := startFixture(t, "a secret with +/= in it", "realm_access.roles",
		func(f *fixture) string { return k.createRealm(t, f) })
	b, fairlead := f.startBrowser(t), cli{t, testenv.Program(t, testenv.CLIProgram), t.TempDir()}
	logIn := func() command {
		login := fairlead.start("login", f.url, "--ca-file", f.caFile)
		b.do(chromedp.Navigate(login.await(`(http://localhost\S+)\n`)))
		b.logInToKeycloak("body > h1")
		return login
	}
	// By default, only the access token has the roles.
	logIn().expect(false, `no "realm_access.roles" claim`, "Add to ID token")

	for _, target := range []string{"id", "userinfo"} {
		t.Log("sending the roles in:", target)
		k.sendRolesIn(t, target)
		logIn().expect(true, "(ada@example.com) with the viewer role")
		b.do(chromedp.Navigate(f.url + "/console/login/sso"))
		b.logInToKeycloak(".who, #sso")
		b.expectRole("viewer")

		k.changeRole(t, http.MethodPost, "sre")
		for range 2 { // The first renewal can have started before the change.
			previous := b.sessionCookie()
			must.Eventually(t, waitTimeout, "the page renews its session", func() bool {
				return b.sessionCookie() != previous
			})
		}
		b.do(chromedp.Navigate(f.url + "/console/accounts"))
		b.expectRole("operator")
		b.do(chromedp.Click(chromedp.CSS(".who button")), chromedp.WaitVisible(chromedp.ID("sso")))
		// The CLI's login outlasts the logout from the console.
		fairlead.expireLogin()
		fairlead.start("whoami").expect(true, "operator")
		k.changeRole(t, http.MethodDelete, "sre")
		fairlead.expireLogin()
		fairlead.start("token", "create", "--role", "viewer").expect(false, "requires the operator role")
		fairlead.start("logout").expect(true, "Logged out of "+f.url)
	}

	device := fairlead.start("login", f.url, "--ca-file", f.caFile, "--device")
	b.do(chromedp.Navigate(device.await(`open (\S+) and`) + "?user_code=" + device.await(`enter the code (\S+)\n`)))
	b.logInToKeycloak("[name=accept]")
	b.do(chromedp.Click(chromedp.CSS("[name=accept]")))
	device.expect(true, "(ada@example.com) with the viewer role")
	console := fairlead.start("console", "--no-browser")
	b.do(chromedp.Navigate(console.await(`(http://127\S+)\n`)))
	b.expectRole("viewer")
	console.stop()
}

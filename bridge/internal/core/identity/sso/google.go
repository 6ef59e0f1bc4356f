package sso

import (
	"slices"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// googleIssuer identifies Google, whose metadata does not reveal how it differs. Other providers that list no
// offline_access scope issue refresh tokens anyway, and must not ask for consent at every login.
const googleIssuer = "https://accounts.google.com"

func (p *provider) adaptToGoogle(isConfidential bool) {
	// Google rejects the offline_access scope, and issues a web client's refresh token only after its consent page.
	p.Scopes = slices.DeleteFunc(p.Scopes, func(scope string) bool { return scope == oidc.ScopeOfflineAccess })
	p.authOptions = []oauth2.AuthCodeOption{oauth2.AccessTypeOffline, oauth2.SetAuthURLParam("prompt", "consent")}
	// A revocation ends the user's logins to all clients of the project, such as the CLI and Gate. The console omits
	// it, because its refresh token is useless without the client secret.
	if isConfidential {
		p.revocationURL = ""
	}
}

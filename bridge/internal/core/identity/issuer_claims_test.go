package identity_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

type claims = map[string]any

// operatorRule returns a rule that grants the operator role to the issuer's tokens that have a value in a claim.
func (i *fakeIssuer) operatorRule(claim, value string) identity.TokenRule {
	return identity.TokenRule{Issuer: i.server.URL, Audience: "fairlead", Claim: claim, Values: []string{value},
		Role: identity.RoleOperator}
}

// identify authenticates a token that has the given claims.
func (i *fakeIssuer) identify(t *testing.T, c claims, rules ...identity.TokenRule) (identity.Identity, error) {
	t.Helper()
	users, err := identity.NewOIDCAuthenticator(rules)
	must.NoError(t, err)
	return users.Identify(t.Context(), i.token("fairlead", time.Hour, c))
}

func TestOIDC_MatchesClaims(t *testing.T) {
	const ada = "ada@example.com"
	i := newFakeIssuer(t)
	for name, c := range map[string]struct {
		claim  string
		claims claims
		// wantErr is empty if the token matches.
		wantErr string
	}{
		"verified email":            {"email", claims{"email": ada, "email_verified": true}, ""},
		"no statement on the email": {"email", claims{"email": ada}, ""},
		"verified as a string":      {"email", claims{"email": ada, "email_verified": "true"}, ""},
		"unverified email": {"email", claims{"email": ada, "email_verified": false},
			`"email_verified" is not true`},
		"unverified as a string":  {"email", claims{"email": ada, "email_verified": "false"}, "not verified"},
		"null verification":       {"email", claims{"email": ada, "email_verified": nil}, "not verified"},
		"numeric verification":    {"email", claims{"email": ada, "email_verified": 1}, "not verified"},
		"Entra verified domain":   {"email", claims{"email": ada, "xms_edov": true}, ""},
		"Entra unverified domain": {"email", claims{"email": ada, "xms_edov": false}, `"xms_edov" is not true`},
		"contradicting verification": {"email", claims{"email": ada, "email_verified": true, "xms_edov": false},
			"not verified"},
		"unverified nested email": {"profile.email",
			claims{"profile": claims{"email": ada, "email_verified": false}}, "not verified"},
		"unverified namespaced email": {"https://example.com/email",
			claims{"https://example.com/email": ada, "https://example.com/email_verified": false}, "not verified"},
		"namespaced copy of an unverified email": {"https://example.com/email",
			claims{"https://example.com/email": ada, "email": ada, "email_verified": false}, "not verified"},
		"unverified email as the user name": {"preferred_username",
			claims{"preferred_username": ada, "email": "Ada@example.com", "email_verified": false}, "not verified"},
		"unverified phone number": {"phone_number",
			claims{"phone_number": ada, "phone_number_verified": false}, "not verified"},
		"groups with an unverified email": {"groups",
			claims{"groups": []string{ada}, "email": "eve@example.com", "email_verified": false}, ""},

		"Keycloak realm role": {"realm_access.roles", claims{"realm_access": claims{"roles": []string{"x", ada}}}, ""},
		"Keycloak client with dots": {"resource_access.app.example.com.roles",
			claims{"resource_access": claims{"app": claims{}, "app.example.com": claims{"roles": []string{ada}}}}, ""},
		"URL":         {"https://example.com/groups", claims{"https://example.com/groups": []string{ada}}, ""},
		"below a URL": {"https://example.com/app.roles", claims{"https://example.com/app": claims{"roles": ada}}, ""},
		"exact name":  {"a.b", claims{"a.b": ada, "a": claims{"b": "x"}}, ""},
		"exact name hides the path": {"a.b", claims{"a.b": "x", "a": claims{"b": ada}},
			`no value of the "a.b" claim matches`},
		"path through a string": {"a.b", claims{"a": ada}, `the token has no "a.b" claim`},
		"object": {"realm_access", claims{"realm_access": claims{"roles": ada}},
			`the "realm_access" claim is not a string or a list of strings`},
		"missing claim": {"groups", nil, `the token has no "groups" claim`},

		"Entra overage": {"groups", claims{"_claim_names": claims{"groups": "src1"},
			"_claim_sources": claims{"src1": claims{"endpoint": i.server.URL + "/groups"}}}, "group overage"},
		"Entra overage in the implicit flow": {"groups", claims{"hasgroups": true}, "claim: roles"},
		"app roles despite an overage": {"roles",
			claims{"roles": []string{ada}, "hasgroups": true}, ""},
		"other distributed claim": {"roles", claims{"_claim_names": claims{"roles": "src1"},
			"_claim_sources": claims{"src1": claims{"endpoint": i.server.URL + "/roles"}}}, "distributed claim"},
	} {
		t.Run(name, func(t *testing.T) {
			id, err := i.identify(t, c.claims, i.operatorRule(c.claim, ada))
			if c.wantErr == "" {
				if err != nil || id.Role != identity.RoleOperator {
					t.Errorf("got role %q and error %v, want the operator role", id.Role, err)
				}
				return
			}
			if !errors.Is(err, identity.ErrUnauthenticated) || !strings.Contains(err.Error(), c.wantErr) ||
				strings.Contains(err.Error(), "add the subject") {
				t.Errorf("got role %q and error %v, want %q", id.Role, err, c.wantErr)
			}
		})
	}
}

func TestOIDC_ReportsClaimProblemBeforeAudienceOfAnotherRule(t *testing.T) {
	i := newFakeIssuer(t)
	other := i.operatorRule("groups", "sre")
	other.Audience = "other"
	_, err := i.identify(t, claims{"hasgroups": true}, i.operatorRule("groups", "sre"), other,
		i.operatorRule("groups", "ops"))
	if err == nil || strings.Count(err.Error(), "group overage") != 1 {
		t.Errorf("got %v, want the group overage once", err)
	}
}

package identity

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
)

// ClaimError is an ErrUnauthenticated for a user's token that is valid, but matches no rule. The token's signature and
// audience were verified, so the user may see the message. The message never contains the values of a rule.
type ClaimError struct {
	// Actor is the name of the user in the audit log.
	Actor   string
	message string
	token   *oidc.IDToken
}

// IsClaimError reports whether err rejects a valid token from an identity provider because no rule grants it a role.
func IsClaimError(err error) bool { return errors.As(err, new(*ClaimError)) }

func (e *ClaimError) Error() string { return e.message }

// Is reports whether target is ErrUnauthenticated.
func (e *ClaimError) Is(target error) bool { return target == ErrUnauthenticated }

// tokenClaims is the payload of a verified token, or a JSON object within the payload.
type tokenClaims map[string]any

// find returns the object that contains the claim at path, and the claim's key in that object. The object is nil if
// there is no such claim.
//
// A dot separates the keys of nested objects, but a key can also contain dots, as a URL does. The longest key
// therefore takes precedence at each level.
func (c tokenClaims) find(path string) (parent tokenClaims, key string) {
	if _, found := c[path]; found {
		return c, path
	}
	for dot := strings.LastIndexByte(path, '.'); dot >= 0; dot = strings.LastIndexByte(path[:dot], '.') {
		if child, isObject := c[path[:dot]].(map[string]any); isObject {
			if parent, key = tokenClaims(child).find(path[dot+1:]); parent != nil {
				return parent, key
			}
		}
	}
	return nil, ""
}

// trustedValues returns the values of the claim at path that a rule may match. The error explains to the user why the
// claim is unusable.
func (c tokenClaims) trustedValues(path string) ([]string, error) {
	parent, key := c.find(path)
	if parent == nil {
		return nil, c.explainMissingClaim(path)
	}
	var values []string
	switch value := parent[key].(type) {
	case string:
		values = []string{value}
	case []any:
		for _, item := range value {
			if text, isString := item.(string); isString {
				values = append(values, text)
			}
		}
	default:
		return nil, fmt.Errorf("the %q claim is not a string or a list of strings; "+
			"to match a nested claim, use a path such as realm_access.roles in admin.oidc", path)
	}
	// OpenID Connect pairs email and phone_number with such a flag, and providers do so for copies under other names.
	if flag := key + "_verified"; parent.denies(flag) {
		return nil, unverifiedClaimError(path, flag)
	}
	// An unverified address counts in no claim, because providers also copy it, for example to preferred_username.
	if flag := c.deniedEmailFlag(); flag != "" && len(values) > 0 {
		values = slices.DeleteFunc(values, func(value string) bool { return strings.EqualFold(value, c.text("email")) })
		if len(values) == 0 {
			return nil, unverifiedClaimError(path, flag)
		}
	}
	return values, nil
}

func unverifiedClaimError(path, flag string) error {
	return &unusableClaimError{fmt.Sprintf(
		"the %q claim is not verified (%q is not true); verify it with the identity provider", path, flag)}
}

// unusableClaimError means that the user might have a matching value, but the token does not prove it.
type unusableClaimError struct{ message string }

func (e *unusableClaimError) Error() string { return e.message }

func isUnusableClaim(err error) bool {
	var unusable *unusableClaimError
	return errors.As(err, &unusable)
}

func (c tokenClaims) explainMissingClaim(path string) error {
	// The keys of _claim_names are claims that the provider serves from another endpoint. Microsoft Entra ID sends
	// hasgroups instead if the token must fit into a URL.
	distributed, _ := c["_claim_names"].(map[string]any)
	_, isDistributed := distributed[path]
	switch {
	case path == "groups" && (isDistributed || c.confirms("hasgroups")):
		return &unusableClaimError{`the identity provider omitted the "groups" claim because the user has too many ` +
			`groups (group overage); in Microsoft Entra ID, send only the groups that are assigned to the ` +
			`application, or assign app roles and set "claim: roles" in admin.oidc`}
	case isDistributed:
		return &unusableClaimError{fmt.Sprintf("the %q claim is a distributed claim, which the bridge does not fetch; "+
			"configure the identity provider to include it in the token", path)}
	}
	return fmt.Errorf("the token has no %q claim; %s", path, missingClaimFix(path))
}

// missingClaimFix returns what to do about a missing claim. Providers also omit a list that is empty.
func missingClaimFix(path string) string {
	switch name, _, _ := strings.Cut(path, "."); name {
	case "groups":
		return "ask the provider's administrator to add you to a group and to send the claim to this client " +
			"(Okta: groups claim filter; Entra ID: token configuration; Keycloak: Group Membership mapper). " +
			"Google has no groups, so match hd or email in admin.oidc"
	case "roles":
		return "ask the provider's administrator to assign you a role for this client (Entra ID: an app role)"
	case "realm_access", "resource_access":
		return `ask Keycloak's administrator to assign you a role, and to enable "Add to ID token" in the mapper of ` +
			`the "roles" client scope`
	case "hd":
		return "log in with a Google Workspace account instead of a personal account"
	}
	return "request the scope that adds it, configure the identity provider to send it, " +
		"or use another claim in admin.oidc"
}

// emailFlags are the claims that state whether the email claim is verified. Microsoft Entra ID never sends
// email_verified, but has the optional claim xms_edov.
var emailFlags = []string{"email_verified", "xms_edov"}

// deniedEmailFlag returns the claim that marks the email address as unverified, or "" if there is none. As in
// Kubernetes, a token without such a claim leaves the address usable.
func (c tokenClaims) deniedEmailFlag() string {
	if i := slices.IndexFunc(emailFlags, c.denies); i >= 0 {
		return emailFlags[i]
	}
	return ""
}

// hasVerifiedEmail reports whether the provider explicitly states that the email address is verified.
func (c tokenClaims) hasVerifiedEmail() bool {
	return slices.ContainsFunc(emailFlags, c.confirms) && c.deniedEmailFlag() == ""
}

// confirms reports whether a flag is true. Some providers send booleans as strings.
func (c tokenClaims) confirms(flag string) bool { return c[flag] == true || c[flag] == "true" }

// denies reports whether a flag is present with any value other than true.
func (c tokenClaims) denies(flag string) bool {
	_, found := c[flag]
	return found && !c.confirms(flag)
}

// text returns a top-level claim, or "" if the claim is not a string.
func (c tokenClaims) text(name string) string {
	text, _ := c[name].(string)
	return text
}

package identity

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
)

// UserInfoSource reads the UserInfo endpoint of one issuer.
type UserInfoSource interface {
	Issuer() string
	// UserInfo returns claims that the caller must not change, and may cache them until expiresAt. The error is an
	// ErrUnavailable if a retry can succeed. The user may see any other error.
	UserInfo(ctx context.Context, accessToken string, expiresAt time.Time) (map[string]any, error)
}

// HasClaim reports whether the payload of a token has the claim that a rule specifies with path.
func HasClaim(payload map[string]any, path string) bool {
	parent, _ := tokenClaims(payload).find(path)
	return parent != nil
}

// IdentifyWithUserInfo is like Identify, but reads missing groups or roles from UserInfo. These limits keep that from
// granting unexpected roles:
//   - An ID token that matches a rule gets exactly its own roles.
//   - The ID token's at_hash must match the access token, because other clients can map other values to a claim.
//   - The response must have the ID token's subject.
//   - It adds only lists, and replaces no claim. Users can often edit the strings in their profile.
func (s *OIDCAuthenticator) IdentifyWithUserInfo(ctx context.Context, idToken, accessToken string,
	source UserInfoSource) (Identity, error) {
	id, err := s.Identify(ctx, idToken)
	denied, isDenied := errors.AsType[*ClaimError](err)
	if !isDenied || accessToken == "" || denied.token.Issuer != source.Issuer() {
		return id, err
	}
	userInfo, err := fetchUserInfo(ctx, denied.token, accessToken, source)
	switch {
	case errors.Is(err, ErrUnavailable):
		return Identity{}, err
	case err != nil:
		denied.message += fmt.Sprintf(". Also, UserInfo cannot be used: %v", err)
		return Identity{}, denied
	}
	return s.identify(ctx, idToken, userInfo)
}

func fetchUserInfo(ctx context.Context, token *oidc.IDToken, accessToken string,
	source UserInfoSource) (tokenClaims, error) {
	if token.VerifyAccessToken(accessToken) != nil {
		return nil, errors.New("the access token was not issued with the ID token")
	}
	userInfo, err := source.UserInfo(ctx, accessToken, token.Expiry)
	if err == nil && userInfo["sub"] != token.Subject {
		return nil, errors.New("the response has another subject")
	}
	return userInfo, err
}

// addMissingLists copies the claims at paths from userInfo, if they are lists that c does not have.
func (c tokenClaims) addMissingLists(userInfo tokenClaims, paths ...string) {
	for _, path := range paths {
		parent, key := userInfo.find(path)
		if list, isList := parent[key].([]any); isList && !HasClaim(c, path) && !parent.denies(key+"_verified") {
			c[path] = list
		}
	}
}

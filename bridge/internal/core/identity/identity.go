package identity

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/truncate"
)

// Identity is an authenticated agent, plugin or user.
type Identity struct {
	// Name describes the credential in logs and the audit log, such as "token 12ab34cd56ef" or "certificate CN=agent".
	Name string
	// DisplayName adds a readable name to the subject of an identity provider's user. Users can change that name, so it
	// must not affect permissions or impersonation. See Actor.
	DisplayName string
	// Qualifiers distinguish identities that have the same Name, for example by issuer. They are not for display.
	Qualifiers []string
	// TokenID is the ID of the token that backs the identity, if any.
	TokenID  string
	Patterns []string
	// RulesConfigKey is the configuration key whose rules granted the account Patterns, such as "agents.certificates".
	// It
	// is empty if the patterns come from a token.
	RulesConfigKey string
	// Role is the role of a user. It is empty for agents.
	Role Role
	// HasTeamLimits is true for an account-manager whose role only adds up from a team-manager rule and other rules.
	HasTeamLimits bool
	// IssuerPatterns is TokenSpec.IssuerPatterns of an agent's token.
	IssuerPatterns []string
	// ReadAccess is what a team role can see in addition to the accounts that match Patterns.
	ReadAccess ReadAccess
	// RoleHint explains why a rule that might grant more permissions could not be applied. It is usually empty.
	RoleHint string
	// Invalidated is closed when the token is revoked or expires. Sessions that use the token must then end.
	// Invalidated is nil for
	// credentials without a token.
	Invalidated <-chan struct{}
	// ExpiresAt is when the credential expires and the client must authenticate again. The zero time means never. A
	// session
	// may be drained at that time instead of being closed immediately.
	ExpiresAt time.Time
	// Revalidate verifies the credential. It returns an error if the credential has become invalid before its expiry,
	// for example through revocation. Sessions that use the credential must then end. After ErrAccountsAdded, they
	// may be drained instead.
	//
	// Call Revalidate periodically from a single goroutine. It is nil for credentials that need no revalidation.
	Revalidate func() error
	// CheckKey returns an error if the agent's key may no longer use its token, and keeps the key recorded under the
	// agent's name. Call it from a single goroutine, whenever the name or AgentAuthenticator.TokenRevision changes.
	// It is nil unless the built-in CA issued the agent's certificate.
	CheckKey func(agentName string) error

	// AuthenticatedAt is when an agent opened its session.
	AuthenticatedAt time.Time
	// OwnAccountsOnly is set for an agent that must not receive dynamic accounts.
	OwnAccountsOnly bool

	// keyHash identifies the public key of a certificate that the built-in CA issued.
	keyHash string
	// creatorPatterns is TokenSpec.ManagerPatterns of an agent's token.
	creatorPatterns []string
	// matchedRules are the rules that accepted an OIDC token.
	matchedRules []*TokenRule
}

// tokenSubjectPrefix precedes the token ID in the subject of an identity that a token backs.
const tokenSubjectPrefix = "token "

// Subject returns a stable, unique key for the identity, of at most 240 bytes. It is the same for a token and all
// certificates issued for that token, and does not change when credentials are renewed.
func (i Identity) Subject() string {
	if i.TokenID != "" {
		return tokenSubjectPrefix + i.TokenID
	}
	// Append a hash of the qualifiers, because Name is not unique. The agents of all clusters can be named
	// "system:serviceaccount:fairlead:fairlead-agent".
	hash := sha256.Sum256([]byte(strings.Join(i.Qualifiers, "\n")))
	return i.Name + " " + hex.EncodeToString(hash[:12])
}

// AgentKey distinguishes an agent from the other agents that enrolled with the same token.
type AgentKey struct {
	// ID is the same for replicas that share a stored key, and survives renewals and token rotations. It is empty if
	// the agent presented only its token.
	ID string
	// VerifiedAt is when the agent opened its session.
	VerifiedAt time.Time
}

// AgentKey returns the key of an agent. For a custom certificate or a service account, its ID is the subject.
func (i Identity) AgentKey() AgentKey {
	if i.TokenID == "" {
		return AgentKey{ID: i.Subject(), VerifiedAt: i.AuthenticatedAt}
	}
	return AgentKey{ID: i.keyHash, VerifiedAt: i.AuthenticatedAt}
}

// OwnAccountsOnlyReason explains Identity.OwnAccountsOnly, after a subject such as "the agent".
const OwnAccountsOnlyReason = "accepts no dynamic accounts, because it has dynamicAccountsEnabled: false, " +
	"or its token is for accounts with accounts.policies[].replaceAfter"

// AcceptsDynamicAccounts reports whether an agent may receive the kubeconfigs of dynamic accounts.
func (i Identity) AcceptsDynamicAccounts() bool { return !i.OwnAccountsOnly }

// Actor returns the name under which the identity's actions are recorded and shown.
func (i Identity) Actor() string { return cmp.Or(i.DisplayName, i.Name) }

// ID returns the name of the identity for logs.
func (i Identity) ID() string { return i.Name }

// AccountPatterns returns the patterns of the accounts that the identity may serve.
func (i Identity) AccountPatterns() []string { return i.Patterns }

// Allows reports whether the identity may serve an account.
func (i Identity) Allows(account string) bool {
	return glob.MatchAny(i.Patterns, account)
}

// DenialReason explains why the identity may not serve an account, and how to fix that. It returns "" if the account is
// allowed.
func (i Identity) DenialReason(account string) string {
	patterns := truncate.Bytes(strings.Join(i.Patterns, ","), 300)
	switch {
	case i.Allows(account):
		return ""
	case i.RulesConfigKey != "":
		return fmt.Sprintf("%s is not authorized for account %q: the bridge's %s rules allow only %s; add the account to a rule", i.Name, account, i.RulesConfigKey, patterns)
	}
	return fmt.Sprintf("the enrollment token %s is not authorized for account %q (it allows %s); "+
		"correct the account's name in the agent configuration, or "+
		`create a new token with "fairlead token create --accounts %s" and save it in the agent's clouddriver.auth.tokenFile`,
		i.TokenID, account, patterns, shell.Quote(patterns+","+account))
}

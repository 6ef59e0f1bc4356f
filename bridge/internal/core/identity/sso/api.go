package sso

// These paths of the admin endpoint serve the CLI's login.
const (
	// SettingsPath returns Settings without authentication, or status 404 if the CLI cannot log in.
	SettingsPath = "/v1/sso"
	// LoginPath records a login in the audit log, and returns the User.
	LoginPath = "/v1/login"
	// UserPath returns the User.
	UserPath = "/v1/whoami"
)

// AccessTokenHeader carries Tokens.AccessToken. Authorization has the ID token.
const AccessTokenHeader = "Fairlead-Access-Token"

// Settings are what the CLI needs to log in. None of them is secret.
type Settings struct {
	Issuer   string   `json:"issuer"`
	ClientID string   `json:"clientId"`
	Scopes   []string `json:"scopes,omitempty"`
	// RedirectURL is a loopback URL. If it has no port, the CLI selects a free one.
	RedirectURL string `json:"redirectUrl"`
	// PublicSecret and RuleClaims are the Options of the same names.
	PublicSecret string   `json:"publicSecret,omitempty"`
	RuleClaims   []string `json:"ruleClaims,omitempty"`
}

// User describes the caller of the admin API.
type User struct {
	Name string `json:"user"`
	Role string `json:"role"`
	// Accounts are the patterns that an account manager may change.
	Accounts []string `json:"accounts,omitempty"`
	// VisibleAccounts are the patterns and account names that a team role can see.
	VisibleAccounts []string `json:"visibleAccounts,omitempty"`
	// RoleHint explains why a rule that might grant more permissions could not be applied.
	RoleHint string `json:"roleHint,omitempty"`
}

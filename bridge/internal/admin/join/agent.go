// Package join creates an enrollment token for an account, and renders the manifests and scripts that install its
// agent. The CLI and the console both use it.
//
// Invariants:
//   - The token is created after all validation, so invalid input leaves nothing behind.
//   - The token appears only in a Secret or a file, never in a command argument.
//   - Labels and roles are free text. They appear only as quoted, single-line YAML strings. The account name
//     is quoted wherever it appears. Chart values appear only as indented YAML. Every other value is validated to have
//     no meaning in a shell.
//   - Installing an agent never replaces the agent of another account. Agents share no resource but the Namespace.
//   - A chart value has the same effect as in Helm, or is rejected.
package join

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/labels"
	"github.com/fairlead/fairlead/internal/release"
)

// The RBAC levels.
const (
	rbacView   = "view"
	rbacDeploy = "deploy"
	rbacAdmin  = "admin"
	// rbacNone grants only rbac.extraRules, so it is useful only in values.
	rbacNone = "none"
)

// RBACLevels lists the RBAC levels, from least to most privileged.
var RBACLevels = []string{rbacView, rbacDeploy, rbacAdmin}

// valuesRBACLevels returns the levels that values can specify.
func valuesRBACLevels() []string { return append([]string{rbacNone}, RBACLevels...) }

// The defaults of the CLI and the console.
const (
	DefaultNamespace = "fairlead"
	DefaultRBAC      = rbacDeploy
)

// Agent describes the agent to install.
type Agent struct {
	// Account is the account that the agent serves, and Namespace is where the agent runs.
	Account, Namespace string
	// RBACLevel is one of RBACLevels, or the level in Values.
	RBACLevel string
	// IsRBACLevelExplicit is set if the user specified RBACLevel, even if it is the default.
	IsRBACLevelExplicit bool
	// Labels are the account's labels, which groups select by.
	Labels map[string]string
	// ReadRoles lists the Spinnaker roles that can view the account. WriteRoles lists the roles that can deploy to it.
	// If both
	// are empty, every user can view and deploy.
	ReadRoles, WriteRoles []string
	// BridgeAddress is the HOST:PORT of the bridges. It defaults to the address that the bridge advertises.
	BridgeAddress string
	// BehindTLSProxy is set if a proxy between the agent and the bridges terminates TLS.
	BehindTLSProxy bool
	// Registry and ImagePullSecret default to the bridge's settings.
	Registry, ImagePullSecret string
	// OpenShift omits the fixed user and group IDs, which OpenShift assigns.
	OpenShift bool
	// OmitsNamespace is set if the output must not create the namespace.
	OmitsNamespace bool
	// Values is the zero value or the result of ParseValues.
	Values Values
	// TokenTTL is the lifetime of the token. Zero means that the token never expires.
	TokenTTL time.Duration
	// EnrollWithin is the enrollment window. If it is set, the token is bound to the first agent that enrolls in that
	// time, and then does not expire.
	EnrollWithin time.Duration
}

// FieldError reports an invalid value.
type FieldError struct {
	// Field is the name of the CLI flag that sets the value.
	Field, Message string
}

func (e *FieldError) Error() string { return e.Field + ": " + e.Message }

func newFieldError(field, format string, args ...any) error {
	return &FieldError{Field: field, Message: fmt.Sprintf(format, args...)}
}

var addressPattern = regexp.MustCompile(`^[A-Za-z0-9._:\[\]-]+$`)

// Validate checks the values without contacting the bridge. It returns a *FieldError.
func (a *Agent) Validate() error {
	if err := accountname.Validate(a.Account); err != nil {
		return newFieldError("account", "invalid account name: %v", err)
	}
	switch {
	case len(validation.IsDNS1123Label(a.Namespace)) > 0:
		return newFieldError("namespace", "invalid namespace %q: must be at most 63 lowercase letters, digits or '-', "+
			"and start and end with a letter or digit", a.Namespace)
	case !slices.Contains(RBACLevels, a.RBACLevel) && a.Values.RBAC.Level != rbacNone:
		return newFieldError("rbac", "invalid RBAC level %q: must be one of %s", a.RBACLevel, strings.Join(RBACLevels, ", "))
	case a.Values.RBAC.Level != "" && a.Values.RBAC.Level != a.RBACLevel:
		return newFieldError("rbac", "%q conflicts with rbac.level %q in --values; set only one of them", a.RBACLevel,
			a.Values.RBAC.Level)
	case a.BridgeAddress != "" && !isAddress(a.BridgeAddress):
		return newFieldError("address", "invalid address %q: expected HOST:PORT", a.BridgeAddress)
	case a.ImagePullSecret != "" && len(validation.IsDNS1123Subdomain(a.ImagePullSecret)) > 0:
		// Do not include the value in the error, because the user may have passed the credential instead of the
		// Secret's name.
		return newFieldError("image-pull-secret", "must be the name of a Kubernetes Secret "+
			"(lowercase letters, digits, '-' and '.'), such as registry-credentials")
	}
	if err := a.validateTokenLifetime(); err != nil {
		return err
	}
	if a.Registry != "" {
		if err := release.ValidateRegistry(a.Registry); err != nil {
			return newFieldError("registry", "%v", err)
		}
	}
	if err := validateLabels(a.Labels); err != nil {
		return err
	}
	if err := validateRoles("read", a.ReadRoles); err != nil {
		return err
	}
	return validateRoles("write", a.WriteRoles)
}

// validateTokenLifetime rejects durations below a second. The API takes whole seconds and treats 0 as "never expires".
func (a *Agent) validateTokenLifetime() error {
	switch {
	case a.TokenTTL != 0 && a.TokenTTL < time.Second:
		return newFieldError("ttl", "must be at least 1s, got %s; omit it for a token that never expires", a.TokenTTL)
	case a.EnrollWithin != 0 && a.EnrollWithin < time.Second:
		return newFieldError("enroll-within", "must be at least 1s, got %s; use a duration such as 1h", a.EnrollWithin)
	case a.EnrollWithin != 0 && a.TokenTTL != 0:
		return newFieldError("ttl", "cannot be combined with --enroll-within, because an enrolled agent keeps its "+
			"access until you revoke the token; omit --ttl")
	}
	return nil
}

func isAddress(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" || !addressPattern.MatchString(address) {
		return false
	}
	number, err := strconv.ParseUint(port, 10, 16)
	return err == nil && number > 0
}

// ParseLabels converts KEY=VALUE pairs to a map. A value can contain any text, including '=' and ','.
func ParseLabels(pairs []string) (map[string]string, error) {
	parsed := map[string]string{}
	for _, pair := range pairs {
		key, value, found := strings.Cut(pair, "=")
		if !found {
			return nil, newFieldError("label", "invalid label %q: expected KEY=VALUE, such as env=prod", pair)
		}
		if _, duplicate := parsed[key]; duplicate {
			return nil, newFieldError("label", "label %q is set twice; remove the duplicate", key)
		}
		parsed[key] = value
	}
	return parsed, nil
}

func validateLabels(all map[string]string) error {
	if err := labels.Validate(all); err != nil {
		return newFieldError("label", "%s", strings.TrimPrefix(err.Error(), "labels: "))
	}
	for key, value := range all {
		if !utf8.ValidString(key) || !utf8.ValidString(value) {
			return newFieldError("label", "invalid label %q: must be UTF-8 text", key)
		}
	}
	return nil
}

// validateRoles rejects the roles that the agent would reject when it loads its configuration.
func validateRoles(field string, roles []string) error {
	invisible := func(r rune) bool { return !unicode.IsGraphic(r) || r == unicode.ReplacementChar }
	for _, role := range roles {
		switch role = strings.TrimSpace(role); {
		case role == "":
			return newFieldError(field, "a role name is empty; separate roles with single commas, such as dev,ops")
		case strings.ContainsFunc(role, invisible):
			return newFieldError(field, "invalid role %q: must not contain a line break or another invisible character", role)
		case strings.HasPrefix(role, "encrypted:"), strings.HasPrefix(role, "encryptedFile:"):
			return newFieldError(field, "invalid role %q: use the role name instead of a secret reference", role)
		}
	}
	return nil
}

package identity

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/limits"
)

// TokenSpec describes a token to create.
type TokenSpec struct {
	Patterns []string
	// TTL is the token's lifetime. Zero means that it never expires.
	TTL         time.Duration
	Description string
	// MaxUses limits how many agents may enroll with the token. Zero means no limit. If there is a limit, each agent
	// must persist its certificate, and TTL applies only to an agent's first enrollment.
	MaxUses int
	// Role, if set, makes the token an admin API token for a user instead of an enrollment token.
	Role Role
	// IssuerPatterns are the TeamPatterns of the user who creates an enrollment token. Its agents share that user's
	// limits.
	IssuerPatterns []string
	// ManagerPatterns are the ManagerPatterns of that user.
	ManagerPatterns []string
}

// Validate returns an error if the spec is invalid.
func (spec TokenSpec) Validate() error {
	if err := spec.Role.validateAccounts(spec.Patterns); err != nil {
		return err
	}
	switch {
	case spec.Role != "" && spec.MaxUses != 0:
		return errors.New("uses: applies only to enrollment tokens")
	case spec.MaxUses < 0 || spec.MaxUses > maxTokenUses:
		return fmt.Errorf("uses: the value %d must be between 1 and %d; omit it for unlimited uses", spec.MaxUses,
			maxTokenUses)
	case spec.TTL < 0:
		return fmt.Errorf("ttl: invalid value %s: must not be negative; omit it for a token that never expires", spec.TTL)
	case len(spec.Description) > maxDescriptionBytes:
		return fmt.Errorf("description: too long (%d bytes, maximum %d)", len(spec.Description),
			maxDescriptionBytes)
	}
	return nil
}

const (
	// maxTokenUses limits the number of keys that are enrolled with one token.
	maxTokenUses = limits.TokenUses
	// maxDescriptionBytes is the size of the description column.
	maxDescriptionBytes = 255
)

// Create creates an enrollment token with unlimited uses for the accounts that match patterns. A zero ttl means that it
// never expires.
func (t *TokenManager) Create(ctx context.Context, patterns []string, ttl time.Duration, description string) (id,
	secret string, err error) {
	return t.CreateFromSpec(ctx, TokenSpec{Patterns: patterns, TTL: ttl, Description: description})
}

// CreateFromSpec creates a token. The secret is returned once and is never stored.
func (t *TokenManager) CreateFromSpec(ctx context.Context, spec TokenSpec) (id, secret string, err error) {
	if err := spec.Validate(); err != nil {
		return "", "", err
	}
	return t.generateAndStore(ctx, spec)
}

func (t *TokenManager) generateAndStore(ctx context.Context, spec TokenSpec) (id, secret string, err error) {
	var random [32]byte
	var idBytes [6]byte
	if _, err := rand.Read(random[:]); err != nil {
		return "", "", err
	}
	if _, err := rand.Read(idBytes[:]); err != nil {
		return "", "", err
	}
	prefix := userTokenPrefix
	if spec.Role == "" {
		prefix = TokenPrefix
	} else if spec.Role.IsLimited() {
		prefix = teamTokenPrefix
	}
	id, secret = hex.EncodeToString(idBytes[:]), prefix+base64.RawURLEncoding.EncodeToString(random[:])
	row := store.Token{
		ID:              id,
		Hash:            sha256.Sum256([]byte(secret)),
		AccountPatterns: spec.Patterns,
		IssuerPatterns:  spec.IssuerPatterns,
		ManagerPatterns: spec.ManagerPatterns,
		Description:     spec.Description,
		MaxUses:         spec.MaxUses,
		Role:            string(spec.Role),
	}
	if row.AccountPatterns == nil {
		row.AccountPatterns = []string{}
	}
	if err := t.store.PutToken(ctx, row, spec.TTL.Milliseconds()); err != nil {
		return "", "", err
	}
	return id, secret, nil
}

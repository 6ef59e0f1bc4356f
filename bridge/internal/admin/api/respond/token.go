package respond

import (
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// Token returns the API message for a token, which omits the token's hash.
func Token(t store.Token) *adminv1.Token {
	return &adminv1.Token{
		Id: t.ID, Accounts: t.AccountPatterns, Description: t.Description, Revoked: t.RevokedAt != 0,
		Uses: uint32(t.MaxUses), Used: uint32(t.UseCount), Role: t.Role,
		Created: TimestampFromMillis(t.CreatedAt), Expires: TimestampFromMillis(t.ExpiresAt),
		LastUsed:     TimestampFromMillis(t.LastUsedAt),
		LastRejected: TimestampFromMillis(t.LastRejectedAt), RejectedAgent: t.RejectedAgent,
	}
}

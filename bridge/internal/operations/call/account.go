package call

import (
	"context"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Account is what Clouddriver gets of an account: the declaration with what the bridge alone knows, the cached types
// and the labels of dynamic accounts. A group of accounts is one, too, although no agent declares it.
type Account struct {
	// Declared is what the agent said; Declared.Name is the account's name.
	Declared *linkv1.Account
	// Facts is the last that an agent reported of the cluster; nil if none ever did.
	Facts *linkv1.Facts
	// Types are table types in which the account has rows beyond the default ones and the declared kinds; may be empty.
	Types []cats.Type
	// Labels are what groups find the account by.
	Labels map[string]string
	// Group reports that the account is a group.
	Group bool
}

// Accounts is the registry of accounts.
type Accounts interface {
	// List returns all accounts sorted by name. complete is false while accounts may exist that the bridge does not
	// know yet.
	List() (all []Account, complete bool)
	// Complete returns the second result of List, in constant time.
	IsComplete() bool
	// Find returns one account. One that another bridge has told of is known, even if this one has not read it yet.
	Find(ctx context.Context, name string) (account Account, known bool)
	// Changed returns a channel that is closed at the next change of what List returns.
	Changed() <-chan struct{}
	// HoldNew reads the accounts from the database and calls held with those whose rows are being deleted, which List
	// lacks; from before that until ctx ends no account gets rows that neither has then. If ctx ends with a cause of
	// its own, the caller has not gone and may need it longer.
	HoldNew(ctx context.Context, held func(leaving []Account) error) error
}

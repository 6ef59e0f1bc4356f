package call

import (
	"context"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Account is an account as Clouddriver sees it. It combines the agent's declaration with data that only the bridge has:
// the cached table types and the labels of a dynamic account. A group is also an Account, although no agent declares
// it.
type Account struct {
	// Declaration holds the account's name and settings, as the agent declared them.
	Declaration *linkv1.Account
	// ClusterInfo is the cluster information that an agent last reported, such as namespaces and custom resources. It
	// is nil if no agent has reported any.
	ClusterInfo *linkv1.Facts
	// ExtraTableTypes lists the table types in which the account has rows, other than the default types and the
	// declared kinds. It may be empty.
	ExtraTableTypes []cats.Type
	// ExtraCachingAgents lists other caching agents whose rows Clouddriver's cleanup must keep.
	ExtraCachingAgents []string
	// Labels are the account's labels, by which a group can select the account as a member.
	Labels map[string]string
	// IsGroup is true if the account represents a group.
	IsGroup bool
}

// Accounts is the registry of accounts.
type Accounts interface {
	// List returns all accounts sorted by name. complete is false while the bridge may not have loaded all accounts
	// yet.
	List() (all []Account, complete bool)
	// ListChanges returns what may have changed in the result of List after a revision. 0 selects all accounts.
	ListChanges(revision uint64) AccountChanges
	// IsComplete reports whether the bridge has loaded all accounts. Unlike List, it takes constant time.
	IsComplete() bool
	// Find returns one account. It also finds an account that another bridge has stored but this bridge has not loaded
	// yet.
	Find(ctx context.Context, name string) (account Account, known bool)
	// Changed returns a channel that is closed when the result of List next changes.
	Changed() <-chan struct{}
	// BlockNewAccounts prevents new accounts from writing rows until ctx is done, so that Clouddriver's cache cleanup
	// cannot
	// delete those rows.
	//
	// BlockNewAccounts reloads the accounts from the database and then calls held. The argument lists the accounts
	// whose rows
	// are being deleted, which List omits. While new accounts are blocked, only the accounts in that argument and the
	// accounts that List returns can write rows.
	//
	// If ctx is canceled with a custom cause, the caller is still connected and may need new accounts to stay blocked
	// for longer.
	BlockNewAccounts(ctx context.Context, held func(leaving []Account) error) error
}

// AccountChanges is the result of Accounts.ListChanges.
type AccountChanges struct {
	// Revision is the argument for the next call.
	Revision uint64
	// IsFull is true if Accounts has all accounts, so that any other account was removed.
	IsFull bool
	// IsComplete is false while the bridge may not have loaded all accounts yet.
	IsComplete bool
	// Accounts has the new and the changed accounts. It may also have unchanged accounts.
	Accounts []Account
	// Removed has the names that are no longer listed, unless Accounts has them.
	Removed []string
}

package decision

import "google.golang.org/protobuf/proto"

// This file limits the accounts that agents can declare. The limits are needed because every bridge and every
// Clouddriver holds all declarations in memory, even after the agents disconnect. A limit never removes an existing
// account, but it can reject an update that makes the account's declaration larger.

// Limits bounds the number of accounts and the total size of their declarations. Zero means no limit.
type Limits struct {
	MaxAccounts, MaxBytes int
	// MaxAccountsPerIdentity and MaxBytesPerIdentity apply to each agent identity separately. An account counts toward
	// the identity that first declared it.
	MaxAccountsPerIdentity, MaxBytesPerIdentity int
}

// Usage is the number of accounts in a set and the total size of their declarations.
type Usage struct{ Accounts, Bytes int }

// Quota has the limits, and how much of them is in use.
type Quota struct {
	Limits Limits
	// Total covers all accounts. Owned covers those of NextOwner.
	Total, Owned Usage
}

// The label values of the metric are the names of the settings.
const (
	accountsLabel            = "accounts.maximum"
	bytesLabel               = "accounts.maximumBytes"
	accountsPerIdentityLabel = "accounts.maximumPerIdentity"
	bytesPerIdentityLabel    = "accounts.maximumBytesPerIdentity"
)

// LimitLabels returns all values of Verdict.ExceededLimit.
func LimitLabels() []string {
	return []string{accountsLabel, bytesLabel, accountsPerIdentityLabel, bytesPerIdentityLabel}
}

// limit is one setting, with the value that a declaration would reach.
type limit struct {
	setting, label     string
	maxValue, newValue int
	subject, unit      string
}

// checkLimits rejects a new account, or a larger declaration, that exceeds a limit.
func checkLimits(d *decider) *Verdict {
	for _, l := range d.affectedLimits() {
		if l.maxValue == 0 || l.newValue <= l.maxValue {
			continue
		}
		verdict := reject(RuleLimit, "limit exceeded: %s would have %d %s, but %s is %d; "+
			`remove unused accounts with "fairlead account remove", or raise %[4]s on every bridge`,
			l.subject, l.newValue, l.unit, l.setting, l.maxValue)
		verdict.ExceededLimit = l.label
		return verdict
	}
	return nil
}

func (d *decider) affectedLimits() (limits []limit) {
	const installation, bytes = "this installation", "bytes of account declarations"
	q, next := d.name.Quota, d.accepted.Account
	if d.isNew() {
		limits = append(limits,
			limit{"accounts.maximumPerIdentity", accountsPerIdentityLabel, q.Limits.MaxAccountsPerIdentity,
				q.Owned.Accounts + 1, next.Owner.Text, "accounts"},
			limit{"accounts.maximum", accountsLabel, q.Limits.MaxAccounts,
				q.Total.Accounts + 1, installation, "accounts"})
	}
	if addedBytes := proto.Size(next.Declaration) - proto.Size(d.stored()); addedBytes > 0 {
		limits = append(limits,
			limit{"accounts.maximumBytesPerIdentity", bytesPerIdentityLabel, q.Limits.MaxBytesPerIdentity,
				q.Owned.Bytes + addedBytes, next.Owner.Text, bytes},
			limit{"accounts.maximumBytes", bytesLabel, q.Limits.MaxBytes,
				q.Total.Bytes + addedBytes, installation, bytes})
	}
	return limits
}

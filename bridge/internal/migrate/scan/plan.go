package scan

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/glob"
)

// Rules selects the accounts to import by name pattern.
type Rules struct {
	// StoredPatterns selects accounts in Clouddriver's database. ConfiguredPatterns selects accounts in Clouddriver's
	// other sources. ExcludePatterns excludes accounts from both selections.
	StoredPatterns, ConfiguredPatterns, ExcludePatterns []string
	// AdoptedAccounts maps the accounts that a user imported by name to the source that they are synced from.
	AdoptedAccounts map[string]Source
}

// Source identifies where Clouddriver keeps an account's definition.
type Source string

// StoredSource is Clouddriver's database. ConfiguredSource stands for all of Clouddriver's other account sources, such
// as its configuration files.
const (
	StoredSource     Source = "stored"
	ConfiguredSource Source = "configured"
)

// matches reports whether the rules select the named account in a source.
func (r Rules) matches(source Source, name string) bool {
	patterns := r.StoredPatterns
	if source == ConfiguredSource {
		patterns = r.ConfiguredPatterns
	}
	return (glob.MatchAny(patterns, name) || r.AdoptedAccounts[name] == source) && !r.isExcluded(name)
}

// shouldDeleteWithOriginal reports whether an imported account must be deleted when its original in source is deleted.
func (r Rules) shouldDeleteWithOriginal(source Source, row store.DynamicAccount) bool {
	if row.Source == SourceArmoryCopy {
		r.AdoptedAccounts = nil
	}
	return source.IsSourceOf(row.ImportedFrom) && r.matches(source, row.Name) && !isDeleting(row)
}

// isExcluded reports whether the named account is excluded from all sources.
func (r Rules) isExcluded(name string) bool { return glob.MatchAny(r.ExcludePatterns, name) }

// accountsAdoptedFrom returns the sorted names of the accounts that were adopted from a source.
func (r Rules) accountsAdoptedFrom(source Source) (names []string) {
	for name, from := range r.AdoptedAccounts {
		if from == source {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// shouldScan reports whether the rules select any accounts in a source.
func (r Rules) shouldScan(source Source) bool {
	return source == StoredSource && len(r.StoredPatterns) > 0 || source == ConfiguredSource &&
		len(r.ConfiguredPatterns) > 0 || len(r.accountsAdoptedFrom(source)) > 0
}

// ListedAccount is an entry in the listing of a source. Origin is a version string that consists of the source's name
// and the modification time or hash of the definition. It changes whenever the definition changes.
type ListedAccount struct{ Name, Origin string }

// IsSourceOf reports whether origin refers to this source.
func (s Source) IsSourceOf(origin string) bool { return strings.HasPrefix(origin, string(s)+":") }

// SyncPlan holds the changes that bring the dynamic accounts in line with the accounts in a source.
type SyncPlan struct {
	// MatchingCount is the number of listed accounts that the rules select.
	MatchingCount int
	// AccountsToImport holds the new and changed accounts. DeferredCount is the number of accounts that are left for a
	// later
	// scan.
	AccountsToImport []ListedAccount
	DeferredCount    int
	// MissingAccounts holds the imported accounts that are not in the listing.
	MissingAccounts []string
}

// Plan compares a complete listing with the existing dynamic accounts. rejected maps each account that could not be
// imported to the origin of the rejected definition. The value is "" if the definition did not cause the failure. At
// most batch new accounts are imported at a time. Changes and retries do not count toward that limit.
func Plan(source Source, rules Rules, listing []ListedAccount, existing map[string]store.DynamicAccount,
	rejected map[string]string, batch int) SyncPlan {
	var plan SyncPlan
	listed := map[string]bool{}
	newCount := 0
	for _, entry := range listing {
		listed[entry.Name] = true
		if !rules.matches(source, entry.Name) {
			continue
		}
		plan.MatchingCount++
		row, exists := existing[entry.Name]
		_, isRetry := rejected[entry.Name]
		switch {
		case exists && (!source.IsSourceOf(row.ImportedFrom) || isOriginUnchanged(row.ImportedFrom, entry.Origin) ||
			isDeleting(row)),
			rejected[entry.Name] == entry.Origin:
		case exists, isRetry:
			plan.AccountsToImport = append(plan.AccountsToImport, entry)
		case newCount < batch:
			newCount++
			plan.AccountsToImport = append(plan.AccountsToImport, entry)
		default:
			plan.DeferredCount++
		}
	}
	for name, row := range existing {
		if !listed[name] && rules.shouldDeleteWithOriginal(source, row) {
			plan.MissingAccounts = append(plan.MissingAccounts, name)
		}
	}
	slices.Sort(plan.MissingAccounts)
	return plan
}

func isDeleting(row store.DynamicAccount) bool {
	return dynamic.State(row.State) == dynamic.Deleting || dynamic.State(row.State) == dynamic.DeleteFailed
}

// missingGracePeriod is how long an account must be missing from every listing before it is deleted without a record in
// Clouddriver's history. During a rolling update, Clouddriver's pods can have different configurations.
const missingGracePeriod = 10 * time.Minute

// ShouldDelete reports whether to delete an account that is missing from a complete listing. deleted is true if
// Clouddriver's history records the deletion. listed is the size of the listing, and missingDuration is how long the
// account has been missing.
func ShouldDelete(deleted bool, listed int, missingDuration time.Duration) bool {
	return deleted || listed > 0 && missingDuration >= missingGracePeriod
}

package scan

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/glob"
)

// Rules say which accounts are looked for, as patterns of names.
type Rules struct {
	// Stored are of accounts in Clouddriver's database, Configured of those in its other sources; Except are of
	// neither.
	Stored, Configured, Except []string
	// Adopted are accounts that somebody had taken over by name, and where they are followed.
	Adopted map[string]Source
}

// Source is where accounts are looked for.
type Source string

// The sources.
const (
	Stored     Source = "stored"
	Configured Source = "configured"
)

// covers tells whether accounts of a name are looked for in a source.
func (r Rules) matches(source Source, name string) bool {
	patterns := r.Stored
	if source == Configured {
		patterns = r.Configured
	}
	return (glob.MatchAny(patterns, name) || r.Adopted[name] == source) && !r.isExcluded(name)
}

// leavesWith tells whether an account of ours is deleted when its original in a source is.
func (r Rules) isDeletedWithOrigin(source Source, row store.DynamicAccount) bool {
	if row.Source == SourceCopy {
		r.Adopted = nil
	}
	return source.IsSourceOf(row.Origin) && r.matches(source, row.Name) && !isDeleting(row)
}

// excepts tells whether accounts of a name are taken from no source.
func (r Rules) isExcluded(name string) bool { return glob.MatchAny(r.Except, name) }

// adopted are the accounts that were taken over by name from a source.
func (r Rules) adoptedFrom(source Source) (names []string) {
	for name, from := range r.Adopted {
		if from == source {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// looks tells whether accounts are looked for in a source at all.
func (r Rules) shouldScan(source Source) bool {
	return source == Stored && len(r.Stored) > 0 || source == Configured && len(r.Configured) > 0 ||
		len(r.adoptedFrom(source)) > 0
}

// Seen is an account of a listing. Origin tells its source and changes with its definition.
type ListedAccount struct{ Name, Origin string }

// From tells whether an account follows one of the source.
func (s Source) IsSourceOf(origin string) bool { return strings.HasPrefix(origin, string(s)+":") }

// Work is what a listing leads to.
type SyncPlan struct {
	// Matching is how many accounts of the listing are looked for.
	Matching int
	// Take are those to be taken over, or taken anew because they changed; Waiting is how many more there are.
	Import  []ListedAccount
	Waiting int
	// Missing are those of ours that the listing lacks.
	Missing []string
}

// Plan compares a complete listing with the accounts that there are. refused are those that could not be taken, by
// name, as they were then; "": for another reason than what they are like. At most batch new ones are taken at a time;
// changes, and those that are tried again, are not held back.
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
		plan.Matching++
		row, exists := existing[entry.Name]
		_, isRetry := rejected[entry.Name]
		switch {
		case exists && (!source.IsSourceOf(row.Origin) || isOriginUnchanged(row.Origin, entry.Origin) ||
			isDeleting(row)),
			rejected[entry.Name] == entry.Origin:
		case exists, isRetry:
			plan.Import = append(plan.Import, entry)
		case newCount < batch:
			newCount++
			plan.Import = append(plan.Import, entry)
		default:
			plan.Waiting++
		}
	}
	for name, row := range existing {
		if !listed[name] && rules.isDeletedWithOrigin(source, row) {
			plan.Missing = append(plan.Missing, name)
		}
	}
	slices.Sort(plan.Missing)
	return plan
}

func isDeleting(row store.DynamicAccount) bool {
	return dynamic.State(row.State) == dynamic.Deleting || dynamic.State(row.State) == dynamic.DeleteFailed
}

// missingFor is how long an account must be missing from every listing before it is deleted without proof: while
// Clouddriver is rolled out, its pods may be configured differently.
const missingGracePeriod = 10 * time.Minute

// Vanished tells whether an account that a complete listing lacks is to be deleted. deleted: Clouddriver's history says
// that somebody deleted it. listed is how many accounts the listing has, missing since when the account was missing
// from each.
func ShouldDelete(deleted bool, listed int, missingDuration time.Duration) bool {
	return deleted || listed > 0 && missingDuration >= missingGracePeriod
}

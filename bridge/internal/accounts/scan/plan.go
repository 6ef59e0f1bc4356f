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
func (r Rules) covers(source Source, name string) bool {
	patterns := r.Stored
	if source == Configured {
		patterns = r.Configured
	}
	return (glob.MatchAny(patterns, name) || r.Adopted[name] == source) && !r.excepts(name)
}

// leavesWith tells whether an account of ours is deleted when its original in a source is.
func (r Rules) leavesWith(source Source, row store.DynamicAccount) bool {
	if row.Source == SourceCopy {
		r.Adopted = nil
	}
	return source.From(row.Origin) && r.covers(source, row.Name) && !leaving(row)
}

// excepts tells whether accounts of a name are taken from no source.
func (r Rules) excepts(name string) bool { return glob.MatchAny(r.Except, name) }

// adopted are the accounts that were taken over by name from a source.
func (r Rules) adopted(source Source) (names []string) {
	for name, from := range r.Adopted {
		if from == source {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// looks tells whether accounts are looked for in a source at all.
func (r Rules) looks(source Source) bool {
	return source == Stored && len(r.Stored) > 0 || source == Configured && len(r.Configured) > 0 ||
		len(r.adopted(source)) > 0
}

// Seen is an account of a listing. Origin tells its source and changes with its definition.
type Seen struct{ Name, Origin string }

// From tells whether an account follows one of the source.
func (s Source) From(origin string) bool { return strings.HasPrefix(origin, string(s)+":") }

// Work is what a listing leads to.
type Work struct {
	// Matching is how many accounts of the listing are looked for.
	Matching int
	// Take are those to be taken over, or taken anew because they changed; Waiting is how many more there are.
	Take    []Seen
	Waiting int
	// Missing are those of ours that the listing lacks.
	Missing []string
}

// Plan compares a complete listing with the accounts that there are. refused are those that could not be taken, by
// name, as they were then; "": for another reason than what they are like. At most batch new ones are taken at a time;
// changes, and those that are tried again, are not held back.
func Plan(source Source, rules Rules, listing []Seen, ours map[string]store.DynamicAccount, refused map[string]string,
	batch int) Work {
	var w Work
	there := map[string]bool{}
	fresh := 0
	for _, seen := range listing {
		there[seen.Name] = true
		if !rules.covers(source, seen.Name) {
			continue
		}
		w.Matching++
		row, known := ours[seen.Name]
		_, again := refused[seen.Name]
		switch {
		case known && (!source.From(row.Origin) || unchanged(row.Origin, seen.Origin) || leaving(row)),
			refused[seen.Name] == seen.Origin:
		case known, again:
			w.Take = append(w.Take, seen)
		case fresh < batch:
			fresh++
			w.Take = append(w.Take, seen)
		default:
			w.Waiting++
		}
	}
	for name, row := range ours {
		if !there[name] && rules.leavesWith(source, row) {
			w.Missing = append(w.Missing, name)
		}
	}
	slices.Sort(w.Missing)
	return w
}

func leaving(row store.DynamicAccount) bool {
	return dynamic.State(row.State) == dynamic.Deleting || dynamic.State(row.State) == dynamic.DeleteFailed
}

// missingFor is how long an account must be missing from every listing before it is deleted without proof: while
// Clouddriver is rolled out, its pods may be configured differently.
const missingFor = 10 * time.Minute

// Vanished tells whether an account that a complete listing lacks is to be deleted. deleted: Clouddriver's history says
// that somebody deleted it. listed is how many accounts the listing has, missing since when the account was missing
// from each.
func Vanished(deleted bool, listed int, missing time.Duration) bool {
	return deleted || listed > 0 && missing >= missingFor
}

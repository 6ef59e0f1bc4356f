package cache

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxCustomKinds limits the custom kinds of an account whose policy caches all kinds. All accounts share one limit on
// the number of tables, and a single account must not exhaust it.
const maxCustomKinds = limits.KindsPerAccount

// kindFilter restricts an account's rows to the kinds in its cache policy, regardless of what the agent sends.
type kindFilter struct {
	allowAll bool
	// included and excluded are sets of lowercase type names.
	included, excluded map[string]bool
	// maxExtraTypes is how many types outside the included set are allowed. A policy may name a kind by its plural, by
	// its short name or without its API group. Only the API server can resolve such a name, so the filter cannot match
	// it to a type.
	maxExtraTypes int
	// extraTypes is the set of types outside the included set that have been allowed so far.
	extraTypes map[cats.Type]bool
}

// newKindFilter returns the filter for a policy. A nil policy allows every kind.
func newKindFilter(p *linkv1.CachePolicy) *kindFilter {
	f := &kindFilter{
		allowAll:   p == nil || p.GetAll(),
		included:   map[string]bool{},
		excluded:   map[string]bool{},
		extraTypes: map[cats.Type]bool{},
	}
	for _, kind := range p.GetOmitKinds() {
		f.excluded[strings.ToLower(string(cats.ParseType(kind)))] = true
	}
	switch {
	case f.allowAll:
		f.maxExtraTypes = maxCustomKinds
	case len(p.GetKinds()) == 0:
		for _, t := range cats.DefaultTypes() {
			f.included[strings.ToLower(string(t))] = true
		}
	}
	for _, kind := range p.GetKinds() {
		t := cats.ParseType(kind)
		f.included[strings.ToLower(string(t))] = true
		if !t.Native() {
			f.maxExtraTypes++
		}
	}
	return f
}

// includes reports whether the policy caches type t.
func (f *kindFilter) includes(t cats.Type) bool {
	name := strings.ToLower(string(t))
	return t == cats.Applications || t == cats.Clusters || !f.excluded[name] && (f.allowAll || f.included[name] ||
		f.extraTypes[t])
}

// admit returns an error if the account may not have rows of type t. It adds an unlisted type to extraTypes, unless
// maxExtraTypes is reached.
func (f *kindFilter) admit(t cats.Type) error {
	name := strings.ToLower(string(t))
	switch {
	case t == cats.Applications, t == cats.Clusters, f.extraTypes[t]:
		return nil
	case f.excluded[name]:
		return fmt.Errorf("type %s is not cached for this account: excluded by cache.policies", t)
	case f.included[name], f.allowAll && t.Native():
		return nil
	case len(f.extraTypes) < f.maxExtraTypes:
		f.extraTypes[t] = true
		return nil
	case f.allowAll:
		return fmt.Errorf("cannot store type %s: the account has reached its limit of %d custom kinds",
			t, maxCustomKinds)
	}
	return fmt.Errorf("type %s is not cached for this account: not listed in cache.policies", t)
}

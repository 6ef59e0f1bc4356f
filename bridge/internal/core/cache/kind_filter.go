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
	// includedTypes and excludedTypes are sets of lowercase type names.
	includedTypes, excludedTypes map[string]bool
	// maxUnlistedTypes is how many types outside includedTypes are allowed. A policy may name a kind by its plural, by
	// its short name or without its API group. Only the API server can resolve such a name, so the filter allows one
	// unlisted type for each custom kind in the policy.
	maxUnlistedTypes int
	// admittedUnlistedTypes is the set of types outside includedTypes that have been allowed so far.
	admittedUnlistedTypes map[cats.Type]bool
}

// newKindFilter returns the filter for a policy. A nil policy allows every kind.
func newKindFilter(p *linkv1.CachePolicy) *kindFilter {
	f := &kindFilter{
		allowAll:              p == nil || p.GetAll(),
		includedTypes:         map[string]bool{},
		excludedTypes:         map[string]bool{},
		admittedUnlistedTypes: map[cats.Type]bool{},
	}
	for _, kind := range p.GetOmitKinds() {
		f.excludedTypes[strings.ToLower(string(cats.ParseType(kind)))] = true
	}
	switch {
	case f.allowAll:
		f.maxUnlistedTypes = maxCustomKinds
	case len(p.GetKinds()) == 0:
		for _, t := range cats.DefaultTypes() {
			f.includedTypes[strings.ToLower(string(t))] = true
		}
	}
	for _, kind := range p.GetKinds() {
		t := cats.ParseType(kind)
		f.includedTypes[strings.ToLower(string(t))] = true
		if !t.Native() {
			f.maxUnlistedTypes++
		}
	}
	return f
}

// includes reports whether the policy caches type t.
func (f *kindFilter) includes(t cats.Type) bool {
	name := strings.ToLower(string(t))
	return t == cats.Applications || t == cats.Clusters || !f.excludedTypes[name] &&
		(f.allowAll || f.includedTypes[name] ||
			f.admittedUnlistedTypes[t])
}

// admit returns an error if the account may not have rows of type t. It adds an unlisted type to admittedUnlistedTypes,
// unless maxUnlistedTypes is reached.
func (f *kindFilter) admit(t cats.Type) error {
	name := strings.ToLower(string(t))
	switch {
	case t == cats.Applications, t == cats.Clusters, f.admittedUnlistedTypes[t]:
		return nil
	case f.excludedTypes[name]:
		return fmt.Errorf("type %s is not cached for this account: excluded by cache.policies", t)
	case f.includedTypes[name], f.allowAll && t.Native():
		return nil
	case len(f.admittedUnlistedTypes) < f.maxUnlistedTypes:
		f.admittedUnlistedTypes[t] = true
		return nil
	case f.allowAll:
		return fmt.Errorf("cannot store type %s: the account has reached its limit of %d custom kinds",
			t, maxCustomKinds)
	}
	return fmt.Errorf("type %s is not cached for this account: not listed in cache.policies", t)
}

package cache

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maximumKinds is how many custom kinds one account may have tables for where its policy wants all, so that none uses
// up those that there are for all accounts.
const maxCustomKinds = limits.KindsOfAccount

// entitlement is which kinds an account may have rows of: those that its policy has the agent cache, whatever the agent
// says.
type kindFilter struct {
	allowAll bool
	// named and omitted are types in lower case.
	included, excluded map[string]bool
	// others is how many types there may be besides: kinds of the policy that only the API server can resolve (plurals,
	// short names, kinds without their group).
	maxAdmitted int
	// admitted are the types among those others that were met.
	admitted map[cats.Type]bool
}

// newEntitlement makes what a policy says; nil: every kind.
func newKindFilter(p *linkv1.CachePolicy) *kindFilter {
	f := &kindFilter{
		allowAll: p == nil || p.GetAll(),
		included: map[string]bool{},
		excluded: map[string]bool{},
		admitted: map[cats.Type]bool{},
	}
	for _, kind := range p.GetOmitKinds() {
		f.excluded[strings.ToLower(string(cats.ParseType(kind)))] = true
	}
	switch {
	case f.allowAll:
		f.maxAdmitted = maxCustomKinds
	case len(p.GetKinds()) == 0:
		for _, t := range cats.DefaultTypes() {
			f.included[strings.ToLower(string(t))] = true
		}
	}
	for _, kind := range p.GetKinds() {
		t := cats.ParseType(kind)
		f.included[strings.ToLower(string(t))] = true
		if !t.Native() {
			f.maxAdmitted++
		}
	}
	return f
}

// covers tells whether the policy has that type cached.
func (f *kindFilter) includes(t cats.Type) bool {
	name := strings.ToLower(string(t))
	return t == cats.Applications || t == cats.Clusters || !f.excluded[name] && (f.allowAll || f.included[name] ||
		f.admitted[t])
}

// check says why an account may have no row of a type.
func (f *kindFilter) admit(t cats.Type) error {
	name := strings.ToLower(string(t))
	switch {
	case t == cats.Applications, t == cats.Clusters, f.admitted[t]:
		return nil
	case f.excluded[name]:
		return fmt.Errorf("type %s is not cached for this account: excluded by cache.policies", t)
	case f.included[name], f.allowAll && t.Native():
		return nil
	case len(f.admitted) < f.maxAdmitted:
		f.admitted[t] = true
		return nil
	case f.allowAll:
		return fmt.Errorf("cannot store type %s: the account has reached its limit of %d custom kinds",
			t, maxCustomKinds)
	}
	return fmt.Errorf("type %s is not cached for this account: not listed in cache.policies", t)
}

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
const maximumKinds = limits.KindsOfAccount

// entitlement is which kinds an account may have rows of: those that its policy has the agent cache, whatever the agent
// says.
type entitlement struct {
	all bool
	// named and omitted are types in lower case.
	named, omitted map[string]bool
	// others is how many types there may be besides: kinds of the policy that only the API server can resolve (plurals,
	// short names, kinds without their group).
	others int
	// admitted are the types among those others that were met.
	admitted map[cats.Type]bool
}

// newEntitlement makes what a policy says; nil: every kind.
func newEntitlement(p *linkv1.CachePolicy) *entitlement {
	e := &entitlement{
		all:      p == nil || p.GetAll(),
		named:    map[string]bool{},
		omitted:  map[string]bool{},
		admitted: map[cats.Type]bool{},
	}
	for _, kind := range p.GetOmitKinds() {
		e.omitted[strings.ToLower(string(cats.ParseType(kind)))] = true
	}
	switch {
	case e.all:
		e.others = maximumKinds
	case len(p.GetKinds()) == 0:
		for _, t := range cats.DefaultTypes() {
			e.named[strings.ToLower(string(t))] = true
		}
	}
	for _, kind := range p.GetKinds() {
		t := cats.ParseType(kind)
		e.named[strings.ToLower(string(t))] = true
		if !t.Native() {
			e.others++
		}
	}
	return e
}

// covers tells whether the policy has that type cached.
func (e *entitlement) covers(t cats.Type) bool {
	name := strings.ToLower(string(t))
	return t == cats.Applications || t == cats.Clusters || !e.omitted[name] && (e.all || e.named[name] || e.admitted[t])
}

// check says why an account may have no row of a type.
func (e *entitlement) check(t cats.Type) error {
	name := strings.ToLower(string(t))
	switch {
	case t == cats.Applications, t == cats.Clusters, e.admitted[t]:
		return nil
	case e.omitted[name]:
		return fmt.Errorf("type %s is not cached for this account: excluded by cache.policies", t)
	case e.named[name], e.all && t.Native():
		return nil
	case len(e.admitted) < e.others:
		e.admitted[t] = true
		return nil
	case e.all:
		return fmt.Errorf("cannot store type %s: the account has reached its limit of %d custom kinds",
			t, maximumKinds)
	}
	return fmt.Errorf("type %s is not cached for this account: not listed in cache.policies", t)
}

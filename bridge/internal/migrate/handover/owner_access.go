package handover

import (
	"context"
	"fmt"
	"slices"
)

// ownerAccess reviews the access of the current owner, and remembers the results. A review can start a process in
// Clouddriver, so callers ask about many accesses at once.
type ownerAccess struct {
	owner Owner
	name  string
	// isAllowed has an entry for each reviewed access.
	isAllowed map[access]bool
}

func newOwnerAccess(owner Owner, name string) *ownerAccess {
	return &ownerAccess{owner: owner, name: name, isAllowed: map[access]bool{}}
}

// allowed returns the part of wanted that the owner has. An administrator needs only one review for each namespace.
func (o *ownerAccess) allowed(ctx context.Context, wanted accessSet) (accessSet, error) {
	full := accessSet{}
	for a := range wanted {
		full[fullAccess("")] = true
		full[fullAccess(a.namespace)] = true
	}
	if err := o.review(ctx, full); err != nil {
		return nil, err
	}
	if err := o.review(ctx, wanted); err != nil {
		return nil, err
	}
	return wanted.filter(o.has), nil
}

// equivalent returns the part of an agent's access whose equivalent the owner has.
func (o *ownerAccess) equivalent(ctx context.Context, agentAccess accessSet) (accessSet, error) {
	wanted := accessSet{}
	for a := range agentAccess {
		wanted[a.ownerEquivalent()] = true
	}
	allowed, err := o.allowed(ctx, wanted)
	return agentAccess.filter(func(a access) bool { return allowed[a.ownerEquivalent()] }), err
}

func (o *ownerAccess) has(a access) bool {
	return o.isAllowed[a] || o.isAllowed[fullAccess(a.namespace)] || o.isAllowed[fullAccess("")]
}

func (o *ownerAccess) review(ctx context.Context, wanted accessSet) error {
	unknown := wanted.filter(func(a access) bool {
		_, isReviewed := o.isAllowed[a]
		return !isReviewed && !o.has(a)
	})
	if len(unknown) == 0 {
		return nil
	}
	list, err := o.owner.Denied(ctx, o.name, unknown.messages())
	if err != nil {
		return fmt.Errorf("cannot review the access of %s: %w", o.owner, err)
	}

	denied := accessSet{}
	denied.addMessages(list)
	for a := range unknown {
		o.isAllowed[a] = !denied[a]
	}
	return nil
}

// limitedNamespaces returns the namespaces in which the owner is not an administrator.
func (o *ownerAccess) limitedNamespaces(ctx context.Context, namespaces []string) ([]string, error) {
	full, err := o.allowed(ctx, accessSet{fullAccess(""): true}.in(namespaces...))
	isFull := func(namespace string) bool { return full[fullAccess(namespace)] }
	return slices.DeleteFunc(slices.Clone(namespaces), isFull), err
}

package decision

import (
	"encoding/json"
	"slices"

	"github.com/fairlead/fairlead/internal/permission"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file compares the groupSettings of a declaration with a dynamic account's stored definition. A manager cannot
// change the definition of a foreign group's member, so the manager's agent may declare what the definition says.

// definesChange reports whether a dynamic account stays in its zone, and gets the settings of its definition.
func (a DynamicAccount) definesChange(before, after *linkv1.Account) bool {
	staysDynamic := before.GetDynamic() != 0 && after.GetDynamic() != 0
	if !staysDynamic || before.GetZone() != after.GetZone() {
		return false
	}

	var defined struct {
		NamingStrategy                               string
		Namespaces, OmitNamespaces, Kinds, OmitKinds []string
	}
	if json.Unmarshal([]byte(a.Definition), &defined) != nil {
		return false
	}
	return defined.NamingStrategy == after.GetNamingStrategy() &&
		haveSameEntries(defined.Namespaces, after.GetNamespaces()) &&
		haveSameEntries(defined.OmitNamespaces, after.GetOmitNamespaces()) &&
		haveSameEntries(defined.Kinds, after.GetKinds()) &&
		haveSameEntries(defined.OmitKinds, after.GetOmitKinds()) &&
		grantSameAccess(permission.Parse([]byte(a.Definition)), permission.FromAccount(after))
}

// haveSameEntries ignores order, and the duplicates that an agent removes.
func haveSameEntries(a, b []string) bool {
	a = slices.Sorted(slices.Values(a))
	b = slices.Sorted(slices.Values(b))
	return slices.Equal(slices.Compact(a), slices.Compact(b))
}

func grantSameAccess(a, b permission.Set) bool {
	return a.DescribeExcess(b) == "" && b.DescribeExcess(a) == ""
}

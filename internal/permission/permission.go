// Package permission interprets the Spinnaker permissions of an account as Clouddriver and Fiat do.
//
// A role for any authorization restricts all authorizations, WRITE does not imply READ, and roles are compared without
// case and surrounding spaces.
package permission

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// The authorizations that Clouddriver checks on an account.
const (
	Read  = "READ"
	Write = "WRITE"
)

// Set lists the roles of each authorization, such as READ. The zero value grants nothing, and also stands for
// unknown permissions.
type Set struct {
	Unrestricted bool                `json:"unrestricted,omitempty"`
	Roles        map[string][]string `json:"roles,omitempty"`
}

// New interprets an account's settings as Clouddriver does: requiredGroups applies only without other roles,
// and an account without any role is unrestricted. Like Fiat, it ignores the case of roles.
func New(roles map[string][]string, requiredGroups []string) Set {
	p := Set{Roles: map[string][]string{}}
	for authorization, list := range roles {
		key := strings.ToUpper(strings.TrimSpace(authorization))
		for _, role := range list {
			p.Roles[key] = append(p.Roles[key], strings.ToLower(strings.TrimSpace(role)))
		}
	}
	if len(p.Roles) == 0 && len(requiredGroups) > 0 {
		return New(map[string][]string{Read: requiredGroups, Write: requiredGroups}, nil)
	}
	p.Unrestricted = len(p.Roles) == 0
	return p
}

// FromAccount returns the permissions in an agent's declaration.
func FromAccount(d *linkv1.Account) Set {
	roles := map[string][]string{}
	for authorization, list := range d.GetPermissions() {
		roles[authorization] = list.GetRoles()
	}
	return New(roles, d.GetRequiredGroupMembership())
}

// HaveSameRoles reports whether two accounts declare the same permissions and required groups, in the same order.
func HaveSameRoles(a, b *linkv1.Account) bool {
	if a == b {
		return true
	}
	if !slices.Equal(a.GetRequiredGroupMembership(), b.GetRequiredGroupMembership()) {
		return false
	}
	return maps.EqualFunc(a.GetPermissions(), b.GetPermissions(), func(a, b *linkv1.Roles) bool {
		return slices.Equal(a.GetRoles(), b.GetRoles())
	})
}

// Parse returns the permissions in the JSON definition of an account, or the zero value if they are invalid.
func Parse(definition []byte) Set {
	var account struct {
		Permissions             oneOrMany[map[string]oneOrMany[string]] `json:"permissions"`
		RequiredGroupMembership oneOrMany[string]                       `json:"requiredGroupMembership"`
	}
	if json.Unmarshal(definition, &account) != nil {
		return Set{}
	}
	roles := map[string][]string{}
	for _, entry := range account.Permissions {
		for authorization, list := range entry {
			roles[authorization] = append(roles[authorization], list...)
		}
	}
	return New(roles, account.RequiredGroupMembership)
}

// oneOrMany decodes a list or a single value. The Armory Scale Agent writes permissions as a list.
type oneOrMany[T any] []T

func (l *oneOrMany[T]) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, (*[]T)(l)) == nil {
		return nil
	}
	*l = make([]T, 1)
	return json.Unmarshal(data, &(*l)[0])
}

// Allows reports whether a user with the given roles has an authorization.
func (p Set) Allows(authorization string, roles ...string) bool {
	return p.Unrestricted || slices.ContainsFunc(roles, func(role string) bool {
		return slices.Contains(p.Roles[authorization], strings.ToLower(role))
	})
}

// Intersect returns the permissions that both sets grant to the same role.
func (p Set) Intersect(other Set) Set {
	if p.Unrestricted {
		return other
	}
	common := Set{Roles: map[string][]string{}}
	for authorization, roles := range p.Roles {
		for _, role := range roles {
			if other.Allows(authorization, role) {
				common.Roles[authorization] = append(common.Roles[authorization], role)
			}
		}
	}
	return common
}

// DescribeExcess describes a permission that p grants and none of the limits does. It returns "" if there is none.
func (p Set) DescribeExcess(limits ...Set) string {
	if slices.ContainsFunc(limits, func(l Set) bool { return l.Unrestricted }) {
		return ""
	}
	if p.Unrestricted {
		return "access to every user"
	}
	for _, authorization := range slices.Sorted(maps.Keys(p.Roles)) {
		for _, role := range p.Roles[authorization] {
			grants := func(l Set) bool { return l.Allows(authorization, role) }
			if !slices.ContainsFunc(limits, grants) {
				return fmt.Sprintf("%s to role %q", authorization, role)
			}
		}
	}
	return ""
}

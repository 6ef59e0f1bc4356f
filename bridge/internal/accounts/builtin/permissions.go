package builtin

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Permissions lists the roles of each authorization, such as READ. The zero value grants nothing, and also stands for
// unknown permissions.
type Permissions struct {
	Unrestricted bool                `json:"unrestricted,omitempty"`
	Roles        map[string][]string `json:"roles,omitempty"`
}

// NewPermissions interprets an account's settings as Clouddriver does: requiredGroups applies only without other roles,
// and an account without any role is unrestricted. Like Fiat, it ignores the case of roles.
func NewPermissions(roles map[string][]string, requiredGroups []string) Permissions {
	p := Permissions{Roles: map[string][]string{}}
	for authorization, list := range roles {
		key := strings.ToUpper(strings.TrimSpace(authorization))
		for _, role := range list {
			p.Roles[key] = append(p.Roles[key], strings.ToLower(strings.TrimSpace(role)))
		}
	}
	if len(p.Roles) == 0 && len(requiredGroups) > 0 {
		return NewPermissions(map[string][]string{"READ": requiredGroups, "WRITE": requiredGroups}, nil)
	}
	p.Unrestricted = len(p.Roles) == 0
	return p
}

// DeclaredPermissions returns the permissions in an agent's declaration.
func DeclaredPermissions(d *linkv1.Account) Permissions {
	roles := map[string][]string{}
	for authorization, list := range d.GetPermissions() {
		roles[authorization] = list.GetRoles()
	}
	return NewPermissions(roles, d.GetRequiredGroupMembership())
}

// ParsePermissions returns the permissions in the JSON definition of an account, or the zero value if they are invalid.
func ParsePermissions(definition []byte) Permissions {
	var account struct {
		Permissions             oneOrMany[map[string]oneOrMany[string]] `json:"permissions"`
		RequiredGroupMembership oneOrMany[string]                       `json:"requiredGroupMembership"`
	}
	if json.Unmarshal(definition, &account) != nil {
		return Permissions{}
	}
	roles := map[string][]string{}
	for _, entry := range account.Permissions {
		for authorization, list := range entry {
			roles[authorization] = append(roles[authorization], list...)
		}
	}
	return NewPermissions(roles, account.RequiredGroupMembership)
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

// describeExcess describes a permission that p grants and none of the limits does. It returns "" if there is none.
func (p Permissions) describeExcess(limits ...Permissions) string {
	if slices.ContainsFunc(limits, func(l Permissions) bool { return l.Unrestricted }) {
		return ""
	}
	if p.Unrestricted {
		return "access to every user"
	}
	for _, authorization := range slices.Sorted(maps.Keys(p.Roles)) {
		for _, role := range p.Roles[authorization] {
			grants := func(l Permissions) bool { return slices.Contains(l.Roles[authorization], role) }
			if !slices.ContainsFunc(limits, grants) {
				return fmt.Sprintf("%s to role %q", authorization, role)
			}
		}
	}
	return ""
}

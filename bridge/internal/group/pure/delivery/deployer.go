package delivery

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/internal/permission"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Deployer is the user who deployed an object, with the permissions that the user had then.
type Deployer struct {
	User string `json:"user,omitempty"`
	// IsTeam is true for a team role of the admin API, which an account's namespaces limit.
	IsTeam bool `json:"team,omitempty"`
	// These are the fields of clouddriverv1.UserAccess.
	Source                  clouddriverv1.UserAccess_Source `json:"source,omitempty"`
	IsAdmin                 bool                            `json:"admin,omitempty"`
	Roles                   []string                        `json:"roles,omitempty"`
	Accounts                []string                        `json:"accounts,omitempty"`
	IsAccountsHeaderRemoved bool                            `json:"accountsHeaderRemoved,omitempty"`
	// GroupRoles are the roles that could write to every member. They are set if the deploy came from the admin API,
	// which reports no roles.
	GroupRoles []string `json:"groupRoles,omitempty"`
}

// NewDeployer returns the deployer of a rollout to the given members. access can be nil.
func NewDeployer(user string, access *clouddriverv1.UserAccess, members []*linkv1.Account) Deployer {
	d := Deployer{User: user, Source: access.GetSource(), IsAdmin: access.GetAdmin(),
		Roles:                   slices.Sorted(slices.Values(access.GetRoles())),
		Accounts:                slices.Sorted(slices.Values(access.GetAccounts())),
		IsAccountsHeaderRemoved: access.GetAccountsHeaderRemoved()}
	if access == nil {
		common := permission.Set{Unrestricted: true}
		for _, m := range members {
			common = common.Intersect(permission.FromAccount(m))
		}
		d.GroupRoles = common.Roles[permission.Write]
	}
	return d
}

func (d Deployer) id() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", d))
	return hex.EncodeToString(sum[:12])
}

// PossibleAccess returns at least one access that the deployer may have had. A member must allow all of them.
func (d Deployer) PossibleAccess() (list []*clouddriverv1.UserAccess) {
	if len(d.GroupRoles) == 0 {
		return []*clouddriverv1.UserAccess{{Source: d.Source, Admin: d.IsAdmin, Roles: d.Roles, Accounts: d.Accounts,
			AccountsHeaderRemoved: d.IsAccountsHeaderRemoved}}
	}
	for _, role := range d.GroupRoles {
		list = append(list,
			&clouddriverv1.UserAccess{Source: clouddriverv1.UserAccess_SOURCE_FIAT, Roles: []string{role}})
	}
	return list
}

package console

import (
	"fmt"
	"net/http"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file decides which group pages a user gets. The admin API authorizes every change again.

// managedGroup is the current definition of a group that the user may manage.
type managedGroup struct {
	*adminv1.GetGroupDefinitionResponse

	Settings groupspec.Definition
}

// loadManagedGroup returns a group's definition, or an error if the user may not manage the group.
func (c *Console) loadManagedGroup(req *pageRequest, name string) (g managedGroup, err error) {
	r, err := c.api.GetGroupDefinition(req.Context(), &adminv1.GetGroupDefinitionRequest{Name: name})
	if err != nil {
		return g, err
	}
	g.GetGroupDefinitionResponse = r
	if err := groupspec.UnmarshalStrict([]byte(r.GetDefinition()), &g.Settings); err != nil {
		return g, fmt.Errorf("cannot read the definition of group %q: %w", name, err)
	}
	if !req.user.CanManage(name) || !req.user.CanGrant(g.Settings.Accounts) {
		return g, permissionError(req, fmt.Sprintf("group %q: %s", name, admin.GroupPermissionMessage))
	}
	return g, nil
}

// permissionError returns the error that the admin API returns to a user who does not meet a requirement.
func permissionError(req *pageRequest, requirement string) error {
	return admin.Caller{Identity: req.user}.PermissionError(requirement)
}

// auditDenial returns err, and records it in the audit log if it denies a submitted form. Call it for the checks that
// precede a change, because the API audits only the changes that reach it. action is the API's name for the change.
func (c *Console) auditDenial(req *pageRequest, action, target string, err error) error {
	if req.Method == http.MethodPost && connect.CodeOf(err) == connect.CodePermissionDenied {
		c.backend.RecordDenial(req.Context(), action, validUTF8(strings.ReplaceAll(target, "\x00", "")), err)
	}
	return err
}

// isOperatorOrManager reports whether a user can change at least some accounts.
func isOperatorOrManager(user identity.Identity) bool {
	return user.Role == identity.RoleOperator || user.Role.IsManager()
}

// canEditGroups reports whether the user can create or edit at least some groups.
func canEditGroups(req *pageRequest) bool { return isOperatorOrManager(req.user) }

package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// fiatAuthorizations lists Fiat's permission types.
var fiatAuthorizations = []string{"READ", "WRITE", "EXECUTE", "CREATE"}

// noRolesMessage is the error for empty permissions, for example when their lines are commented out.
const noRolesMessage = "must not be empty; list the roles, or remove the setting to allow all users"

// parsePermissions parses a map from authorization to roles, or a list of such maps as in the Armory Scale Agent's
// samples. Any invalid input is an error, because dropping an account's permissions would open it to all users.
//
// As in Fiat, roles are trimmed. Whitespace inside a role is kept, because directory groups can contain spaces.
func parsePermissions(n *yaml.Node) (map[string][]string, error) {
	permissions := map[string][]string{}
	var maps []*yaml.Node
	switch n = yamltree.ResolveAlias(n); n.Kind {
	case yaml.MappingNode:
		maps = []*yaml.Node{n}
	case yaml.SequenceNode:
		for _, item := range n.Content {
			maps = append(maps, yamltree.ResolveAlias(item))
		}
	default:
		return nil, fmt.Errorf("permissions: expected READ, WRITE or EXECUTE with lists of roles, got %s", describeValue(n))
	}
	var errs, emptyErrs []error
	for _, m := range maps {
		if m.Kind != yaml.MappingNode {
			return nil, fmt.Errorf("permissions: expected entries like `READ: [role]`, got %s", describeValue(m))
		}
		keys, invalid := yamltree.MappingEntries(m, strings.ToUpper)
		if invalid != nil {
			return nil, fmt.Errorf("permissions: expected entries like `READ: [role]`, got %s", describeValue(invalid))
		}
		for _, k := range keys {
			switch err := addPermission(permissions, k.Key, k.Value); {
			case errors.Is(err, errEmptyRoleList):
				emptyErrs = append(emptyErrs, err)
			case err != nil:
				errs = append(errs, err)
			}
		}
	}
	if len(permissions) == 0 {
		// Reject an account whose role lists are all empty, because Clouddriver would open it to all users.
		errs = append(errs, emptyErrs...)
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	if len(permissions) == 0 && !isEmptyCollection(n) {
		return nil, errors.New("permissions: " + noRolesMessage)
	}
	return permissions, nil
}

// errEmptyRoleList is returned for a permission, such as WRITE, with an empty role list. Halyard leaves such a list
// behind when the last role is removed.
//
// The error is ignored if another permission has roles. Fiat then restricts the account and grants the empty permission
// to no user, as it does for Clouddriver's own accounts.
var errEmptyRoleList = errors.New("must not be empty; add a role or remove the setting")

// isEmptyCollection reports whether n is {} or []. Halyard and Clouddriver write {} for an unrestricted account, and
// the Armory Scale Agent's samples use [].
func isEmptyCollection(n *yaml.Node) bool { return n.Kind != yaml.ScalarNode && len(n.Content) == 0 }

func addPermission(permissions map[string][]string, name, value *yaml.Node) error {
	authorization := strings.ToUpper(strings.TrimSpace(name.Value))
	if !slices.Contains(fiatAuthorizations, authorization) {
		return invalidPermissionError(name.Value)
	}
	if _, duplicate := permissions[authorization]; duplicate {
		return fmt.Errorf("permissions.%s is set twice; combine the roles into one list", authorization)
	}
	if value.Kind != yaml.SequenceNode {
		return fmt.Errorf("permissions.%s: expected a list of roles, got %s", authorization, describeValue(value))
	}
	if len(value.Content) == 0 {
		return fmt.Errorf("permissions.%s: %w", authorization, errEmptyRoleList)
	}
	roles := make([]string, 0, len(value.Content))
	for _, item := range value.Content {
		role, err := parseRole(yamltree.ResolveAlias(item))
		if err != nil {
			return fmt.Errorf("permissions.%s: %w", authorization, err)
		}
		if !slices.Contains(roles, role) {
			roles = append(roles, role)
		}
	}
	permissions[authorization] = roles
	return nil
}

func invalidPermissionError(name string) error {
	return fmt.Errorf("permissions: invalid permission %q: must be one of %s", name,
		strings.Join(fiatAuthorizations, ", "))
}

func parseRole(n *yaml.Node) (string, error) {
	if n.Kind != yaml.ScalarNode || yamltree.IsNull(n) {
		return "", fmt.Errorf("expected a role name, got %s", describeValue(n))
	}
	return normalizeRole(n.Value)
}

// normalizeRoles validates and trims the roles in requiredGroupMembership. It rejects blank roles, because Fiat ignores
// them and would open the account to all users if no other role remained.
func normalizeRoles(roles []string) ([]string, error) {
	for i, value := range roles {
		role, err := normalizeRole(value)
		if err != nil {
			return nil, fmt.Errorf("requiredGroupMembership[%d]: %w", i, err)
		}
		roles[i] = role
	}
	return roles, nil
}

func normalizeRole(value string) (string, error) {
	role := strings.TrimSpace(value)
	switch {
	case role == "":
		return "", fmt.Errorf("%q is not a valid role name", value)
	case strings.ContainsFunc(role, func(r rune) bool { return !unicode.IsGraphic(r) || r == unicode.ReplacementChar }):
		return "", fmt.Errorf("role %q contains a line break or another invisible character", role)
	case secrets.IsReference(role):
		return "", fmt.Errorf("role %q is a secret reference; use the role name instead", role)
	}
	return role, nil
}

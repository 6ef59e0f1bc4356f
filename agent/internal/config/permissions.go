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

// authorizations are those of Fiat.
var authorizations = []string{"READ", "WRITE", "EXECUTE", "CREATE"}

// noRoles is said of permissions that hold nothing, as when their lines were commented out.
const noRolesMessage = "must not be empty; list the roles, or remove the setting to allow all users"

// parsePermissions reads a map of authorisation to roles, or the list of such maps that the Armory Scale Agent's
// samples show. Whatever it cannot understand is an error: an account whose permissions are dropped is open to
// everybody.
//
// Roles are trimmed, as Fiat does; white space within a role is kept, because directories have such groups.
func parsePermissions(n *yaml.Node) (map[string][]string, error) {
	permissions := map[string][]string{}
	var maps []*yaml.Node
	switch n = yamltree.Value(n); n.Kind {
	case yaml.MappingNode:
		maps = []*yaml.Node{n}
	case yaml.SequenceNode:
		for _, item := range n.Content {
			maps = append(maps, yamltree.Value(item))
		}
	default:
		return nil, fmt.Errorf("permissions: expected READ, WRITE or EXECUTE with lists of roles, got %s", describeValue(n))
	}
	var errs, emptyErrs []error
	for _, m := range maps {
		if m.Kind != yaml.MappingNode {
			return nil, fmt.Errorf("permissions: expected entries like `READ: [role]`, got %s", describeValue(m))
		}
		keys, invalid := yamltree.Keys(m, strings.ToUpper)
		if invalid != nil {
			return nil, fmt.Errorf("permissions: expected entries like `READ: [role]`, got %s", describeValue(invalid))
		}
		for _, k := range keys {
			switch err := addPermission(permissions, k.Name, k.Value); {
			case errors.Is(err, errEmptyRoleList):
				emptyErrs = append(emptyErrs, err)
			case err != nil:
				errs = append(errs, err)
			}
		}
	}
	if len(permissions) == 0 {
		errs = append(errs, emptyErrs...) // Clouddriver opens such an account
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	if len(permissions) == 0 && !isEmptyCollection(n) {
		return nil, errors.New("permissions: " + noRolesMessage)
	}
	return permissions, nil
}

// errNobody is of an authorisation with an empty list, as Halyard leaves it when its last role is removed. Beside one
// that has roles nobody has it, in Clouddriver too (Fiat's Permissions: an account is restricted once any
// authorisation has a role).
var errEmptyRoleList = errors.New("must not be empty; add a role or remove the setting")

// isDefault tells how programs write permissions that name nobody, of an account that is open to everybody: Halyard
// and Clouddriver {}, the samples of the Armory Scale Agent [].
func isEmptyCollection(n *yaml.Node) bool { return n.Kind != yaml.ScalarNode && len(n.Content) == 0 }

func addPermission(permissions map[string][]string, name, value *yaml.Node) error {
	authorization := strings.ToUpper(strings.TrimSpace(name.Value))
	if !slices.Contains(authorizations, authorization) {
		return fmt.Errorf("permissions: invalid permission %q: must be one of %s", name.Value, strings.Join(authorizations, ", "))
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
		role, err := parseRole(yamltree.Value(item))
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

func parseRole(n *yaml.Node) (string, error) {
	if n.Kind != yaml.ScalarNode || yamltree.IsNull(n) {
		return "", fmt.Errorf("expected a role name, got %s", describeValue(n))
	}
	return normalizeRole(n.Value)
}

// membership checks the roles of requiredGroupMembership. Fiat leaves out blank ones, and opens the account to
// everybody if no other is left.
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

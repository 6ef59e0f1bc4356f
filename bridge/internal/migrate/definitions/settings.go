package definitions

import (
	"encoding/json"

	"github.com/fairlead/fairlead/internal/permission"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// SettingNames returns the account settings that Armory documents, and that a handover compares.
func SettingNames() []string { return []string{"kinds", "namespaces", "omitKinds", "permissions"} }

// Settings holds the values of SettingNames for one account.
type Settings struct {
	Account *linkv1.Account
	// Absent and Invalid name the settings that have no value in Account.
	Absent, Invalid []string
	Notes           []string
}

// ParseSettings reads the settings in an account's definition, properties or agent configuration.
func ParseSettings(name string, content []byte) Settings {
	account := &linkv1.Account{Name: name, Permissions: map[string]*linkv1.Roles{}}
	s := Settings{Account: account}
	raw, err := decodeObject(content)
	if err != nil {
		s.Invalid = SettingNames()
		return s
	}

	var permissions json.RawMessage
	targets := map[string]any{"kinds": &account.Kinds, "namespaces": &account.Namespaces,
		"omitKinds": &account.OmitKinds, "permissions": &permissions}
	for _, setting := range SettingNames() {
		if len(raw[setting]) == 0 {
			s.Absent = append(s.Absent, setting)
		} else if json.Unmarshal(raw[setting], targets[setting]) != nil {
			s.Invalid = append(s.Invalid, setting)
		}
	}
	if len(permissions) == 0 {
		return s
	}

	parsed := permission.Parse([]byte(`{"permissions":` + string(permissions) + `}`))
	if !parsed.Unrestricted && len(parsed.Roles) == 0 {
		s.Invalid = append(s.Invalid, "permissions")
	}
	for authorization, roles := range parsed.Roles {
		account.Permissions[authorization] = &linkv1.Roles{Roles: roles}
	}
	if hasRoleWithWhitespace(permissions) {
		s.Notes = append(s.Notes, roleWhitespaceNote)
	}
	return s
}

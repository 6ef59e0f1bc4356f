// Package definitions parses the account definitions and cached resources in the Armory Scale Agent's tables.
// Package store reads the rows, and package migration decides which accounts to migrate.
//
// Invariants:
//   - The package does no I/O, and never resolves a reference to a secret or file.
//   - Error messages contain no credentials.
//   - Permissions are never dropped. A definition with invalid permissions is an error.
package definitions

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/limits"
)

// These are the Armory Scale Agent's statuses for accounts that must not be served.
var (
	inactiveStatuses = []string{"INACTIVE", "TO_DEACTIVATE", "DEACTIVATING"}
	deletingStatuses = []string{"DELETING", "DELETE_FAILED"}
)

const roleWhitespaceNote = "a role name in the account's permissions contains whitespace; " +
	"the Armory Scale Agent ignored such permissions and allowed all users, but Fairlead enforces them"

// IsInactive reports whether an Armory status means that the account is inactive or being deactivated.
func IsInactive(status string) bool { return slices.Contains(inactiveStatuses, status) }

// IsDeleting reports whether an Armory status means that the deletion of the account has started.
func IsDeleting(status string) bool { return slices.Contains(deletingStatuses, status) }

// Parse converts a stored account to a dynamic account definition, and returns notes for the user. A non-empty
// kubeconfigOverride replaces the account's kubeconfig. servers restricts the API servers that the kubeconfig may use;
// see dynamic.Parse.
func Parse(account store.ArmoryAccount, kubeconfigOverride string, servers []string) (d dynamic.Definition,
	notes []string, err error) {
	raw, err := decodeObject(account.Definition)
	if err != nil {
		return d, nil, fmt.Errorf("the account definition in kubesvc_accounts %w", err)
	}
	if notes, err = inlineKubeconfig(raw, kubeconfigOverride); err != nil {
		return d, nil, err
	}
	// Fall back to the permissions in the account's properties, because an account without permissions is open to all
	// users.
	if len(raw["permissions"]) == 0 {
		if properties, err := decodeObject(account.Properties); err == nil && len(properties["permissions"]) > 0 {
			raw["permissions"] = properties["permissions"]
		}
	}
	if hasRoleWithWhitespace(raw["permissions"]) {
		notes = append(notes, roleWhitespaceNote)
	}
	if raw["name"], err = json.Marshal(account.Name); err != nil {
		return d, notes, err
	}
	delete(raw, "zoneId") // The Armory Scale Agent read the zone from a table column instead.
	content, err := json.Marshal(raw)
	if err != nil {
		return d, notes, err
	}
	// Use ParseStored, which tolerates unknown keys, because each release of the Armory Scale Agent writes different
	// extra keys.
	d, err = dynamic.ParseStored(content, servers)
	if d.Warning != "" {
		notes = append(notes, "unsupported settings in the account definition are ignored: "+d.Warning)
	}
	return d, notes, err
}

// maxEncodingDepth limits how many layers of encoding decodeObject removes.
const maxEncodingDepth = 4

// decodeObject decodes a JSON object that may be wrapped in a JSON string, base64 or gzip. It tries each encoding,
// because Armory does not document which encoding its releases use.
func decodeObject(content []byte) (map[string]json.RawMessage, error) {
	if len(bytes.TrimSpace(content)) == 0 {
		return nil, errors.New("is empty")
	}
	for range maxEncodingDepth {
		var raw map[string]json.RawMessage
		if json.Unmarshal(content, &raw) == nil && raw != nil {
			return raw, nil
		}
		var inner string
		if json.Unmarshal(content, &inner) == nil {
			content = []byte(inner)
			continue
		}
		if gzipReader, err := gzip.NewReader(bytes.NewReader(content)); err == nil {
			if content, err = io.ReadAll(io.LimitReader(gzipReader, limits.KubeconfigBytes*2)); err != nil {
				break
			}
			continue
		}
		decoded, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(string(content)), ""))
		if err != nil {
			break
		}
		content = decoded
	}
	return nil, errors.New("is not a JSON object (plain, base64-encoded, or gzipped)")
}

func decodeString(value json.RawMessage) (s string, ok bool) {
	return s, len(value) > 0 && json.Unmarshal(value, &s) == nil
}

// hasRoleWithWhitespace reports whether a role name in permissions contains whitespace.
func hasRoleWithWhitespace(permissions json.RawMessage) bool {
	var found bool
	var visit func(any)
	visit = func(v any) {
		switch v := v.(type) {
		case string:
			found = found || strings.ContainsAny(v, " \t\n")
		case []any:
			for _, item := range v {
				visit(item)
			}
		case map[string]any:
			for _, item := range v {
				visit(item)
			}
		}
	}
	var value any
	if json.Unmarshal(permissions, &value) == nil {
		visit(value)
	}
	return found
}

// SummarizeAccount returns a one-line summary of an account's source, status, agents and zone.
func SummarizeAccount(account store.ArmoryAccount) string {
	summary := "agent configuration"
	if account.IsDynamic {
		summary = "dynamic"
	}
	if account.Status != "" && account.Status != "ACTIVE" {
		summary += ", " + account.Status
	}
	if len(account.Agents) > 0 {
		summary += ", agent " + english.List(account.Agents, 1)
	}
	if account.Zone != "" {
		summary += ", zone " + account.Zone
	}
	return summary
}

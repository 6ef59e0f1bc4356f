// Package definitions interprets the accounts that the Armory Scale Agent stored in kubesvc_accounts. Package store
// reads the rows, and package migration decides what becomes of them.
//
// Invariants:
//   - it does no I/O, and never resolves a reference to a secret or file;
//   - errors quote no credentials;
//   - permissions are never dropped: a definition with invalid permissions is an error.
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

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/limits"
)

// The Armory Scale Agent's states that say more than "it shall be served".
var (
	idle    = []string{"INACTIVE", "TO_DEACTIVATE", "DEACTIVATING"}
	leaving = []string{"DELETING", "DELETE_FAILED"}
)

// IsInactive reports whether status is that of an account that is inactive or being deactivated.
func IsInactive(status string) bool { return slices.Contains(idle, status) }

// IsDeleting reports whether status is that of an account whose deletion has started.
func IsDeleting(status string) bool { return slices.Contains(leaving, status) }

// Parse converts a stored account to a dynamic account definition, and returns notes for the user. If given is not
// empty, it replaces the account's kubeconfig. servers has the same meaning as in dynamic.Parse.
func Parse(old store.ArmoryAccount, given string, servers []string) (d dynamic.Definition, notes []string, err error) {
	raw, err := object(old.Definition)
	if err != nil {
		return d, nil, fmt.Errorf("the account definition in kubesvc_accounts %w", err)
	}
	if notes, err = inline(raw, given); err != nil {
		return d, nil, err
	}
	// Permissions that got lost on the way would open the account.
	if len(raw["permissions"]) == 0 {
		if properties, err := object(old.Properties); err == nil && len(properties["permissions"]) > 0 {
			raw["permissions"] = properties["permissions"]
		}
	}
	if spaced(raw["permissions"]) {
		notes = append(notes,
			"a role name in the account's permissions contains whitespace; the Armory Scale Agent ignored such permissions and allowed all users, but Fairlead enforces them")
	}
	if raw["name"], err = json.Marshal(old.Name); err != nil {
		return d, notes, err
	}
	delete(raw, "zoneId") // the column is what counted
	content, err := json.Marshal(raw)
	if err != nil {
		return d, notes, err
	}
	// Its releases differ in what else they write.
	d, err = dynamic.ParseStored(content, servers)
	if d.Warning != "" {
		notes = append(notes, "unsupported settings in the account definition are ignored: "+d.Warning)
	}
	return d, notes, err
}

// deepest is how often a definition may be wrapped.
const deepest = 4

// object reads a JSON object that may be wrapped as a JSON text, in base64 or by gzip: nobody has said how each release
// writes it.
func object(content []byte) (map[string]json.RawMessage, error) {
	if len(bytes.TrimSpace(content)) == 0 {
		return nil, errors.New("is empty")
	}
	for range deepest {
		var raw map[string]json.RawMessage
		if json.Unmarshal(content, &raw) == nil && raw != nil {
			return raw, nil
		}
		var inner string
		if json.Unmarshal(content, &inner) == nil {
			content = []byte(inner)
			continue
		}
		if packed, err := gzip.NewReader(bytes.NewReader(content)); err == nil {
			if content, err = io.ReadAll(io.LimitReader(packed, limits.KubeconfigBytes*2)); err != nil {
				break
			}
			continue
		}
		plain, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(string(content)), ""))
		if err != nil {
			break
		}
		content = plain
	}
	return nil, errors.New("is not a JSON object (plain, base64-encoded, or gzipped)")
}

func text(value json.RawMessage) (s string, is bool) {
	return s, len(value) > 0 && json.Unmarshal(value, &s) == nil
}

// spaced tells whether a role's name in permissions has white space at an end or in it.
func spaced(permissions json.RawMessage) bool {
	var found bool
	var look func(any)
	look = func(v any) {
		switch v := v.(type) {
		case string:
			found = found || strings.ContainsAny(v, " \t\n")
		case []any:
			for _, item := range v {
				look(item)
			}
		case map[string]any:
			for _, item := range v {
				look(item)
			}
		}
	}
	var value any
	if json.Unmarshal(permissions, &value) == nil {
		look(value)
	}
	return found
}

// Describe returns a summary of an account's source, status, agents and zone.
func Describe(old store.ArmoryAccount) string {
	said := "agent configuration"
	if old.Dynamic {
		said = "dynamic"
	}
	if old.Status != "" && old.Status != "ACTIVE" {
		said += ", " + old.Status
	}
	if len(old.Agents) > 0 {
		said += ", agent " + old.Agents[0]
		if more := len(old.Agents) - 1; more > 0 {
			said += fmt.Sprintf(" and %d more", more)
		}
	}
	if old.Zone != "" {
		said += ", zone " + old.Zone
	}
	return said
}

// Package accountview makes the views of two accounts in Clouddriver's REST API comparable. It extracts one account's
// part of a view, masks the account's name, and sorts the lists that have no order.
package accountview

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

// Placeholder replaces the account name in a view.
const Placeholder = "ACCOUNT"

var wordPattern = regexp.MustCompile(`[-\w.]+`)

// MaskText replaces each whole-word occurrence of the account name with Placeholder.
func MaskText(text, account string) string {
	return wordPattern.ReplaceAllStringFunc(text, func(word string) string {
		if word == account {
			return Placeholder
		}
		return word
	})
}

// Projection extracts the part of a view that concerns one account.
type Projection struct {
	Account string
	// Others lists the accounts whose parts are omitted.
	Others []string
	// IsShared is true if the view covers all accounts. Its totals then do too.
	IsShared bool
}

// unorderedFields names the lists whose order is insignificant. Clouddriver collects them in hash sets and hash maps,
// so their order depends on the account names. The same applies to a top-level list, and to a list under a key that
// comes from the cluster. All other lists, such as a server group's images and an instance's states, are compared in
// order.
var unorderedFields = []string{
	"instances", "detachedInstances", "loadBalancers", "serverGroups", "serverGroupManagers", "securityGroups",
	"results", "clusters", Placeholder,
}

// Apply returns the account's part of a view. ok is false if the view does not concern the account.
func (p Projection) Apply(view any) (part any, ok bool) { return p.projectValue(view, true) }

func (p Projection) projectValue(value any, unordered bool) (any, bool) {
	switch v := value.(type) {
	case string:
		return MaskText(v, p.Account), true
	case []any:
		projected := make([]any, 0, len(v))
		for _, item := range v {
			if part, ok := p.projectValue(item, false); ok {
				projected = append(projected, part)
			}
		}
		if unordered {
			SortByJSON(projected)
		}
		return projected, true
	case map[string]any:
		return p.projectObject(v)
	}
	return value, true
}

func (p Projection) projectObject(object map[string]any) (any, bool) {
	for _, name := range []string{"account", "accountName"} {
		if account, _ := object[name].(string); slices.Contains(p.Others, account) {
			return nil, false
		}
	}
	projected := make(map[string]any, len(object))
	for name, inner := range object {
		switch {
		case slices.Contains(p.Others, name):
			continue
		case p.IsShared && name == "totalMatches":
			continue
		case p.IsShared && name == "clusterNames" && !p.hasAccountKey(inner):
			return nil, false // the account does not have this application
		}
		name = MaskText(name, p.Account)
		if part, ok := p.projectValue(inner, slices.Contains(unorderedFields, name)); ok {
			projected[name] = part
		}
	}
	return projected, true
}

// hasAccountKey reports whether an object that is keyed by account has an entry for the account.
func (p Projection) hasAccountKey(object any) bool {
	byAccount, _ := object.(map[string]any)
	_, ok := byAccount[p.Account]
	return ok
}

// SortByJSON sorts decoded JSON values by their text.
func SortByJSON(items []any) {
	texts := make(map[int][]byte, len(items))
	order := make([]int, len(items))
	for i, item := range items {
		texts[i], _ = json.Marshal(item)
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return bytes.Compare(texts[a], texts[b]) })
	sorted := make([]any, len(items))
	for to, from := range order {
		sorted[to] = items[from]
	}
	copy(items, sorted)
}

// PathFor substitutes an account name for the placeholder in a path or query.
func PathFor(path, account string) string {
	return strings.ReplaceAll(path, Placeholder, account)
}

// IsEmpty reports whether a view has no content: it is an error response, or an empty list or object.
func IsEmpty(part any) bool {
	switch v := part.(type) {
	case nil:
		return true
	case []any:
		return !slices.ContainsFunc(v, func(item any) bool { return !IsEmpty(item) })
	case map[string]any:
		if results, ok := v["results"]; ok { // a search response
			return IsEmpty(results)
		}
		isError := v["status"] != nil && v["message"] != nil
		return len(v) == 0 || isError
	}
	return false
}

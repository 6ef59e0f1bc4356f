package parity

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

// accountPlaceholder replaces the account name in a view.
const accountPlaceholder = "ACCOUNT"

var wordPattern = regexp.MustCompile(`[-\w.]+`)

// maskText replaces each whole-word occurrence of the account name with accountPlaceholder.
func maskText(text, account string) string {
	return wordPattern.ReplaceAllStringFunc(text, func(word string) string {
		if word == account {
			return accountPlaceholder
		}
		return word
	})
}

// projection extracts the part of a view that concerns one account.
type projection struct {
	account string
	// others lists the accounts whose parts are omitted.
	others []string
	// shared is true if the view covers all accounts. Its totals then do too.
	shared bool
}

// unorderedFields names the lists whose order is insignificant. Clouddriver collects them in hash sets and hash maps,
// so their order depends on the account names. The same applies to a top-level list, and to a list under a key that
// comes from the cluster. All other lists, such as a server group's images and an instance's states, are compared in
// order.
var unorderedFields = []string{
	"instances", "detachedInstances", "loadBalancers", "serverGroups", "serverGroupManagers", "securityGroups",
	"results", "clusters", accountPlaceholder,
}

// apply returns the account's part of a view. ok is false if the view does not concern the account.
func (p projection) apply(view any) (part any, ok bool) { return p.projectValue(view, true) }

func (p projection) projectValue(value any, unordered bool) (any, bool) {
	switch v := value.(type) {
	case string:
		return maskText(v, p.account), true
	case []any:
		projected := make([]any, 0, len(v))
		for _, item := range v {
			if part, ok := p.projectValue(item, false); ok {
				projected = append(projected, part)
			}
		}
		if unordered {
			sortByJSON(projected)
		}
		return projected, true
	case map[string]any:
		return p.projectObject(v)
	}
	return value, true
}

func (p projection) projectObject(object map[string]any) (any, bool) {
	for _, name := range []string{"account", "accountName"} {
		if account, _ := object[name].(string); slices.Contains(p.others, account) {
			return nil, false
		}
	}
	projected := make(map[string]any, len(object))
	for name, inner := range object {
		switch {
		case slices.Contains(p.others, name):
			continue
		case p.shared && name == "totalMatches":
			continue
		case p.shared && name == "clusterNames" && !p.hasAccountKey(inner):
			return nil, false // the account does not have this application
		}
		name = maskText(name, p.account)
		if part, ok := p.projectValue(inner, slices.Contains(unorderedFields, name)); ok {
			projected[name] = part
		}
	}
	return projected, true
}

// hasAccountKey reports whether an object that is keyed by account has an entry for the account.
func (p projection) hasAccountKey(object any) bool {
	byAccount, _ := object.(map[string]any)
	_, ok := byAccount[p.account]
	return ok
}

func sortByJSON(items []any) {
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

// pathFor substitutes an account name for the placeholder in a path or query.
func pathFor(path, account string) string {
	return strings.ReplaceAll(path, accountPlaceholder, account)
}

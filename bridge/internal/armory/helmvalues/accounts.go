package helmvalues

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file converts the values of accounts and their credentials.

var valuesAccount = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

func (m *valuesMaker) accounts() {
	secrets, comments := m.kubeconfigs()
	given := taken(m.config, "kubernetes", "accounts")
	items, list := given.([]any)
	if given != nil && !list {
		comments = append(comments, m.decide("accounts", "add the accounts; config.kubernetes.accounts is not a list"))
	}
	one := word(m.take("accountName"))
	if len(items) == 0 && !list && len(secrets) == 0 {
		items = []any{map[string]any{"name": cmp.Or(one, "account1")}} // the former chart's default
	} else if one != "" {
		m.leave("accountName", "the accounts are already named")
	}
	accounts, seen := []any{}, map[string]bool{}
	for i, item := range items {
		account, is := item.(map[string]any)
		if !is || len(account) == 0 {
			continue
		}
		name := word(account["name"])
		if !valuesAccount.MatchString(name) || seen[name] {
			comments = append(comments, m.decide("accounts", fmt.Sprintf(
				"config.kubernetes.accounts[%d] was omitted because its name %q is empty, duplicated, or invalid", i, clean(name))))
			continue
		}
		seen[name] = true
		account["name"] = name
		comments = append(comments, m.credentials(name, account, secrets[name] != nil)...)
		accounts = append(accounts, account)
	}
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		if !seen[name] {
			accounts = append(accounts, map[string]any{"name": name})
		}
	}
	m.section("accounts", accounts, comments...)
	if len(secrets) > 0 {
		m.section("kubeconfigs", secrets)
	}
}

// kubeconfigs are the Secrets with accounts' credentials, by account.
func (m *valuesMaker) kubeconfigs() (secrets map[string]any, comments []string) {
	secrets = map[string]any{}
	former, _ := m.take("kubeconfigs").(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(former)) {
		from, _ := former[name].(map[string]any)
		secret, file := word(from["secret"]), word(from["file"])
		if secret == "" || !valuesAccount.MatchString(name) {
			comments = append(comments, m.decide("kubeconfigs", fmt.Sprintf(
				"kubeconfigs.%s was omitted because it has no secret or its account name is invalid", clean(name))))
			continue
		}
		secrets[name] = map[string]any{"secretName": secret, "key": cmp.Or(file, "config")}
	}
	return secrets, comments
}

// credentials has an account say where its credentials are, in the new chart's way.
func (m *valuesMaker) credentials(name string, account map[string]any, bySecret bool) (comments []string) {
	file := word(taken(account, "kubeconfigFile"))
	contents := taken(account, "kubeconfigContents") != nil
	if contents {
		comments = append(comments, m.decide("accounts", name+": kubeconfigContents was omitted; store the kubeconfig "+
			"in a Secret and reference the Secret in kubeconfigs."+name))
	}
	if value, is := account["namespaces"].(string); is { // as --set writes a list
		account["namespaces"] = strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune("[]{}, ", r) })
	}
	own := taken(account, "serviceAccount")
	switch {
	case bySecret, contents:
	case strings.HasPrefix(file, "encrypted"):
		account["kubeconfigFile"] = file
	case file != "":
		comments = append(comments, m.decide("accounts", fmt.Sprintf(
			"%s: store the kubeconfig %s in a Secret and reference the Secret in kubeconfigs.%[1]s", name, clean(file))))
	case own == nil || word(own) == "true": // the former chart's default
		account["serviceAccount"] = true
	}
	return comments
}

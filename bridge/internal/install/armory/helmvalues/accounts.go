package helmvalues

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/accountname"
)

// This file converts the Helm values that configure accounts and their credentials.

func (m *converter) convertAccounts() {
	secrets, comments := m.convertKubeconfigs()
	value := popPath(m.agentConfig, "kubernetes", "accounts")
	items, isList := value.([]any)
	if value != nil && !isList {
		comments = append(comments, m.addTODO("accounts", "add the accounts; config.kubernetes.accounts is not a list"))
	}
	accountName := stringValue(m.popValue("accountName"))
	if len(items) == 0 && !isList && len(secrets) == 0 {
		// "account1" is the default name in the Armory chart.
		items = []any{map[string]any{"name": cmp.Or(accountName, "account1")}}
	} else if accountName != "" {
		m.recordOmitted("accountName", "the accounts are already named")
	}
	accounts, seen := []any{}, map[string]bool{}
	for i, item := range items {
		account, ok := item.(map[string]any)
		if !ok || len(account) == 0 {
			continue
		}
		name := stringValue(account["name"])
		if accountname.Validate(name) != nil || seen[name] {
			comments = append(comments, m.addTODO("accounts", fmt.Sprintf(
				"config.kubernetes.accounts[%d] was omitted because its name %q is empty, duplicated, or invalid", i, sanitizeForComment(name))))
			continue
		}
		seen[name] = true
		account["name"] = name
		comments = append(comments, m.convertCredentials(name, account, secrets[name] != nil)...)
		accounts = append(accounts, account)
	}
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		if !seen[name] {
			accounts = append(accounts, map[string]any{"name": name})
		}
	}
	m.writeSection("accounts", accounts, comments...)
	if len(secrets) > 0 {
		m.writeSection("kubeconfigs", secrets)
	}
}

// convertKubeconfigs returns the Secrets that hold the kubeconfigs, by account name.
func (m *converter) convertKubeconfigs() (secrets map[string]any, comments []string) {
	secrets = map[string]any{}
	source, _ := m.popValue("kubeconfigs").(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(source)) {
		from, _ := source[name].(map[string]any)
		secret, file := stringValue(from["secret"]), stringValue(from["file"])
		if secret == "" || accountname.Validate(name) != nil {
			comments = append(comments, m.addTODO("kubeconfigs", fmt.Sprintf(
				"kubeconfigs.%s was omitted because it has no secret or its account name is invalid", sanitizeForComment(name))))
			continue
		}
		secrets[name] = map[string]any{"secretName": secret, "key": cmp.Or(file, "config")}
	}
	return secrets, comments
}

// convertCredentials rewrites the credential settings of an account for the new chart.
func (m *converter) convertCredentials(name string, account map[string]any, hasSecret bool) (comments []string) {
	file := stringValue(popPath(account, "kubeconfigFile"))
	contents := popPath(account, "kubeconfigContents") != nil
	if contents {
		comments = append(comments, m.addTODO("accounts", name+": kubeconfigContents was omitted; store the kubeconfig "+
			"in a Secret and reference the Secret in kubeconfigs."+name))
	}
	if value, ok := account["namespaces"].(string); ok { // Helm's --set flag passes a list as a string.
		account["namespaces"] = strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune("[]{}, ", r) })
	}
	serviceAccount := popPath(account, "serviceAccount")
	switch {
	case hasSecret, contents:
	case strings.HasPrefix(file, "encrypted"):
		account["kubeconfigFile"] = file
	case file != "":
		comments = append(comments, m.addTODO("accounts", fmt.Sprintf(
			"%s: store the kubeconfig %s in a Secret and reference the Secret in kubeconfigs.%[1]s", name, sanitizeForComment(file))))
	case serviceAccount == nil || stringValue(serviceAccount) == "true":
		// The Armory chart uses the pod's service account by default.
		account["serviceAccount"] = true
	}
	return comments
}

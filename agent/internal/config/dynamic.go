package config

import (
	"encoding/json"
	"errors"
	"fmt"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ParseDynamicAccount parses an account that a bridge has assigned, with the same validation as for a configured
// account.
func ParseDynamicAccount(a *linkv1.Assign) (Account, error) {
	var entry map[string]any
	if err := json.Unmarshal(a.GetDefinition(), &entry); err != nil || entry == nil {
		return Account{}, errors.New("the account definition is not a JSON object")
	}
	entry["name"] = a.GetAccount()
	for _, key := range []string{"kubeconfigFile", "kubeconfigContents", "serviceAccount"} {
		if _, set := entry[key]; set {
			return Account{}, fmt.Errorf("%s is not allowed in a dynamic account's definition; provide the kubeconfig separately", key)
		}
	}
	if len(a.GetKubeconfig()) == 0 {
		return Account{}, errors.New("the account has no kubeconfig")
	}
	content, err := json.Marshal(map[string]any{"kubernetes": map[string]any{"accounts": []any{entry}}})
	if err != nil {
		return Account{}, err
	}
	t, err := parseTree("definition", content)
	if err != nil {
		return Account{}, err
	}
	nodes := accountNodes(t.root)
	if len(t.problems) > 0 || len(nodes) != 1 {
		return Account{}, errors.Join(t.problems...)
	}
	if errs := t.accountProblems[nodes[0]]; len(errs) > 0 {
		return Account{}, errors.Join(errs...)
	}
	account, err := decodeAccount(nodes[0])
	if err != nil {
		return Account{}, err
	}
	account.Kubeconfig, account.Revision = a.GetKubeconfig(), a.GetRevision()
	account.removeDuplicateEntries()
	return account, account.validate()
}

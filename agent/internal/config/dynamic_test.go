package config

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// A kind never finishes its list if the account repeats a namespace.
func TestParseDynamicAccount_RemovesDuplicateEntries(t *testing.T) {
	account, err := ParseDynamicAccount(&linkv1.Assign{Account: "prod", Kubeconfig: []byte("{}"),
		Definition: []byte(`{"namespaces":["shop","web","shop"],"kinds":["pod","pod"]}`)})
	must.NoError(t, err)
	if !slices.Equal(account.Namespaces, []string{"shop", "web"}) || !slices.Equal(account.Kinds, []string{"pod"}) {
		t.Errorf("got the namespaces %q and the kinds %q", account.Namespaces, account.Kinds)
	}
}

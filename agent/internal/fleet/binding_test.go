package fleet

import (
	"testing"

	"github.com/fairlead/fairlead/agent/internal/config"
)

func TestIsRemote(t *testing.T) {
	for name, c := range map[string]struct {
		account   config.Account
		keySecret string
		want      bool
	}{
		"the cluster of the key's Secret": {config.Account{ServiceAccount: true}, "identity", false},
		"a kubeconfig and a Secret":       {config.Account{KubeconfigFile: "file"}, "identity", true},
		"a kubeconfig and a key file":     {config.Account{KubeconfigFile: "file"}, "", false},
		"a dynamic account":               {config.Account{Revision: 1}, "", true},
	} {
		if got := isRemote(c.account, sharedSettings{keySecret: c.keySecret}); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

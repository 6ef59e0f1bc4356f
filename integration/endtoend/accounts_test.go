package endtoend

import (
	"context"
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// changedAccount is the second account of the agent of restrictedAccount.
const changedAccount = "sandbox"

// testAccountChanges changes, removes and adds an account in an agent's configuration, without a restart.
func (s *spinnaker) testAccountChanges(t *testing.T) {
	const absent = "(absent)"
	ctx := must.Context(t, caseTimeout)
	for _, want := range []string{"staging", absent, "production"} {
		must.NoError(t, s.EditKubernetesSettings(restrictedCluster, func(settings object) {
			first := settings["accounts"].([]any)[0].(object)
			accounts := []any{first}
			if want != absent {
				accounts = append(accounts,
					object{"name": changedAccount, "kubeconfigFile": first["kubeconfigFile"], "environment": want})
			}
			settings["accounts"] = accounts
		}))

		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			var accounts []struct{ Name, Environment string }
			if err := s.REST().Get(ctx, "/credentials", &accounts); err != nil {
				return err
			}
			got := absent
			for _, account := range accounts {
				if account.Name == changedAccount {
					got = account.Environment
				}
			}
			if got != want {
				return fmt.Errorf("the environment of account %s is %s, want %s", changedAccount, got, want)
			}
			return nil
		}))
	}
}

package migration

import (
	"bytes"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/definitions"
)

// describeDrift describes how an account has changed in the Armory Scale Agent since its migration. It returns "" if it
// detects no change. Drift is possible because the Armory plugin keeps running after a migration with Scope.Prepare,
// and changes that it accepts are not synced.
func (f PlanInput) describeDrift(record store.WaveAccount, armoryAccount store.ArmoryAccount, inTable bool,
	e AccountEntry) string {
	existing := f.DynamicAccounts[record.Account]
	switch {
	case f.Scope.FromClouddriver || existing.Row.Source != sourceMigration || e.Name != "" || inTable &&
		!armoryAccount.IsDynamic:
		return "" // The account did not come from kubesvc_accounts.
	case !inTable:
		return "the account is not in kubesvc_accounts (it was deleted there, " +
			"or came from an --agent-config file that was not passed this time)"
	case definitions.IsDeleting(armoryAccount.Status),
		definitions.IsInactive(armoryAccount.Status) != (record.PlannedAction == intentStoreInactive):
		return "the account is now " + armoryAccount.Status + " in kubesvc_accounts"
	case existing.Row.Revision != record.Revision:
		return "" // A later change in Fairlead takes precedence.
	}
	d, _, err := definitions.Parse(armoryAccount, f.Scope.Kubeconfigs[armoryAccount.Name], f.AllowedServers)
	if err != nil { // The kubeconfig was supplied separately, so compare only the settings.
		d, _, err = definitions.Parse(armoryAccount, store.KubeconfigPlaceholder(armoryAccount.Name), f.AllowedServers)
	}
	switch {
	case err != nil || d.AgentConfigJSON != existing.Row.Definition:
		return "the account's settings have changed in kubesvc_accounts"
	case !d.KeepKubeconfig && !bytes.Equal(d.Kubeconfig, existing.Kubeconfig):
		return "the account's kubeconfig has changed in kubesvc_accounts or --kubeconfigs"
	}
	return ""
}

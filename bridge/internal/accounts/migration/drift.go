package migration

import (
	"bytes"

	"github.com/fairlead/fairlead/bridge/internal/armory/definitions"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// drift says how the Armory Scale Agent's account has changed since a wave took it; "": not at all, as far as can be
// told. Its plugin goes on taking changes while accounts are prepared, and nothing here follows them.
func (f Facts) describeDrift(record store.WaveAccount, armoryAccount store.ArmoryAccount, inTable bool,
	e Entry) string {
	existing := f.Dynamic[record.Account]
	switch {
	case f.Scope.FromClouddriver || existing.Row.Source != sourceMigration || e.Name != "" || inTable &&
		!armoryAccount.Dynamic:
		return "" // it has not come from kubesvc_accounts
	case !inTable:
		return "the account is not in kubesvc_accounts (it was deleted there, " +
			"or came from an --agent-config file that was not passed this time)"
	case definitions.IsDeleting(armoryAccount.Status),
		definitions.IsInactive(armoryAccount.Status) != (record.Intent == intentStore):
		return "the account is now " + armoryAccount.Status + " in kubesvc_accounts"
	case existing.Row.Revision != record.Revision:
		return "" // somebody has changed it here, and that counts
	}
	d, _, err := definitions.Parse(armoryAccount, f.Scope.Kubeconfigs[armoryAccount.Name], f.Servers)
	if err != nil { // its kubeconfig was given to the wave: the rest can still be compared
		d, _, err = definitions.Parse(armoryAccount, store.KubeconfigPlaceholder(armoryAccount.Name), f.Servers)
	}
	switch {
	case err != nil || d.JSON != existing.Row.Definition:
		return "the account's settings have changed in kubesvc_accounts"
	case !d.KeepKubeconfig && !bytes.Equal(d.Kubeconfig, existing.Kubeconfig):
		return "the account's kubeconfig has changed in kubesvc_accounts or --kubeconfigs"
	}
	return ""
}

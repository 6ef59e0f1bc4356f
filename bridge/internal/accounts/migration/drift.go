package migration

import (
	"bytes"

	"github.com/fairlead/fairlead/bridge/internal/armory/definitions"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// drift says how the Armory Scale Agent's account has changed since a wave took it; "": not at all, as far as can be
// told. Its plugin goes on taking changes while accounts are prepared, and nothing here follows them.
func (f Facts) drift(held store.WaveAccount, old store.ArmoryAccount, inTable bool, e Entry) string {
	here := f.Dynamic[held.Account]
	switch {
	case f.Scope.Clouddriver || here.Row.Source != sourceMigration || e.Name != "" || inTable && !old.Dynamic:
		return "" // it has not come from kubesvc_accounts
	case !inTable:
		return "the account is not in kubesvc_accounts (it was deleted there, " +
			"or came from an --agent-config file that was not passed this time)"
	case definitions.IsDeleting(old.Status), definitions.IsInactive(old.Status) != (held.Intent == intentStore):
		return "the account is now " + old.Status + " in kubesvc_accounts"
	case here.Row.Revision != held.Revision:
		return "" // somebody has changed it here, and that counts
	}
	d, _, err := definitions.Parse(old, f.Scope.Kubeconfigs[old.Name], f.Servers)
	if err != nil { // its kubeconfig was given to the wave: the rest can still be compared
		d, _, err = definitions.Parse(old, store.KubeconfigPlaceholder(old.Name), f.Servers)
	}
	switch {
	case err != nil || d.JSON != here.Row.Definition:
		return "the account's settings have changed in kubesvc_accounts"
	case !d.KeepKubeconfig && !bytes.Equal(d.Kubeconfig, here.Kubeconfig):
		return "the account's kubeconfig has changed in kubesvc_accounts or --kubeconfigs"
	}
	return ""
}

package wave

import (
	"bytes"

	"github.com/fairlead/fairlead/bridge/internal/dynamic"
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
		return "kubesvc_accounts does not have it: it was deleted there, " +
			"or came from an --agent-config that is not named now"
	case inStates(old.Status, leaving), inStates(old.Status, idle) != (held.Intent == intentStore):
		return "it is " + old.Status + " in kubesvc_accounts by now"
	case here.Row.Revision != held.Revision:
		return "" // somebody has changed it here, and that counts
	}
	d, _, err := definitionOf(old, f.Scope.Kubeconfigs[old.Name], f.Servers)
	if err != nil { // its kubeconfig was given to the wave: the rest can still be compared
		d, _, err = definitionOf(old, dynamic.Reference(old.Name), f.Servers)
	}
	switch {
	case err != nil || d.JSON != here.Row.Definition:
		return "it has other settings in kubesvc_accounts by now"
	case !d.Kept && !bytes.Equal(d.Kubeconfig, here.Kubeconfig):
		return "it has another kubeconfig in kubesvc_accounts or --kubeconfigs by now"
	}
	return ""
}

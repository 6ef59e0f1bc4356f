package handover

import (
	"cmp"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// compareSettings adds the settings in which an agent's declaration differs from the other owner's account.
func (c *Comparison) compareSettings(owner Owner, account, declared *linkv1.Account) {
	for _, change := range inherit.Changes(account, declared) {
		c.addSetting(owner, change)
	}
}

func (c *Comparison) addSetting(owner Owner, change inherit.Change) {
	message := fmt.Sprintf("%s has %s, and the agent has %s", owner, cmp.Or(change.From, "the default"),
		cmp.Or(change.To, "the default"))
	if !change.AffectsPipelines() {
		c.warn("%s: %s", change.Setting, message)
		return
	}
	c.add(change.Setting, message, settingFix(change))
}

func settingFix(change inherit.Change) string {
	if change.From == "" {
		return fmt.Sprintf("remove %s from the agent's account", change.Setting)
	}
	return fmt.Sprintf("set %s: %s in the agent's account", change.Setting, change.From)
}

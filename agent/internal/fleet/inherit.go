package fleet

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/session"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file handles the settings that an account inherits from the built-in account that it has replaced. They are
// kept only in memory, so each start of the agent gets them from the bridge's verdict.

// applyInherited applies the inherited settings of a verdict, which can be nil. served is the account for which the
// session has received the verdict. The error is that of session.Account.ApplySettings.
func (f *Fleet) applyInherited(served config.Account, inherited *linkv1.Account) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.accounts[served.Name]
	if m == nil {
		return session.ErrRestarting
	}

	if inherited != nil && !proto.Equal(m.inherited, inherited) {
		f.log.Info("applying the settings of the built-in account", "account", served.Name)
		m.inherited = inherited
		f.updateAccount(m)
		f.publishProblems(m)
		f.notifyChanged()
	}

	if len(m.configured.UnsetSettings) == 0 || proto.Equal(served.Inherited, m.inherited) {
		return nil
	}
	return cmp.Or(m.inheritError, session.ErrRestarting)
}

// completeConfig sets an account's config from its configured and inherited settings. If an inherited setting is
// invalid, the account keeps its previous config. The caller must hold f.mu.
func (f *Fleet) completeConfig(m *managedAccount) {
	complete, err := m.configured.Inherit(m.inherited)
	if err != nil && m.inheritError == nil {
		f.log.Error("account rejected", "account", m.configured.Name, "error", err.Error())
	}
	m.inheritError = err
	if err == nil {
		m.config = complete
	}
}

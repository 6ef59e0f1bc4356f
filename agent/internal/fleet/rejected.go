package fleet

import (
	"slices"

	"github.com/fairlead/fairlead/agent/internal/config"
)

// This file is about entries of the configuration that are refused: they take nothing out.

// refuse notes what cannot be served. What was served before stays as it is. The lock is held.
func (f *Fleet) recordRejected(cfg *config.Config, next map[string]*managedAccount) {
	previous := f.rejected
	f.rejected = map[string]string{}
	for _, r := range cfg.Refused {
		problem := r.Err.Error()
		f.rejected[r.Name] = problem
		m := f.managed[r.Name]
		if m != nil && next[r.Name] == nil {
			next[r.Name] = m
		}
		if previous[r.Name] != problem {
			f.log.Error("account rejected", "account", r.Name, "error", problem, "served_as_before", m != nil)
		}
	}
	f.keepPossiblyMisspelled(cfg, next, previous)
}

// spare keeps accounts that the configuration does not name any more, as long as it has a refused entry of a name that
// nobody knows: a slip in the name of one of them is no reason to take it out, with all that is cached of it. The lock
// is held.
func (f *Fleet) keepPossiblyMisspelled(cfg *config.Config, next map[string]*managedAccount,
	previous map[string]string) {
	i := slices.IndexFunc(cfg.Refused, func(r config.Refused) bool { return f.managed[r.Name] == nil })
	if i < 0 {
		return
	}
	for name, m := range f.managed {
		if next[name] != nil || m.account.Revision != 0 {
			continue
		}
		next[name] = m
		f.rejected[name] = "the account is missing from the agent configuration, " +
			"but is kept until this invalid entry is fixed, in case the entry refers to it: " + cfg.Refused[i].Err.Error()
		if previous[name] != f.rejected[name] {
			f.log.Warn("keeping an account that is missing from the configuration, because an invalid entry may refer to it",
				"account", name, "entry", cfg.Refused[i].Err.Error())
		}
	}
}

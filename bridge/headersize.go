package bridge

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/doctor"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

const accountNamesTimeout = 5 * time.Second

// accountsHeader returns the plugin's report, which covers all providers. Without a report, it returns the header for
// the bridge's own accounts and groups.
func (b *Bridge) accountsHeader() *doctor.AccountsHeader {
	if report, ok := b.plugin.HeaderReport(); ok {
		return &doctor.AccountsHeader{Accounts: report.Accounts, Bytes: report.Bytes, LimitBytes: report.LimitBytes}
	}
	return doctor.NewAccountsHeader(b.plugin.AccountNames(), nil)
}

// storedAccountsHeader returns the header for the accounts and groups in the database, the configuration and the
// profiles. It returns nil if the database cannot be read; the database checks report why.
func storedAccountsHeader(ctx context.Context, cfg *config.Config, database *store.Store,
	profiles []doctor.Profile) *doctor.AccountsHeader {
	ctx, cancel := context.WithTimeout(ctx, accountNamesTimeout)
	defer cancel()
	revisions, err := database.AccountRevisions(ctx)
	if err != nil {
		return nil
	}
	groups, err := database.Groups(ctx)
	if err != nil {
		return nil
	}
	var names []string
	for name := range revisions {
		names = append(names, name)
	}
	for _, group := range groups {
		names = append(names, group.Name)
	}
	for _, group := range cfg.Accounts.Groups {
		names = append(names, group.Name)
	}
	return doctor.NewAccountsHeader(names, profiles)
}

package bridge

import (
	"github.com/fairlead/fairlead/bridge/internal/doctor"
)

// accountsHeader returns the plugin's report, which covers all providers. Without a report, it returns the header for
// the bridge's own accounts and groups.
func (b *Bridge) accountsHeader() *doctor.AccountsHeader {
	if report, ok := b.plugin.HeaderReport(); ok {
		return &doctor.AccountsHeader{Accounts: report.Accounts, Bytes: report.Bytes, LimitBytes: report.LimitBytes}
	}
	return doctor.NewAccountsHeader(b.plugin.AccountNames(), nil)
}

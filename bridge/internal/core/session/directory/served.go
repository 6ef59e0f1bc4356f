package directory

// ServedAccountCount returns the number of accounts that have a session on any bridge. It takes constant time.
func (d *Directory) ServedAccountCount() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.localByAccount) + len(d.remoteByAccount) - len(d.sharedAccounts)
}

// updateSharedAccounts must be called after an account's sessions have changed. The caller holds d.mu.
func (d *Directory) updateSharedAccounts(account string) {
	if len(d.localByAccount[account]) > 0 && len(d.remoteByAccount[account]) > 0 {
		d.sharedAccounts.Insert(account)
		return
	}
	d.sharedAccounts.Delete(account)
}

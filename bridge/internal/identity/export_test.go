package identity

// DisableFetchTimeout makes requests to issuers wait until their context ends.
func (i *Issuers) DisableFetchTimeout() {
	for _, rule := range i.rules {
		rule.client.Timeout = 0
	}
}

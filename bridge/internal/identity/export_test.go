package identity

// DisableFetchTimeout makes requests to issuers wait until their context ends.
func (s *OIDCAuthenticator) DisableFetchTimeout() {
	for _, rule := range s.rules {
		rule.client.Timeout = 0
	}
}

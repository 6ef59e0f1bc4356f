package faultnet

// Swallowed reports whether an open connection has lost bytes.
func (p *Proxy) HasDroppedBytes() bool {
	return p.anyOpen(func(c *connection) bool { return c.dropped.Load() })
}

// Forgotten reports whether an open connection has been forgotten.
func (p *Proxy) HasExpiredNATMapping() bool {
	return p.anyOpen(func(c *connection) bool { return c.natExpired.Load() })
}

func (p *Proxy) anyOpen(matches func(*connection) bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.open {
		if matches(c) {
			return true
		}
	}
	return false
}

package faultnet

// HasDroppedBytes reports whether an open connection has dropped bytes.
func (p *Proxy) HasDroppedBytes() bool {
	return p.anyOpen(func(c *connection) bool { return c.dropped.Load() })
}

// HasExpiredNATMapping reports whether an open connection has reached Faults.NATTimeout.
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

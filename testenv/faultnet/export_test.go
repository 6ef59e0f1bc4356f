package faultnet

// Swallowed reports whether an open connection has lost bytes.
func (p *Proxy) Swallowed() bool {
	return p.anyOpen(func(c *connection) bool { return c.swallowed.Load() })
}

// Forgotten reports whether an open connection has been forgotten.
func (p *Proxy) Forgotten() bool {
	return p.anyOpen(func(c *connection) bool { return c.forgotten.Load() })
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

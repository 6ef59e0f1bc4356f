package accounts

import "time"

// ReconnectTimeout is how long an account without a session counts as reconnecting. It covers an agent's random delay
// of up to 5 seconds, and a refresh of the directory before and after that delay.
const ReconnectTimeout = 10 * time.Second

// IsDisconnected reports whether the account has been without a session for longer than a routine reconnect takes.
// Reports for users call it. Code that needs a session must call IsConnected.
func (a Account) IsDisconnected() bool { return !a.IsConnected() && !a.IsReconnecting }

// wasRecentlyServed reports whether this bridge saw a session of an account within ReconnectTimeout. It ignores the
// account's row, because the database's clock may differ.
func (r *Registry) wasRecentlyServed(name string) bool {
	return time.Since(r.opts.Directory.LastServedAt(name)) < ReconnectTimeout
}
